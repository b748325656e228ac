"""Values read as they were typed, and hints lead to something that works."""

from pathlib import Path

import pytest

import raftfast
from raftfast._util.pace import Pace
from raftfast.scenarios.keys.notation import as_typed, in_numbers
from raftfast.scenarios.loading.layers import parse_value
from tests.support.command import raftfast as command

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def said(line):
    done = command(*line.split(), cwd=Path.cwd())
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize(
    ("key", "text"),
    [
        ("network.latency_ms", "60..90"),
        ("network.latency_ms", "0.2..0.6"),
        ("network.latency_ms", "{p50=2,p99=9}"),
        ("network.latency_ms", "{uniform=[1,2],plus=3}"),
        ("timeouts.election_ms", "150..300"),
        ("cluster.down", "[0,1]"),
        ("protocol.check_quorum", "true"),
    ],
)
def test_a_value_is_written_as_it_was_typed(key, text):
    assert as_typed(key, in_numbers(key, parse_value(text, key, "-p"))) == text


@pytest.mark.slow
def test_no_report_spells_a_range_differently():
    keys = "-L latency=1..2ms,60..90ms -L election_ms=1000..2000,2000..4000 -n 20"
    for line in (
        f"sweep {keys} -o r.db",
        f"compare {keys}",
        "compare -L latency=1..2ms,60..90ms -n 20 --reference 60..90",
        "top r.db --per latency",
        "export r.db --format md",
        "sweep -L latency=1..2ms,60..80ms -L election_ms=1000..2000,2000..4000 -n 20 -o r.db",
        "sweep -L election_ms=10..20,1000..2000 -L latency=60..90ms,1 -p kind=steady -n 1",
        "top r.db -c mean",
        "top r.db --format md -c mean",
        "compare r.db --by latency --reference 60..90",
        "compare r.db --by election_ms",
    ):
        text = said(line)
        assert "60..90" in text or "1000..2000" in text, line
        assert "uniform" not in text and "[1000" not in text, line
    assert '{""uniform"": [60, 90]}' in said("export r.db")


@pytest.mark.parametrize("latency", ["{p50=2,p99=20}", "{normal=[5,1],plus=2}", "{exponential=3}"])
def test_the_heading_of_a_run_has_the_latency_as_it_was_typed(latency):
    assert f"one-way latency {latency} ms," in said(f"run -p latency={latency} -n 1")


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("run hashicorp-raft -p ElectionTimeout=HeartbeatTimeout", "[[zip]]"),
        ("run -p candidate_ms=election_ms", "[[zip]]"),
        ("compare -L power=0.3,1", "timeouts.parameters.power"),
        ("sweep -P power=1..3", "timeouts.parameters.power"),
        *((f"{name} dqlite", "neither a preset nor a file") for name in ("run", "sweep", "check")),
        ("tune dqlite --stalls 1/day --stall-ms 200", "neither a preset nor a file"),
        ("run dqlite.toml", "no such file"),
        ("compare -L latency=1..2ms,60..90ms -L nodes=3,5 --reference 3", "not among the sides"),
    ],
)
def test_an_error_names_the_way_that_works(line, hint):
    assert hint in said(line)


@pytest.mark.slow
def test_advice_to_add_trials_has_their_time_unless_the_sweep_is_unfinished():
    sweep = "sweep -L election.low=300,301,302,303 -n 50 -j 1"
    assert "More trials may settle the result (in " in said(f"{sweep} -o whole.db")
    said(f"{sweep} -o part.db --shard 1/2")
    for line in "top part.db", "top part.db --where over_1s<0.01% --per election.low":
        assert "(in " not in said(line) and " -n " not in said(line)
    assert "more trials would" not in said("compare part.db --by election.low")


def test_the_time_of_more_trials_follows_the_pace_so_far(monkeypatch):
    monkeypatch.setattr("raftfast._util.pace._SHORT_S", 20)
    asides = [Pace(trial_s).aside(1000) for trial_s in (0, 0.001, 0.2)]
    assert asides == ["", " (in a few seconds)", " (in up to 3 min 20 s)"]


@pytest.mark.slow
def test_a_report_does_not_call_a_key_unimportant_that_it_suggests():
    keys = "-L election.low=1000,2000 -L heartbeat=20,60,100 -n 4000 -j 1"
    said(f"sweep --scenario leader-crash {keys} -o r.db")
    said("top r.db --by mean --report r.html")
    text = Path("r.html").read_text("utf-8")
    assert "you can ignore heartbeat_ms" not in text and "heartbeat_ms, which may be" in text


def test_a_data_frame_keeps_the_names_of_the_chosen_columns():
    keys = {"nodes": [3, 5], "election_ms": [[150, 300]]}
    with raftfast.sweep(vary=keys, trials=20, jobs=1) as points:
        names = ["p99", "nodes", "election_ms.mean", "timeouts.election_ms"]
        frame = points.to_pandas(columns=names)
        assert list(frame) == names
        assert list(frame["p99"]) == list(points["election_ms.p99"])
        assert list(frame["timeouts.election_ms"]) == [(150, 300)] * 2
        assert list(points.to_pandas(columns=names, drop_constant=True)) == names[:3]
        with pytest.raises(KeyError):
            points.to_pandas(columns=["p98x"])


@pytest.mark.slow
def test_every_format_of_a_ranking_marks_the_places_that_were_not_verified():
    strategies = ["uniform", "slots", "rotating-followers"]
    board = raftfast.rank("paper", strategies, trials=500, fixed_parameters=True, latency="20..40")
    assert board.winners == ["rotating-followers"]
    text = " ".join(str(board).split())
    assert "Lower ranks are not tested for deadlocks, but slots can have them." in text
    assert "cut links can leave slots without a leader" in board._repr_html_()
    assert [row["verdict"] for row in board.rows()] == ["passed", "not verified", "not verified"]
    assert "cut links can leave slots" in said("strategies slots").replace("# ", "")
