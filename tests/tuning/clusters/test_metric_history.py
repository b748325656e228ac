"""What counters of etcd tell about stalls and elections, on invented pages of three members."""

import math
from dataclasses import replace

import pytest

from raftfast.tuning.clusters.etcd.metric_history import MetricHistory, _slow_pings, infer_history
from raftfast.tuning.clusters.metrics.etcd_metrics import (
    IS_LEADER,
    LATE,
    LEADERS,
    SCRAPE_DURATION,
    STARTED,
    Page,
)
from raftfast.tuning.clusters.metrics.member_series import removed_members, series_by_member
from raftfast.tuning.clusters.metrics.stall_lengths import Counts, lengths_ms

HOURS = range(0, 241)
START_S = 1.7e9


def page(
    member: str,
    late: list[int],
    led: set[int],
    changes: list[int],
    restarts: tuple[int, ...] = (),
    slow: dict[float, int] | None = None,
) -> Page:
    """The values of a member every hour for ten days.

    late, changes: the hours in which its counters grow. led: those in which it led. restarts: those
    in which the process was started, and its counters with it. slow: the number of writes that took
    longer than each limit in seconds, all at the end.
    """

    def counter(hours: list[int], by: int) -> list[tuple[float, float]]:
        points, value = [], 0
        for hour in HOURS:
            value = (0 if hour in restarts else value) + by * hours.count(hour)
            points.append((START_S + 3600 * hour, float(value)))
        return points

    starts = [max((r for r in restarts if r <= hour), default=0) for hour in HOURS]
    times = [START_S + 3600 * hour for hour in HOURS]
    limits = {**(slow or {}), float("inf"): 0}
    return Page(
        member=member,
        leads=HOURS[-1] in led,
        started_s=START_S + 3600 * starts[-1] - 5,
        taken_s=times[-1],
        kept={
            LATE: counter(late, 2),
            LEADERS: counter(changes, 1),
            IS_LEADER: [(t, float(h in led)) for t, h in zip(times, HOURS, strict=True)],
            STARTED: [(t, START_S + 3600 * s - 5) for t, s in zip(times, starts, strict=True)],
        },
        slow={
            limit: [
                (t, 1000.0 * (h + 1) - n * (h == HOURS[-1]))
                for t, h in zip(times, HOURS, strict=True)
            ]
            for limit, n in limits.items()
        },
    )


def read(*pages: Page, members: int = 3) -> MetricHistory | None:
    return infer_history(pages, members, heartbeat_ms=100, election_ms=1000)


FIRST, SECOND = set(range(0, 100)), set(range(100, 241))
LATE_HOURS = [*[10] * 40, 100]


def test_a_stall_that_cost_the_leadership_is_recognised() -> None:
    found = read(
        page("a", LATE_HOURS, FIRST, [0, 100]),
        page("b", [150], SECOND, [0, 100]),
        page("c", [], set(), [0, 100, 130]),  # It was paused itself, and found the same leader.
    )
    assert found is not None
    assert found.days == pytest.approx(10)
    assert [(one.old_leader, one.new_leader, one.cause) for one in found.elections] == [
        ("a", "b", "stall")
    ]
    lengths_ms = sorted(stall.length_ms for stall in found.stalls)
    assert len(lengths_ms) == len(LATE_HOURS) + 1
    assert lengths_ms[0] > 200
    assert sum(ms > 1333 for ms in lengths_ms) == 1


def test_frequent_short_stalls_do_not_explain_transfers() -> None:
    often = [*range(1, 241, 2)]
    found = read(
        page("a", often[:50], FIRST, [0, 100]),
        page("b", often[50:], SECOND, [0, 100]),
        page("c", [], set(), [0, 100]),
    )
    assert [one.cause for one in found.elections] == ["unknown"]


def test_a_counter_that_a_restart_has_reset_still_counts() -> None:
    found = read(
        page("a", [5, 5, 5, 50], {*HOURS}, [0], (50,)), *(page(x, [], set(), [0]) for x in "bc")
    )
    assert len(found.stalls) == 4


def test_restarts_are_not_needless() -> None:
    found = read(
        page("a", LATE_HOURS[:-1], FIRST, [0, 100], restarts=(100,)),
        page("b", [], SECOND, [0, 100]),
        page("c", [], set(), [0, 100]),
    )
    assert found is not None
    assert [one.cause for one in found.elections] == ["restart"]
    assert len(found.stalls) == len(LATE_HOURS) - 1


def test_elections_without_a_late_heartbeat_have_no_known_cause() -> None:
    quiet = [page("a", [], FIRST, [0, 100]), page("b", [150], SECOND, [0, 100])]
    found = read(*quiet, page("c", [], set(), [0, 100]))
    assert found is not None
    assert [one.cause for one in found.elections] == ["unknown"]


def test_slow_writes_show_how_long_stalls_were() -> None:
    def longest(slow: dict[float, int]) -> int:
        found = read(
            page("a", [*range(20)], {*HOURS}, [0], slow=slow),
            page("b", [], set(), [0]),
            page("c", [], set(), [0]),
        )
        assert found is not None
        return sum(stall.length_ms > 512 for stall in found.stalls)

    assert longest({0.512: 15}) == 15
    assert longest({0.512: 0}) < 10


def test_metrics_of_most_members_are_needed() -> None:
    leader = page("a", LATE_HOURS, {*HOURS}, [0])
    assert read(leader) is None
    found = read(leader, page("b", [], set(), [0]))
    assert found is not None
    assert found.missing == 1
    assert read(page("b", [], set(), [0]), page("c", [], set(), [0])) is None


def test_slow_scrapes_show_whether_stall_lengths_have_a_heavy_tail() -> None:
    """300 stalls of 0.2 to 1.8 s, of which 120 cost an election; 60 delayed a scrape."""

    def longest_ms(counts: Counts) -> float:
        found = lengths_ms(counts)
        assert len(found) == counts.late
        assert found == sorted(found, reverse=True)
        return found[2]

    counts = Counts(300, 120, 0, members=3, heartbeat_ms=100, election_ms=1000)
    unknown_ms = longest_ms(counts)
    # What is left of such a stall is longer than x with this chance.
    reads_ms = [1800 - 1600 * math.sqrt((i + 0.5) / 60) for i in range(60)]
    assert longest_ms(replace(counts, reads_ms=reads_ms)) == pytest.approx(1800, rel=0.25)
    assert unknown_ms > 1.5 * 1800

    heavy_ms = [*reads_ms, 4000, 6000]
    assert longest_ms(replace(counts, reads_ms=heavy_ms)) > 3000
    many = {51.2: 100.0, 102.4: 30.0, 204.8: 0.0, 409.6: 0.0}
    assert longest_ms(replace(counts, pings=many)) == pytest.approx(1800, rel=0.25)
    assert longest_ms(replace(counts, pings={**many, 204.8: 20.0, 409.6: 10.0})) > 3000


def test_slow_scrapes_of_leaders_and_slow_pings_lengthen_the_estimated_stalls() -> None:
    """Members that start or follow are slow for other reasons."""

    def longest_ms(slow_hours: range, restarts: tuple[int, ...] = ()) -> float:
        leader = page("a", [*[6] * 39, 200], {*range(0, 200)}, [0], restarts)
        times = leader.kept[IS_LEADER]
        leader.kept[SCRAPE_DURATION] = [
            (t, 5.0 if h in slow_hours else 0.01) for h, (t, _) in enumerate(times)
        ]
        found = read(leader, page("b", [], {*range(200, 241)}, [0]), page("c", [], set(), [0]))
        assert found is not None
        return max(stall.length_ms for stall in found.stalls)

    assert longest_ms(range(100, 104)) > 4000
    assert longest_ms(range(210, 214)) < 4000
    assert longest_ms(range(100, 101), restarts=(100,)) < 4000


def test_a_member_whose_metrics_stop_is_reported() -> None:
    leader, follower, down = (
        page("a", LATE_HOURS, {*HOURS}, [0]),
        page("b", [], set(), [0]),
        page("c", [], set(), [0]),
    )
    found = read(leader, follower, down)
    assert found is not None
    assert found.silent == ()
    for name, points in down.kept.items():
        down.kept[name] = points[:200]
    found = read(leader, follower, down)
    assert found is not None
    assert found.silent == ("c",)


def test_slow_pings_are_counted_once_in_a_step() -> None:
    follower = page("b", [], set(), [0])
    times = [at_s for at_s, _ in follower.kept[LATE]]
    slow = {0.0512: (50, 50, 90), 0.1024: (90,), math.inf: ()}
    follower.pings = {
        ("a", limit): [(t, 100.0 * h - sum(h >= s for s in hours)) for h, t in enumerate(times)]
        for limit, hours in slow.items()
    }
    histories = series_by_member([page("a", LATE_HOURS, {*HOURS}, [0]), follower])
    assert _slow_pings(histories, late=10) == {51.2: 2, 102.4: 1}
    assert not _slow_pings(histories, late=1000)  # The average has not forgotten the one before.


def part(whole: Page, hours) -> Page:
    kept = {name: [points[hour] for hour in hours] for name, points in whole.kept.items()}
    return replace(whole, kept=kept, taken_s=START_S + 3600 * hours[-1])


@pytest.mark.parametrize(
    ("last", "changes", "expected"),
    [
        pytest.param(84, [], (0.65, [1000]), id="within a day"),
        pytest.param(85, [], (1, [3000]), id="over a day"),
        pytest.param(72, [100, 150], (0.7, [1000, 3000, 3000]), id="two later elections"),
        pytest.param(72, [100, 150, 200], (1, [3000] * 4), id="three later elections"),
    ],
)
def test_a_rolling_restart_marks_the_change_of_timeout_unless_elections_continue(
    last, changes, expected
):
    first = {h for h in HOURS if sum(h >= x for x in (20, *changes)) % 2 == 0}
    leaders = zip("abc", (first, {*HOURS} - first, set()), (60, 70, last), strict=True)
    pages = [page(id_, [], led, [], (hour,)) for id_, led, hour in leaders]
    found = infer_history(pages, 3, 100, 3000, default_ms=1000)
    assert (round(found.share_since, 3), [x.timeout_ms for x in found.elections]) == expected


def test_a_second_job_fills_gaps_of_over_ten_scrapes_and_counts_nothing_twice() -> None:
    whole = page("a", [5, 25, 45, 45], {*HOURS}, [0])
    gaps = part(whole, [*range(21), *range(30, 41), *range(51, 60)])
    for pages, count, hours in (([gaps], 4, 48), ([gaps, part(whole, range(60))], 8, 59)):
        late = series_by_member(pages)["a"].late
        assert sum(x.growth for x in late) == count
        assert sum(x.end_s - x.start_s for x in late) == 3600 * hours


def test_a_newcomer_replaces_the_member_that_has_been_gone_for_longest() -> None:
    hours = {"a": range(241), "b": range(90), "c": range(50), "d": range(60, 241)}
    pages = [part(page(id_, [], set(), [0]), member_hours) for id_, member_hours in hours.items()]
    assert (removed_members(pages), removed_members(pages[:3])) == ({"c"}, set())
