"""The file of `tune(save=...)`."""

import os

import pytest

import raftfast

pytestmark = pytest.mark.usefixtures("rough_rates")
CLUSTER = {"preset": "consul", "stalls_per_day": 1, "stall_ms": 300}


@pytest.mark.parametrize("failure", [KeyboardInterrupt, RuntimeError])
def test_the_cluster_is_saved_although_the_search_fails(tmp_path, failure):
    def fail(done, total):
        raise failure

    path = tmp_path / "cluster.toml"
    with pytest.raises(failure):
        raftfast.tune(**CLUSTER, save=path, progress=fail)
    (stall,) = raftfast.Scenario.of(path).scenario.event
    assert stall.do == "pause"


@pytest.mark.posix
def test_a_pipe_receives_the_cluster_once():
    reader, writer = os.pipe()
    raftfast.tune(**CLUSTER, save=f"/dev/fd/{writer}")
    os.close(writer)
    with open(reader, encoding="utf-8") as pipe:
        assert pipe.read().count("preset =") == 1
