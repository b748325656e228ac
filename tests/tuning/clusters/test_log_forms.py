"""The same log of etcd 3.4 as journals, containers, log collectors and people keep it.

The log is invented, in the form in which etcd writes to a journal: without times of its own, but
for the lines of the raft library. Each form must tell the same stalls, elections and days.
"""

import bz2
import io
import json
import lzma
import os
import tarfile
import zipfile
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from raftfast import InputError
from raftfast.tuning.clusters.cluster_files import read_cluster
from raftfast.tuning.clusters.logs.timestamps import LogClock

START = datetime(2026, 11, 27, 10, tzinfo=UTC)
LATE = "failed to send out heartbeat on time (exceeded the 100ms timeout for {}ms, to {})"
LINES = [
    (0, "etcd Version: 3.4.30"),
    (0, "heartbeat = 100ms"),
    (0, "election = 1000ms"),
    (1, "raft{} INFO: newRaft a1 [peers: [], term: 0, commit: 0, applied: 0]"),
    (2, "raft{} INFO: a1 became leader at term 2"),
    (2, "raft{} INFO: raft.node: a1 elected leader a1 at term 2"),
    (86_400, LATE.format(120, "b2")),
    (86_400, LATE.format(121, "c3")),
    (5 * 86_400, LATE.format(700, "b2")),
    (9 * 86_400, "sync duration of 1.42s, expected less than 1s"),
    (9 * 86_400, LATE.format(1250, "b2")),
    (9 * 86_400, "raft{} INFO: raft.node: a1 lost leader a1 at term 3"),
    (9 * 86_400 + 1, "raft{} INFO: raft.node: a1 elected leader b2 at term 3"),
    (10 * 86_400, "start to snapshot (applied: 200002, lastsnap: 100001)"),
]
MESSAGES = [
    (at, text.format(f"{at:%Y/%m/%d %H:%M:%S}"))
    for at, text in ((START + timedelta(seconds=after), text) for after, text in LINES)
]
GERMAN = dict(zip(("Nov", "Dec"), ("Nov", "Dez"), strict=True))
CHINESE = {"Nov": "11月", "Dec": "12月"}
ARABIC = {"Nov": "نوف", "Dec": "ديس"}
UNHEARD = {"Nov": "Samhain", "Dec": "Nollaig"}


def lines(form: Callable[[datetime, str], str]) -> str:
    return "".join(f"{form(at, text)}\n" for at, text in MESSAGES)


def syslog(names: dict[str, str] | None = None, process: str = "etcd[1469]") -> str:
    def line(at: datetime, text: str) -> str:
        month = f"{at:%b}"
        return f"{(names or {}).get(month, month)} {at.day:2} {at:%H:%M:%S} a {process}: {text}"

    return lines(line)


def fields(at: datetime, text: str) -> dict[str, object]:
    """A message in the journal."""
    return {
        "__REALTIME_TIMESTAMP": f"{1_000_000 * at.timestamp():.0f}",
        "__MONOTONIC_TIMESTAMP": "2170000",
        "_HOSTNAME": "a",
        "SYSLOG_IDENTIFIER": "etcd",
        "MESSAGE": text,
    }


def verbose(at: datetime, text: str) -> str:
    parts = "".join(f"    {name}={value}\n" for name, value in fields(at, text).items())
    return f"{at:%a %Y-%m-%d %H:%M:%S}.000000 UTC [s=1f;i=2;b=3]\n{parts}".rstrip()


def export(at: datetime, text: str) -> str:
    known = {"__CURSOR": "s=1f;i=2", **fields(at, text)}
    return "".join(f"{name}={value}\n" for name, value in known.items())


def with_bytes(at: datetime, text: str) -> str:
    """journalctl -o json writes messages with control characters as numbers."""
    return json.dumps({**fields(at, text), "MESSAGE": list(f"\x1b[33m{text}\x1b[0m".encode())})


def nanoseconds(at: datetime) -> str:
    return f"{at.timestamp():.0f}{0:09}"


def loki() -> str:
    values = [[nanoseconds(at), text] for at, text in reversed(MESSAGES)]
    result = [{"stream": {"unit": "etcd.service", "instance": "a"}, "values": values}]
    return json.dumps({"status": "success", "data": {"resultType": "streams", "result": result}})


def elasticsearch() -> str:
    hits = [
        {
            "_index": "logs",
            "_source": {
                "@timestamp": f"{at:%Y-%m-%dT%H:%M:%S}.000Z",
                "message": text,
                "host": {"name": "a"},
                "event": {"original": text},
            },
        }
        for at, text in MESSAGES
    ]
    return json.dumps({"took": 3, "timed_out": False, "hits": {"hits": hits}}, indent=2)


def cloudwatch() -> str:
    events = [
        {"timestamp": 1000 * round(at.timestamp()), "message": text, "logStreamName": "a"}
        for at, text in MESSAGES
    ]
    return json.dumps({"events": events, "searchedLogStreams": []}, indent=4)


def kibana(at: datetime, text: str) -> str:
    time = f"{at:%b} {at.day}, {at:%Y @ %H:%M:%S}.000"
    return f'"{time}",a,"etcd[1469]: {text}"'


ISO = "%Y-%m-%dT%H:%M:%S"
FORMS: dict[str, str] = {
    "journalctl": syslog(),
    "in German": syslog(GERMAN),
    "in Chinese": syslog(CHINESE),
    "in Arabic": syslog(ARABIC),
    "without a process id": syslog(process="etcd"),
    "as `date` writes it": lines(
        lambda at, text: f"{at:%a %b %d %H:%M:%S} UTC 2026 a etcd[1]: {text}"
    ),
    "short-iso": lines(lambda at, text: f"{at:{ISO}}+0000 a etcd[1469]: {text}"),
    "short-full": lines(lambda at, text: f"Do {at:%Y-%m-%d %H:%M:%S} UTC a etcd[1469]: {text}"),
    "short-unix": lines(lambda at, text: f"{at.timestamp():.6f} a etcd[1469]: {text}"),
    "short-monotonic": lines(
        lambda at, text: f"[{(at - START).total_seconds() + 9:12.6f}] a etcd[1469]: {text}"
    ),
    "json": lines(lambda at, text: json.dumps(fields(at, text))),
    "json with bytes": lines(with_bytes),
    "json-pretty": lines(lambda at, text: json.dumps(fields(at, text), indent=8)),
    "json-seq": lines(lambda at, text: "\x1e" + json.dumps(fields(at, text))),
    "verbose": lines(verbose),
    "export": lines(export),
    "RFC 3164": lines(lambda at, text: f"<28>{at:%b %d %H:%M:%S} a etcd[1469]: {text}"),
    "RFC 5424": lines(lambda at, text: f"<28>1 {at:{ISO}}.5+00:00 a etcd 1469 - - {text}"),
    "RFC 5424 with data": lines(lambda at, text: f'<28>1 {at:{ISO}}Z a etcd - - [x y="z"] {text}'),
    "containerd": lines(lambda at, text: f"{at:{ISO}}.123456789Z stderr F etcd[1]: {text}"),
    "Docker": lines(
        lambda at, text: json.dumps({"log": f"etcd[1]: {text}\n", "time": f"{at:{ISO}}.123456789Z"})
    ),
    "Fluentd": lines(
        lambda at, text: f"{at:{ISO}}Z\tetcd\t{json.dumps({'log': f'etcd[1]: {text}'})}"
    ),
    "Fluent Bit": lines(
        lambda at, text: f'[0] etcd: [[{at.timestamp():.9f}, {{}}], {{"log"=>"etcd[1]: {text}"}}]'
    ),
    "AWS as text": lines(lambda at, text: f"EVENTS\t{at.timestamp():.0f}000\tetcd[1]: {text}"),
    "Loki": loki(),
    "Elasticsearch": elasticsearch(),
    "CloudWatch": cloudwatch(),
    "CloudWatch's response to a query": json.dumps(
        [
            [
                {"field": "@timestamp", "value": f"{at:%F %T}.000"},
                {"field": "@message", "value": text},
            ]
            for at, text in MESSAGES
        ]
    ),
    "fields of Elasticsearch": json.dumps(
        [{"fields": {"@timestamp": [f"{at:{ISO}}Z"], "message": [text]}} for at, text in MESSAGES]
    ),
    "Kibana": '"@timestamp",host,message\n' + lines(kibana),
    "a German spreadsheet": lines(lambda at, text: f"{at:%d.%m.%Y %H:%M:%S};a;etcd[1469]: {text}"),
    "a French spreadsheet": lines(lambda at, text: f"{at:%d/%m/%Y %H:%M:%S};etcd[1469]: {text}"),
    "Azure": lines(
        lambda at, text: f'"{at.month}/{at.day}/{at:%Y, %I:%M:%S}.000 {at:%p}",a,"etcd[1]: {text}"'
    ),
    "CR alone": syslog().replace("\n", "\r"),
}


def etcd_line(at: datetime, text: str, place: str = "") -> str:
    """As etcd writes to a file."""
    return (
        text if text.startswith("raft") else f"{at:%Y-%m-%d %H:%M:%S}.000000 {place}W | wal: {text}"
    )


FORMS |= {
    "a file of etcd": lines(etcd_line),
    "debug logging": lines(lambda at, text: etcd_line(at, text, "[pkg_logger.go:114] ")),
    "joined when it was pasted": lines(etcd_line).replace("\n2026", "2026"),
    "the latest line first": "\n".join(reversed(syslog().splitlines())),
}


def assert_history(path: Path) -> None:
    data = read_cluster([path])
    assert [round(stall.length_ms, -1) for stall in data.stalls] == [320, 900, 1450]
    assert [(one.term, one.cause) for one in data.elections] == [(2, "first"), (3, "stall")]
    assert data.leader_days == pytest.approx(9, abs=0.01)
    assert data.days == pytest.approx(10, abs=0.01)
    assert (data.version, data.heartbeat_ms, data.election_ms) == ("3.4.30", 100, 1000)
    assert abs(data.stalls[0].end_s - (START + timedelta(days=1)).timestamp()) < 5


def write(path: Path, content: str | bytes) -> Path:
    """Write a file that is as old as its last line."""
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    written_s = MESSAGES[-1][0].timestamp()
    os.utime(path, (written_s, written_s))
    return path


@pytest.mark.sampled
@pytest.mark.parametrize("form", FORMS)
def test_every_log_format_gives_the_same_history(form: str, tmp_path: Path) -> None:
    assert_history(write(tmp_path / "log", FORMS[form]))


def test_events_in_both_a_log_and_its_journal_count_once(tmp_path: Path) -> None:
    """The journal has whole seconds."""
    log = write(tmp_path / "log", lines(etcd_line).replace(".000000", ".700000"))
    journal = write(tmp_path / "journal", syslog())
    both = read_cluster([log, journal])
    assert len(both.stalls) == 3
    assert [(one.term, one.cause) for one in both.elections] == [(2, "first"), (3, "stall")]


def test_late_heartbeats_alone_show_how_many_members_there_are(tmp_path: Path) -> None:
    kept = "".join(line for line in syslog().splitlines(True) if "heartbeat on time" in line)
    data = read_cluster([write(tmp_path / "grep.log", kept)])
    assert (len(data.members), len(data.stalls)) == (3, 3)


def test_logs_with_unknown_month_names_are_read(tmp_path: Path) -> None:
    data = read_cluster([write(tmp_path / "log", syslog(UNHEARD))])
    assert len(data.stalls) == 3
    assert data.days == pytest.approx(10, abs=1.01)  # The length of the month is unknown.


def packed(kind: str, log: bytes) -> bytes:
    out = io.BytesIO()
    if kind == "zip":
        with zipfile.ZipFile(out, "w") as archive:
            archive.writestr("logs/etcd.log", log)
            archive.writestr("logs/kubelet.log", "I1127 ready\n")
        return out.getvalue()
    with tarfile.open(fileobj=out, mode="w") as archive:
        inner = packed("zip", log) if kind == "zip in tar" else lzma.compress(log)
        for name, content in (("a/data.db", bytes(9999)), ("a/etcd", inner)):
            info = tarfile.TarInfo(name)
            info.size, info.mtime = len(content), int(MESSAGES[-1][0].timestamp())
            archive.addfile(info, io.BytesIO(content))
    return bz2.compress(out.getvalue())


@pytest.mark.parametrize("kind", ["zip", "tar.bz2", "zip in tar"])
def test_logs_in_archives_are_read(kind: str, tmp_path: Path) -> None:
    log = FORMS["short-iso"].encode()
    assert_history(write(tmp_path / "logs", packed(kind, log)))


def test_logs_in_folders_are_read(tmp_path: Path) -> None:
    folder = tmp_path / "must-gather" / "pods" / "etcd-a"
    folder.mkdir(parents=True)
    write(folder / "current.log.bz2", bz2.compress(FORMS["containerd"].encode()))
    write(folder / "kubelet.log", "I1127 10:00:00.1 1 kubelet.go:1] ready\n")
    write(folder / "empty.log", "")
    assert_history(tmp_path)


def test_a_log_without_years_can_span_new_year(tmp_path: Path) -> None:
    """The log was copied a year later, on a day that it covers."""
    text = "".join(x for x in syslog().splitlines(True) if "raft2026" not in x)
    log = write(tmp_path / "log", text.replace("Dec  ", "Jan  ").replace("Nov ", "Dec "))
    os.utime(log, (datetime(2027, 12, 29).timestamp(),) * 2)
    data = read_cluster([log])
    assert data.days == pytest.approx(11, abs=0.01)  # December has a day more.
    assert datetime.fromtimestamp(data.stalls[0].end_s, UTC).year == 2026


@pytest.mark.parametrize("year", [2024, 2025, 2026, 2027])
def test_a_leap_day_leaves_all_lines_in_one_year(year: int, tmp_path: Path) -> None:
    late = "failed to send out heartbeat on time (exceeded the 100ms timeout for 700ms, to b2)"
    days = ("Feb 28", "Feb 29", "Mar  9")
    log = write(tmp_path / "log", "".join(f"{day} 10:00:00 a etcd[1]: {late}\n" for day in days))
    os.utime(log, (datetime(year, 3, 12).timestamp(),) * 2)
    assert read_cluster([log]).days == (10 if year == 2024 else 9)


@pytest.mark.parametrize("writer", ["a1", "1"])
def test_removed_members_do_not_count(writer: str, tmp_path: Path) -> None:
    """Since etcd 3.7, ids of members are in hexadecimal."""
    text = (
        f"2026-12-01T10:00:00Z a etcd[1]: {writer} switched to configuration voters=({writer} 2 10)"
    )
    log = write(tmp_path / "log", f"{text}\n")
    assert {member.id for member in read_cluster([log]).members} == {writer, "2", "10"}


def test_etcd_2_writes_its_heartbeat_interval_only_at_the_start(tmp_path: Path) -> None:
    late = "failed to send out heartbeat on time (deadline exceeded for {}ms)"
    text = f"""\
2016-04-20 10:00:00.000000 I | etcdmain: etcd Version: 2.3.0
2016-04-20 10:00:00.011000 I | etcdserver: heartbeat = 300ms
2016-04-20 10:00:00.012000 I | etcdserver: election = 3000ms
2016-04-20 10:00:03.000000 I | raft: raft.node: a1 elected leader a1 at term 2
2016-04-25 10:00:00.000000 W | etcdserver: {late.format("185.5")}
"""
    data = read_cluster([write(tmp_path / "log", text)])
    assert [stall.length_ms for stall in data.stalls] == [785.5]
    assert (data.version, data.preset, data.election_ms) == ("2.3.0", "etcd-3.4", 3000)


def test_a_log_that_was_filtered_for_leader_shows_its_elections(tmp_path: Path) -> None:
    """What `docker logs etcd | grep leader` leaves of a follower with etcd 3.6."""
    line = (
        '{{"level":"info","ts":"2026-12-0{}T10:00:00Z","logger":"raft","caller":"{}","msg":"{}"}}\n'
    )
    texts = [
        line.format(1, "v3@v3.6.0/node.go:370", "raft.node: b2 elected leader a1 at term 1"),
        line.format(9, "v3@v3.6.0/node.go:370", "raft.node: b2 elected leader c3 at term 2"),
    ]
    data = read_cluster([write(tmp_path / "log", "".join(texts))])
    assert [(one.new_leader, one.cause) for one in data.elections] == [
        ("a1", "first"),
        ("c3", "unknown"),
    ]
    assert data.days == 8


FIELDS = {"to": "b2", "heartbeat-interval": "100ms", "exceeded-duration": "700.5ms"}
LATE_NOW = "leader failed to send out heartbeat on time; took too long"


def entry(day: int) -> dict[str, str]:
    """A message of etcd 3.5."""
    start = {"level": "warn", "ts": f"2026-12-0{day}T10:00:00.5Z", "caller": "etcdserver/raft.go:1"}
    return {**start, "msg": LATE_NOW, **FIELDS}


ENTRIES = [entry(1), entry(5), entry(9)]
NEW_FORMS = {
    "console": "".join(
        f"{one['ts']}\twarn\tetcdserver/raft.go:1\t{LATE_NOW}\t{json.dumps(FIELDS)}\n"
        for one in ENTRIES
    ),
    "console, copied from a terminal": "".join(
        f"{one['ts']} warn    etcdserver/raft.go:1  {LATE_NOW} {json.dumps(FIELDS)}\n"
        for one in ENTRIES
    ),
    "Datadog": json.dumps(
        [{"timestamp": one["ts"], "message": LATE_NOW, "attributes": FIELDS} for one in ENTRIES]
    ),
    "BigQuery": "".join(
        json.dumps({key.replace("-", "_"): value for key, value in one.items()}) + "\n"
        for one in ENTRIES
    ),
    "a column for each field": "Discover\n\n@timestamp;json.msg;json.exceeded-duration;json.to\n"
    + "".join(f'{one["ts"]};"{LATE_NOW}";700.5ms;b2\n' for one in ENTRIES)
    + "".join(f"2026-12-0{day}T11:00:00Z;compacted;;\n" for day in range(1, 9)),
    "copied from a web page": "".join(
        json.dumps(one).replace("d to s", "d\u00a0to\u00a0s") + "\n" for one in ENTRIES
    ),
    "jq in colour": "".join(
        f"\x1b[1;39m{json.dumps(one, indent=2)}\x1b[0m\n".replace(": ", "\x1b[0m: ")
        for one in ENTRIES
    ),
    "a document of messages": json.dumps({"hits": [{"_source": {"etcd": one}} for one in ENTRIES]}),
    "Google Cloud": json.dumps([{"textPayload": json.dumps(one)} for one in ENTRIES], indent=2),
    "stern": "".join(f"\x1b[1metcd-0\x1b[0m etcd {json.dumps(one)}\n" for one in ENTRIES),
    "talosctl": "".join(f"172.20.0.2: {json.dumps(one)}\n" for one in ENTRIES),
    "logfmt": "".join(
        " ".join(f"{key}={json.dumps(value)}" for key, value in one.items()) + "\n"
        for one in ENTRIES
    ),
    "a web page": "".join(json.dumps(one).replace('"', "&quot;") + "\n" for one in ENTRIES),
}


@pytest.mark.slow
@pytest.mark.parametrize("form", NEW_FORMS)
def test_every_json_log_layout_gives_the_same_stalls(form: str, tmp_path: Path) -> None:
    data = read_cluster([write(tmp_path / "log", NEW_FORMS[form])])
    assert [stall.length_ms for stall in data.stalls] == [900.5] * 3
    assert data.days == 8


def test_dates_with_slashes_of_a_single_day_are_rejected(tmp_path: Path) -> None:
    text = lines(lambda at, text: f"{at:07/12/2026 %H:%M:%S},a,etcd[1469]: {text}")
    with pytest.raises(InputError, match="the day or the month could be first"):
        read_cluster([write(tmp_path / "log", text)])


def test_late_heartbeats_without_their_text_are_rejected(tmp_path: Path) -> None:
    text = "time,exceeded-duration\n" + "2026-12-01T10:00:00Z,700ms\n" * 5
    log = write(tmp_path / "log", f"{text}2026-12-01T10:00:00Z a etcd[1]: ready")
    with pytest.raises(InputError, match="5 lines about stalls"):
        read_cluster([log])


def test_stalls_without_times_are_rejected(tmp_path: Path) -> None:
    log = write(tmp_path / "log", lines(lambda _, text: text))
    with pytest.raises(
        InputError, match=r"5 lines about stalls .* journalctl -u etcd -o short-iso"
    ):
        read_cluster([log])


def test_other_slow_requests_are_no_stalls(tmp_path: Path) -> None:
    """In one line of JSON, all messages are read."""
    slow = {"msg": "apply request took too long", "took": "7.2s"}
    others = [{**entry(day), **slow} for day in (2, 3, 4)]
    data = read_cluster([write(tmp_path / "log", json.dumps([*ENTRIES, *others]))])
    assert [stall.length_ms for stall in data.stalls] == [900.5] * 3


@pytest.mark.parametrize("width", [50, 72, 90, 110])
@pytest.mark.parametrize("end", [">\n", "\n"], ids=["a pager", "wrapped"])
def test_lines_that_were_cut_off_are_rejected(width: int, end: str, tmp_path: Path) -> None:
    start = "Dec 01 10:00:00 a etcd[1469]: "
    text = "".join(f"{start}{json.dumps(one)}\n" for one in 2 * ENTRIES)
    parts = [[x[i : i + width] for i in range(0, len(x), width)] for x in text.splitlines()]
    shown = "".join(x[0] + end if end[0] == ">" else "\n".join([*x, ""]) for x in parts)
    with pytest.raises(InputError, match="are cut off"):
        read_cluster([write(tmp_path / "log", shown)])


def test_a_few_lines_that_cannot_be_read_are_noted(tmp_path: Path) -> None:
    log = write(tmp_path / "log", FORMS["short-iso"].replace("timeout for 12", "timeout for ?"))
    (note, *_) = read_cluster([log]).notes
    assert "3 lines about stalls" in note and "timeout for ?" in note


@pytest.mark.parametrize(
    ("twelve", "hour"), [("12:05:00 AM", "00"), ("12:05:00 PM", "12"), ("01:05:00 PM", "13")]
)
def test_noon_and_midnight_are_read_on_a_twelve_hour_clock(twelve, hour):
    found, wanted = (
        LogClock(0).read(f"2026-03-02 {x} a".encode()) for x in (twelve, f"{hour}:05:00")
    )
    assert found == wanted is not None


@pytest.mark.parametrize(
    ("line", "utc"),
    [
        ('{"ts":"2026-03-02T10:00:00.5-05"}', "2026-03-02 15:00:00.5"),
        ('2020-01-01T00:00:00Z {"ts":1772445600.25}', "2026-03-02 10:00:00.25"),
        ("2020-01-01T00:00:00Z 2026-03-02 10:00:00,5 W | wal: a", "2026-03-02 10:00:00.5"),
        ("2026.03.02 10:00:00 +0530 a", "2026-03-02 04:30:00"),
        ("02-mars-2026 10:00:00 a", "2026-03-02 10:00:00"),
        ("Mar  3 09:00:00 a", "2026-03-03 09:00:00"),  # A time zone can be a day ahead.
        ("Mar  3 11:00:00 a", "2025-03-03 11:00:00"),
        ("Jan  5 10:00:00 a raft2021/01/05 10:00:00 INFO: a", "2021-01-05 10:00:00"),
    ],
)
def test_incomplete_timestamps_are_completed_from_the_date_of_the_file(line, utc):
    clock = LogClock(datetime(2026, 3, 2, 10, tzinfo=UTC).timestamp())
    time = clock.read(line.encode())
    expected_s = datetime.fromisoformat(f"{utc}Z").timestamp()
    assert (clock.settled(time), time.exact) == (expected_s, "." in utc)


def test_every_kind_of_event_in_a_journal_gets_its_year(tmp_path: Path) -> None:
    text = """\
Dec 01 10:00:00 a etcd[1]: raft.node: a1 elected leader b2 at term 2
Dec 02 10:00:00 a etcd[1]: a1 [term 2] received MsgTimeoutNow from b2
Dec 02 10:00:01 a etcd[1]: raft.node: a1 changed leader from b2 to a1 at term 3
Dec 03 10:00:00 a etcd[1]: a1 stepped down to follower since quorum is not active
Dec 03 10:00:01 a etcd[1]: raft.node: a1 elected leader c3 at term 4
"""
    data = read_cluster([write(tmp_path / "log", text)])
    assert [x.cause for x in data.elections] == ["first", "transfer", "quorum"]
