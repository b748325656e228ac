"""One run of fio describes the same disk in both of its formats, with or without logs."""

from pathlib import Path

import pytest

from raftfast.scenarios.values.distributions import fraction_above
from raftfast.tuning.inputs import read_inputs

DATA = Path(__file__).parents[1] / "data"
OUTPUTS = {
    "text": "fio-3.41\nsync (msec): min=1, max=2600\nsync percentiles (msec):\n"
    " | 50.00th=[ 1], 99.00th=[ 4], 99.99th=[ 30]\n"
    "issued rwts: total=0,8000000,0,0 short=1000000,0,0,0\n",
    "json": '{"fio version": "fio-3.41", "sync": {"lat_ns": {"max": 2600000000, "N": 1000000, '
    '"percentile": {"50.00": 1000000, "99.00": 4000000, "99.99": 30000000}}}}',
}
LOGS = {
    "no log": [],
    "one member": [DATA / "etcd-3.5-0.log"],
    "all members": sorted(DATA.glob("etcd-3.5-?.log")),
}


@pytest.mark.parametrize("logs", LOGS)
@pytest.mark.parametrize("form", OUTPUTS)
def test_the_longest_sync_is_as_rare_as_in_the_benchmark(form, logs, tmp_path):
    path = tmp_path / "fio.out"
    path.write_text(OUTPUTS[form], "utf-8")
    no_stalls = (0.0, (0.0, 0.0))
    cluster = read_inputs([path, *LOGS[logs]], None, ["writes_per_s=10"], no_stalls, None, None, 1)
    disk = cluster.scenario.node.persist_ms
    assert fraction_above(disk, 2599) == pytest.approx(1e-6)
    assert fraction_above(disk, 4) == pytest.approx(0.0099, rel=0.001)
