"""`raftfast trace --plot`: what the timeline of an election shows, and that it is legible."""

import itertools
import math
from pathlib import Path
from typing import Any

import pytest
from matplotlib.collections import LineCollection
from matplotlib.figure import Figure
from matplotlib.text import Text

from raftfast import Scenario
from raftfast.output.plots.timeline import TimeAxis, draw_timeline, time_axis
from raftfast.runs.traces.timeline import Arrow, RunningTimer, Stretch, timeline
from raftfast.runs.traces.trace import trace
from tests.output.plots.test_plots import assert_fits
from tests.support.command import raftfast

# Servers 0 and 1 campaign at once, and server 2 votes for server 0. Server 3 is down.
SPLIT: dict[str, Any] = {
    "cluster": {"nodes": 4, "down": [3]},
    "timeouts": {
        "election_ms": 1000,
        "server": [{"id": 0, "election_ms": 100}, {"id": 1, "election_ms": 100.5}],
    },
    "network": {"latency_ms": 1},
    "stop": {"limit_ms": 150},
}


@pytest.mark.usefixtures("cold_start")
def test_a_split_vote_is_named_and_captioned() -> None:
    shown = timeline(trace(Scenario.from_dict(SPLIT), 0))
    assert shown.finding == "No leader within 150 ms: split vote in term 1."
    (caption,) = shown.captions
    assert (caption.at_ms, caption.heading) == (100, "Term 1")
    assert caption.text == "split vote: 2 for S0, 1 for S1, 3 needed"
    assert [one for one in shown.roles if one.server in (0, 3)] == [
        Stretch(0, "follower", 0, 100),
        Stretch(0, "candidate", 100, math.inf),
        Stretch(3, "down", 0, math.inf),
    ]
    assert [one for one in shown.messages if one.sender == 2] == [
        Arrow(2, 0, "vote granted", "arrived", 101, 102),
        Arrow(2, 1, "vote refused", "arrived", 101.5, 102.5),
    ]
    assert not any(one.receiver == 3 for one in shown.messages)
    # Server 2 starts its timer again when it votes.
    assert [one for one in shown.timers if one.server == 2] == [
        RunningTimer(2, 101, 1101, 1101),
        RunningTimer(2, 0, 101, 1000),
    ]


def test_timers_expire_when_their_trace_says(engine: str) -> None:
    transcript = trace(Scenario.preset("etcd-3.4"), 9760, engine=engine)
    expired = [one for one in timeline(transcript).timers if one.to_ms == one.expires_ms]
    timeouts = {(one.server, one.at_ms) for one in transcript.events if one.event == "timeout"}
    last_ms = transcript.events[-1].at_ms
    assert len(timeouts) == 5
    assert {(one.server, one.to_ms) for one in expired if one.to_ms <= last_ms} == timeouts


def test_the_time_axis_compresses_waits_but_hides_no_event() -> None:
    bursts = [1000.0 * k + i for k in range(20) for i in range(3)]
    axis = TimeAxis(bursts, marks=[9001], ends=(0, 25_000), wait_ms=100)
    assert len(axis.scenes) == 8
    assert (9000, 9002) in axis.scenes
    assert not axis.shows(8001)
    assert not axis.shows(500)
    positions = [axis.position(at_ms) for at_ms in (-5, 0, 1, 2, 1000, 9001, 25_000, 25_001)]
    assert positions == sorted(positions)
    assert (positions[0], positions[-1]) == (0, 1)


def assert_legible(figure: Figure) -> None:
    """Everything fits, and no text is on another one."""
    assert_fits(figure)
    canvas = figure.canvas
    texts = [text for text in figure.findobj(Text) if text.get_text() and text.get_visible()]  # type: ignore[attr-defined]
    boxes = [(text.get_text(), text.get_window_extent(canvas.get_renderer())) for text in texts]
    for (one, box), (other, other_box) in itertools.combinations(boxes, 2):
        width = min(box.x1, other_box.x1) - max(box.x0, other_box.x0)
        height = min(box.y1, other_box.y1) - max(box.y0, other_box.y0)
        assert min(width, height) < 3, (one, other)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "keys", "scenario", "trial", "finding"),
    [
        ("etcd-3.4", {}, None, 9760, "S3 became leader after 3,565 ms: split votes in terms 2"),
        ("etcd-3.5", {"cluster.nodes": 9}, None, 2565, "S7 became leader after 2,505 ms: split"),
        ("etcd-3.5", {"network.loss": 0.5}, None, 6580, "S3 became leader after 11,840 ms: no maj"),
        pytest.param(
            "etcd-3.5",
            {"cluster.nodes": 1},
            None,
            0,
            "No leader within 60,000 ms: no election",
            marks=pytest.mark.slow,
        ),
        pytest.param(
            "etcd-3.5",
            {},
            "deaf",
            2433,
            "S2 became leader after 4,362 ms: split vote in term 2.",
            marks=pytest.mark.slow,
        ),
    ],
)
def test_the_timeline_of_any_election_is_legible(
    preset: str, keys: dict[str, Any], scenario: str | None, trial: int, finding: str
) -> None:
    chosen = Scenario.preset(preset).replace(**keys)
    figure = draw_timeline(trace(chosen.under(scenario) if scenario else chosen, trial))
    assert figure._suptitle.get_text().startswith(finding)  # type: ignore[attr-defined]
    assert_legible(figure)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "trial"), [("partition-heal", 0), ("rejoin", 0), ("rolling-restart", 1)]
)
def test_an_election_is_as_long_as_the_cluster_had_no_leader(kind: str, trial: int) -> None:
    # With ignore-old-leader, the leader loses its quorum shortly before it hears of the new term.
    transcript = trace(Scenario.of("raft-rs", kind, quirks=[]), trial)
    unavailable_ms = transcript.outcome["unavailable_ms"]
    assert f"became leader after {unavailable_ms:,.0f} ms" in timeline(transcript).finding


def test_pre_votes_do_not_look_like_votes() -> None:
    """S1 wins with its own vote and two others. Its request to S0 arrives later."""
    figure = draw_timeline(trace(Scenario.preset("etcd-3.5"), 3))
    axes, below = figure.axes
    arrows = {str(one.get_label()): one for one in axes.findobj(LineCollection)}
    assert {kind: len(one.get_segments()) for kind, one in arrows.items()} == {
        "pre-vote request": 3,
        "pre-vote granted": 3,
        "vote request": 3,
        "vote granted": 2,
    }
    for message in ("request", "granted"):
        dashes = [
            arrows[f"{kind} {message}"].get_linestyle()[0][1] for kind in ("vote", "pre-vote")
        ]
        assert dashes[0] is None
        assert dashes[1]
    (late,) = (line for line in axes.lines if line.get_label() == "too late")
    assert late.get_xydata().tolist() == [[1, 0.5]]
    legend = [text.get_text() for text in below.get_legend().get_texts()]
    assert legend[-5:] == [*arrows, "too late"]


def test_axis_ticks_are_placed_at_their_times() -> None:
    transcript = trace(Scenario.preset("etcd-3.4"), 9760)
    axes = draw_timeline(transcript).axes[0]
    position = time_axis(timeline(transcript)).position
    ticks = [float(tick.get_text().replace(",", "")) for tick in axes.get_xticklabels()]
    assert ticks == [0, 859, 1464, 2461, 3559, 3565]
    # The labels are rounded.
    for at_ms, x in zip(ticks, axes.get_xticks(), strict=True):
        assert position(at_ms - 0.5) <= x <= position(at_ms + 0.5)


@pytest.mark.slow
def test_trace_prints_the_same_with_a_plot(tmp_path: Path) -> None:
    plot = tmp_path / "a.svg"
    done = raftfast("trace", "--trial", "0", "--plot", str(plot))
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout == raftfast("trace", "--trial", "0").stdout
    assert plot.read_text(encoding="utf-8").endswith("</svg>\n")


def steady(*events, **keys):
    """The timeline of two seconds in which server 0 leads three servers at first."""
    cluster, start = {"nodes": 3, "leader": 0}, {"kind": "steady", "event": events}
    tables = {"cluster": cluster, "scenario": start, "stop.duration_ms": 2000, **keys}
    return timeline(trace(Scenario.from_dict(tables), 0))


def test_each_fault_has_a_caption_and_marks_the_smaller_side_until_it_ends():
    shown = steady(
        {"do": "pause", "who": 1, "at_ms": 10, "for_ms": 5},
        {"do": "partition", "groups": [[0, 1]], "at_ms": 20, "for_ms": 5},
        {"do": "block", "from": [0, 2], "to": 1, "one_way": True, "at_ms": 30},
        {"do": "heal", "at_ms": 35},
        {"do": "slow", "from": 0, "to": 2, "one_way": True, "add_ms": 3, "at_ms": 40, "for_ms": 5},
        {"do": "isolate", "who": 2, "at_ms": 1990},
    )
    assert shown.troubles == [
        Stretch(1, "paused", 10, 15),
        Stretch(2, "cut off", 20, 25),
        Stretch(1, "cut off", 30, 35),
        Stretch(2, "cut off", 1990, math.inf),
    ]
    assert [one.text for one in shown.captions[1:]] == [
        "S1 pauses in term 1",
        "S1 resumes in term 1",
        "partition: S0 S1 | S2",
        "partition ends: S0 S1 | S2",
        "links S0 -> S1, S2 -> S1 blocked",
        "all links healed",
        "link S0 -> S2 slower by 3 ms",
        "delay of link S0 -> S2 by 3 ms ends",
        "all links of S2 blocked",
    ]
    assert (shown.finding, shown.from_ms, shown.to_ms) == ("S0 led throughout.", 0, 2000)


def test_the_longest_election_is_shown_from_the_fault_that_caused_it():
    alone = {"do": "isolate", "who": 0, "at_ms": 100}, {"do": "crash", "who": 1, "at_ms": 0}
    shown = steady(*alone, protocol={"check_quorum": True})
    assert (shown.from_ms, shown.to_ms) == (100, 2000)
    assert "S0 steps down: no quorum responds" in [one.text for one in shown.captions]
    shown = steady(alone[0], {"do": "crash", "who": [0, 1, 2], "at_ms": 1200})
    assert (shown.from_ms, shown.finding[:23]) == (1200, "No leader within 800 ms")


def test_an_isolated_server_that_takes_itself_for_the_leader_has_not_led_all_the_time():
    faults = [
        {"do": "isolate", "who": 0, "at_ms": 100},
        {"do": "crash", "who": [1, 2], "at_ms": 1200},
    ]
    keys = {"cluster.nodes": 3, "cluster.leader": 0, "stop.duration_ms": 2000}
    scenario = Scenario.from_dict({**keys, "scenario": {"kind": "steady", "event": faults}})
    assert timeline(trace(scenario, 0)).finding.startswith("No leader within 800 ms")
