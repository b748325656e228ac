import pytest

import raftfast
from tests.support.command import raftfast as command


@pytest.mark.slow
@pytest.mark.skipif(raftfast.backend != "compiled", reason="simulates 80,000 trials")
def test_merged_shards_with_precise_columns_have_their_time_without_a_leader(tmp_path):
    sweep = "sweep etcd -L election-timeout=2000,3000 --stalls 1/day --stall-ms 200..2000 -n 20000"
    shards = [f"{sweep} --shard {number}/2 -o {number}.db" for number in (1, 2)]
    for line in (*shards, "merge all.db 1.db 2.db", "compare all.db --by election-timeout"):
        done = command(*line.split(), cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    assert " s/month" in done.stdout and " 0 ms/month" not in done.stdout
