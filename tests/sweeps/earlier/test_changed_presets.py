"""A sweep that began with an earlier preset continues in silence if the change has no effect."""

import warnings

import pytest

import raftfast
from raftfast import Scenario
from raftfast.scenarios import description
from tests.support import learners

pytestmark = pytest.mark.usefixtures("in_tmp_path")


@pytest.mark.sampled
@pytest.mark.filterwarnings("ignore:.*has an old")
@pytest.mark.parametrize(
    ("name", "vary", "is_alike"),
    [
        *[(name, {"nodes": [3, 5]}, True) for name in ("etcd", "k3s", "tikv", "ratis")],
        ("etcd", {"strategy": ["slots", learners.Stateless]}, True),
        ("etcd", {"check_quorum": ["periodic", False]}, False),
        ("ratis", {"election": ["150..300", "150..200"]}, False),
        ("nomad", {"nodes": [3, 5]}, False),
    ],
)
def test_shards_with_two_versions_of_a_preset(name, vary, is_alike, monkeypatch):
    def digests(path, **options):
        with raftfast.sweep(name, path, vary=vary, trials=5, **options) as result:
            return list(result["digest"])

    layers = next(Scenario.preset(name).with_earlier_presets()).description.base[:1]
    with monkeypatch.context() as earlier:
        earlier.setattr(description, "_preset_layers", lambda name: layers)
        digests("old.db", shard=(1, 2))
    digests("new.db", shard=(2, 2))
    for files in (["old.db", "new.db"], ["new.db", "old.db"]):
        if is_alike:
            with raftfast.merge(f"from-{files[0]}", files) as merged:
                assert list(merged["digest"]) == digests(None)
        else:
            with pytest.raises(raftfast.InputError, match="corrected the preset, so repeat"):
                raftfast.merge("all.db", files)
    with warnings.catch_warnings(record=True, action="always") as caught:
        digests("old.db")
    assert any("preset has changed" in str(warning.message) for warning in caught) != is_alike
