"""The report of `raftfast tune` after a shutdown, a leader's error or unexplained elections."""

import pytest

import raftfast
from raftfast.tuning.findings import Finding
from raftfast.tuning.output.findings import diagnosis
from raftfast.tuning.output.report import TuningReport
from validation.cluster_files import DAY_S
from .clusters.test_shutdowns import FULL, Cluster
from .test_evidence import text

pytestmark = pytest.mark.usefixtures("rough_rates")


@pytest.mark.slow
@pytest.mark.parametrize("system", ["etcd", "vault"])
def test_the_report_begins_with_the_shutdown(tmp_path, system):
    cluster, first = Cluster(tmp_path, system), "All members stopped on 2026-03-01 at 21:20 UTC"
    cluster.stop("fatal")
    down = text(*cluster.files())
    assert down.startswith(f"{first}, and the logs show no recovery") and FULL in down
    assert "Do not change the timeout" in down and "did not change" not in down
    cluster.start_all(5400)
    back = text(*cluster.files())
    assert back.startswith(f"{first}, for 1 h 30 min") and "had no leader" not in back
    assert "Keep " in back and "until the cause is fixed" in back


@pytest.mark.slow
@pytest.mark.parametrize("timeout_ms", [500, 1000])
def test_a_power_failure_gives_no_all_clear(tmp_path, timeout_ms):
    cluster = Cluster(tmp_path, "etcd")
    cluster.start_all(5400)
    advice = raftfast.tune(cluster.files(), election_timeout=timeout_ms)
    assert advice.reason == "cause" and not advice.supports("outage_ms_per_month")


@pytest.mark.parametrize(
    ("members", "more", "expected"),
    [
        pytest.param(
            (),
            {"stopped": 2},
            "At least 2 of the 3 members stopped for an unknown time",
            id="unknown length",
        ),
        pytest.param(
            (),
            {"is_ongoing": 1},
            "UTC or later, and the logs show no recovery. No election",
            id="ongoing",
        ),
        pytest.param(
            (), {"longest_ms": 60_000}, "or later; the logs resume after 60 s.", id="silent logs"
        ),
        pytest.param(
            ("a",),
            {"count": 2},
            "1 other shutdown. Add the logs of the other members",
            id="one member",
        ),
    ],
)
def test_a_shutdown_claims_only_what_is_known(members, more, expected):
    facts = {"count": 1, "stopped": 3, "size": 3, "start_s": 0, "is_ongoing": 0, "is_timed": 0}
    assert expected in " ".join(diagnosis(Finding("stopped", members, facts | more)))


@pytest.mark.slow
def test_a_quoted_error_stays_text(tmp_path):
    cluster = Cluster(tmp_path, "consul")
    cluster.raw(0, 0, "panic: <i>$^$</i> \x07 https://me:secret@host " + "x" * 999)
    page = tmp_path / "a.html"
    shown = text(*cluster.files(members=[0]), "--report", page)
    assert "<i>$^$</i> \\x07 https://host" in shown and "x" * 200 not in shown.replace(" ", "")
    assert "<i>$" not in page.read_text("utf-8") and "members stopped" in page.read_text("utf-8")


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["info", "error"])
def test_a_refuted_rate_is_omitted_from_every_format(tmp_path, level):
    cluster = Cluster(tmp_path, "consul")
    for day in range(6):
        cluster.log(day % 3, day * DAY_S, FULL, level)
        cluster.elect(day * DAY_S + 0.5, (day + 1) % 3)
    report = TuningReport(raftfast.tune(cluster.files()))
    found, (header, rows) = report.json(), report.csv()
    assert found["reason"] == "unexplained" and found["others"]
    assert found["recommended"]["needless_per_month"] is found["counted_per_month_ci95"] is None
    assert {row[header.index("needless_per_month")] for row in rows} == {None}
    (axes,) = report.figure().axes
    assert axes.get_xlabel() == "time (UTC)" and len(axes.lines[1].get_xdata()) == 6
    quoted = [x["error"] for x in found["findings"] if f'6 times with the error "{FULL}' in str(x)]
    assert (quoted, found["changes"]["error"]) == (([FULL], 6) if level == "error" else ([], 0))
