"""Saved output of ping, and tables of latencies between servers."""

import random
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings, strategies as st

from raftfast._util.error_messages import Origin
from raftfast.errors import InputError
from raftfast.readers.latencies.latency_tables import read_latencies
from raftfast.readers.latencies.pings import is_ping
from raftfast.scenarios.values.distributions import Distribution, parse
from tests.support.examples import examples

KEY = "network.latency_ms"

LINUX = """\
PING db-2.test (10.0.3.17) 56(84) bytes of data.
[1732366981.041722] 64 bytes from db-2.test (10.0.3.17): icmp_seq=1 ttl=61 time=12.4 ms
[1732366982.043110] 64 bytes from db-2.test (10.0.3.17): icmp_seq=2 ttl=61 time=11.8 ms
[1732366982.043544] 64 bytes from db-2.test (10.0.3.17): icmp_seq=2 ttl=61 time=12.2 ms (DUP!)
[1732366984.070331] no answer yet for icmp_seq=3
[1732366985.094218] no answer yet for icmp_seq=4
[1732366985.099871] 64 bytes from db-2.test (10.0.3.17): icmp_seq=4 ttl=61 time=1029 ms
[1732366986.107002] From 10.0.0.1 (10.0.0.1) icmp_seq=5 Destination Host Unreachable
[1732366986.501264] 64 bytes from db-2.test (10.0.3.17): icmp_seq=6 ttl=61 time=0.612 ms
[1732366987.112101] 64 bytes from db-2.test (10.0.3.17): icmp_seq=7 ttl=61 (truncated)
[1732366988.112101] 64 bytes from 10.0.3.17: icmp_seq=8 ttl=61 time=9.31 ms (BAD CHECKSUM!)
"""
LINUX_SUMMARY = """
--- db-2.test ping statistics ---
10 packets transmitted, 6 received, +1 duplicates, +1 corrupted, +2 errors, 40% packet loss
rtt min/avg/max/mdev = 0.612/213.2/1029.000/401.311 ms, pipe 2
"""
MACOS = """\
PING 1.1.1.1 (1.1.1.1): 56 data bytes
64 bytes from 1.1.1.1: icmp_seq=0 ttl=57 time=14.202 ms
64 bytes from 1.1.1.1: icmp_seq=1 ttl=57 time=15.744 ms
Request timeout for icmp_seq 2
Request timeout for icmp_seq 3
92 bytes from 10.20.0.1: Destination Host Unreachable
64 bytes from 1.1.1.1: icmp_seq=4 ttl=57 time=13.000 ms
"""
MACOS_SUMMARY = """
--- 1.1.1.1 ping statistics ---
10 packets transmitted, 9 packets received, 10.0% packet loss
round-trip min/avg/max/stddev = 13.000/14.315/15.744/1.123 ms
"""
BSD_IPV6 = """\
PING6(56=40+8+8 bytes) 2001:db8::9 --> 2001:db8::2
16 bytes from 2001:db8::2, icmp_seq=1 hlim=50 time=166.345 ms
16 bytes from 2001:db8::2, icmp_seq=1 hlim=49 time=166.499 ms(DUP!)
"""
BUSYBOX = """\
PING 1.1.1.1 (1.1.1.1): 56 data bytes
64 bytes from 1.1.1.1: seq=0 ttl=55 time=12.345 ms
64 bytes from 1.1.1.1: seq=2 ttl=55 time=11.115 ms

--- 1.1.1.1 ping statistics ---
3 packets transmitted, 2 packets received, 33% packet loss
round-trip min/avg/max = 11.115/11.730/12.345 ms
"""
WINDOWS = """\

Pinging node2 [10.0.1.4] with 32 bytes of data:
Reply from 10.0.1.4: bytes=32 time=14ms TTL=55
Request timed out.
Reply from 10.0.0.1: Destination host unreachable.
Reply from 10.0.1.4: bytes=32 time<1ms TTL=55
"""
WINDOWS_SUMMARY = """
Ping statistics for 10.0.1.4:
    Packets: Sent = 4, Received = 3, Lost = 1 (25% loss),
Approximate round trip times in milli-seconds:
    Minimum = 0ms, Maximum = 14ms, Average = 7ms
"""


def parsed(spec: object, folder: Path = Path()) -> Distribution:
    return parse(spec, Origin(KEY, "wan.toml"), folder)


def put(folder: Path, text: str | bytes, name: str = "data") -> str:
    (folder / name).write_bytes(text if isinstance(text, bytes) else text.encode())
    return name


def refusal(spec: object, folder: Path = Path()) -> InputError:
    with pytest.raises(InputError) as caught:
        parsed(spec, folder)
    assert "\n" not in str(caught.value)
    assert str(caught.value).startswith("wan.toml: network.latency_ms")
    return caught.value


def matrix(folder: Path, text: str, *, round_trip: bool = False) -> tuple[tuple[float, ...], ...]:
    put(folder, text)
    read = read_latencies("data", Origin("m", "a.toml"), folder, round_trip=round_trip)
    return read.matrix


@pytest.mark.parametrize(
    ("text", "round_trips_ms", "answered"),
    [
        (LINUX + LINUX_SUMMARY, (12.4, 11.8, 1029, 0.612), 6 / 10),
        # Killed: of requests 1 to 8, 1, 2, 4 (late) and 6 were answered and 7 was cut off.
        (LINUX, (12.4, 11.8, 1029, 0.612), 4 / 8),
        (MACOS + MACOS_SUMMARY, (14.202, 15.744, 13), 9 / 10),
        (MACOS, (14.202, 15.744, 13), 3 / 5),
        (BSD_IPV6, (166.345,), 1 / 2),
        (BUSYBOX, (12.345, 11.115), 2 / 3),
        # A time below one millisecond counts as half of one; a router's reply does not count.
        (WINDOWS + WINDOWS_SUMMARY, (14, 0.5), 2 / 4),
        (WINDOWS + WINDOWS_SUMMARY.replace("Received = 3", "Received = 2"), (14, 0.5), 2 / 4),
        (WINDOWS, (14, 0.5), 2 / 4),
        # Several runs in one file: 6 of 10, 9 of 10 and, killed, 3 of 5.
        (
            LINUX + LINUX_SUMMARY + MACOS + MACOS_SUMMARY + MACOS,
            (12.4, 11.8, 1029, 0.612, 14.202, 15.744, 13, 14.202, 15.744, 13),
            18 / 25,
        ),
        # Only the replies of two runs, as grep leaves them: 2 of 3 and 1 of 1.
        (
            (
                "64 bytes from a: icmp_seq=7 ttl=64 time=1 ms\n"
                "64 bytes from a: icmp_seq=9 ttl=64 time=2 ms\n"
                "64 bytes from a: icmp_seq=7 ttl=64 time=3 ms\n"
            ),
            (1, 2, 3),
            3 / 4,
        ),
        # Without opening lines a summary ends a run: 1 of 3 and, killed, 2 of 4.
        (
            (
                "64 bytes from a: icmp_seq=1 ttl=64 time=1 ms\n3 packets transmitted, 1 received\n"
                "64 bytes from a: icmp_seq=5 ttl=64 time=2 ms\n"
                "64 bytes from a: icmp_seq=8 ttl=64 time=3 ms\n"
            ),
            (1, 2, 3),
            3 / 7,
        ),
        # Out of order at the start of what is left of a file.
        (
            (
                "64 bytes from a: icmp_seq=12 ttl=64 time=1 ms\n"
                "64 bytes from a: icmp_seq=11 ttl=64 time=2 ms\n"
            ),
            (1, 2),
            2 / 2,
        ),
        # macOS counts from 0, and so 0 was lost; with -S it prints another opening line.
        (
            (
                "PING a (10.0.0.1): 56 data bytes\n"
                "64 bytes from 10.0.0.1: icmp_seq=1 ttl=64 time=1 ms\n"
            ),
            (1,),
            1 / 2,
        ),
        (
            (
                "PING a (10.0.0.1) from 10.0.0.9: 56 data bytes\n"
                "64 bytes from 10.0.0.1: icmp_seq=0 ttl=64 time=1 ms\n"
                "Request timeout for icmp_seq 1\n"
            ),
            (1,),
            1 / 2,
        ),
        # The first three requests are lost without a line; only the opening line shows that.
        (
            (
                "PING a (10.0.0.1) 56(84) bytes of data.\n"
                "64 bytes from 10.0.0.1: icmp_seq=4 ttl=64 time=2,5 ms\n"
            ),
            (2.5,),
            1 / 4,
        ),
        # More replies than requests, as macOS puts it: "somebody's printing up packets!".
        (
            (
                "64 bytes from a: icmp_seq=0 ttl=64 time=1 ms\n"
                "1 packets transmitted, 2 packets received, -- somebody's printing up packets!\n"
            ),
            (1,),
            1.0,
        ),
    ],
)
def test_ping_output_is_read_as_one_way_latencies(
    tmp_path: Path, text: str, round_trips_ms: tuple[float, ...], answered: float
) -> None:
    read = parsed({"ping": put(tmp_path, text)}, tmp_path)
    assert (read.kind, read.parameters) == ("samples", ())
    assert read.values_ms == pytest.approx([value / 2 for value in round_trips_ms])
    assert read.answered == pytest.approx(answered)


@pytest.mark.parametrize(
    ("text", "round_trips_ms", "answered"),
    [
        (
            "Ping wird ausgeführt für 10.0.0.2 mit 32 Bytes Daten:\n"
            "Antwort von 10.0.0.2: Bytes=32 Zeit=40ms TTL=117\n"
            "Antwort von 10.0.0.2: Bytes=32 Zeit<1ms TTL=117\n\n"
            "    Pakete: Gesendet = 4, Empfangen = 2, Verloren = 2\n",
            (40, 0.5),
            2 / 4,
        ),
        (
            "64 octets de a : icmp_seq=1 ttl=57 temps=3,51 ms\n"
            "4 paquets transmis, 1 reçus, 75 % paquets perdus, temps 3004 ms\n",
            (3.51,),
            1 / 4,
        ),
        (
            "10.0.0.2 : [0], 84 bytes, 40.4 ms (40.4 avg, 0% loss)\n"
            "10.0.0.2 : [1], timed out (40.4 avg, 50% loss)\n"
            "10.0.0.2 : xmt/rcv/%loss = 2/1/50%, min/avg/max = 40.4/40.4/40.4\n",
            (40.4,),
            1 / 2,
        ),
        (
            "HPING 10.0.0.2 (eth0 10.0.0.2): S set, 40 headers + 0 data bytes\n"
            "len=44 ip=10.0.0.2 ttl=63 DF id=0 sport=8300 flags=SA seq=0 win=29200 rtt=40.4 ms\n"
            "2 packets transmitted, 1 packets received, 50% packet loss\n",
            (40.4,),
            1 / 2,
        ),
        ("10.0.0.2 : 40.4 - 41\n10.0.0.3 : 42 43.5 44\n", (40.4, 41, 42, 43.5, 44), 5 / 6),
        ("Unicast reply from 10.0.0.2 [00:11:22:33:44:55]  0.745ms\n", (0.745,), 1),
        ("Connecting to 10.0.0.2:2380: from 10.0.0.1:50001: 40.12ms\n", (40.12,), 1),
    ],
)
def test_pings_of_other_languages_and_programs_are_read(
    tmp_path: Path, text: str, round_trips_ms: tuple[float, ...], answered: float
) -> None:
    for encoding in ("utf-8", "cp850"):
        assert is_ping(text.encode(encoding).decode(errors="replace"))
        read = parsed({"ping": put(tmp_path, text.encode(encoding))}, tmp_path)
        assert read.values_ms == pytest.approx([value / 2 for value in round_trips_ms])
        assert read.answered == answered


@pytest.mark.parametrize("encoding", ["utf-8", "cp866", "cp1251"])
def test_russian_ping_output_is_read_in_any_encoding(tmp_path: Path, encoding: str) -> None:
    text = "Ответ от 10.0.0.2: число байт=32 время=40мс TTL=64\n"  # noqa: RUF001
    read = parsed({"ping": put(tmp_path, text.encode(encoding))}, tmp_path)
    assert read.values_ms == (20,)
    assert is_ping(text.encode(encoding).decode(errors="replace"))


def test_a_report_of_mtr_has_no_pings(tmp_path: Path) -> None:
    text = "HOST: a  Loss%  Snt  Last  Avg  Best  Wrst\n  1.|-- b  0.0%  10  4.4  41.4  4.3  99\n"
    assert "with averages only; save the output of ping, or use 20.7 ms" in str(
        refusal({"ping": put(tmp_path, text)}, tmp_path)
    )


def test_ping_output_saved_by_powershell_is_read(tmp_path: Path) -> None:
    text = (WINDOWS + WINDOWS_SUMMARY).replace("\n", "\r\n").encode("utf-16")
    assert parsed({"ping": put(tmp_path, text)}, tmp_path).values_ms == (7.0, 0.25)


def test_ping_sequence_numbers_wrap(tmp_path: Path) -> None:
    last = 66_001
    lines = ["PING a (10.0.0.1) 56(84) bytes of data."]
    lines += [
        f"64 bytes from 10.0.0.1: icmp_seq={i % 65536} ttl=64 time=1 ms"
        for i in (*range(1, 65_500, 100), *range(65_530, 65_540), last)
    ]
    read = parsed({"ping": put(tmp_path, "\n".join(lines))}, tmp_path)
    assert len(read.values_ms) == len(lines) - 1
    assert read.answered == len(read.values_ms) / last


@pytest.mark.slow
@settings(max_examples=examples(30))
@given(st.lists(st.booleans(), min_size=2, max_size=60).filter(any), st.integers(0, 2**32))
def test_ping_with_and_without_a_summary_agree(
    tmp_path_factory: pytest.TempPathFactory, fate: list[bool], seed: int
) -> None:
    order = [i for i, replied in enumerate(fate) if replied]
    random.Random(seed).shuffle(order)
    lines = ["PING 10.0.0.1 (10.0.0.1): 56 data bytes"]
    lines += [f"Request timeout for icmp_seq {i}" for i in range(len(fate))]
    lines += [f"64 bytes from 10.0.0.1: icmp_seq={i} ttl=64 time={i}.250 ms" for i in order]
    killed = "\n".join(lines)
    summary = f"\n{len(fate)} packets transmitted, {len(order)} packets received, x% packet loss"
    folder = tmp_path_factory.getbasetemp()
    ended = parsed({"ping": put(folder, killed + summary)}, folder)
    assert ended == parsed({"ping": put(folder, killed)}, folder)
    assert ended.answered == sum(fate) / len(fate)
    assert ended.values_ms == tuple((i + 0.25) / 2 for i in order)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("hello\n", "has no ping replies; must have lines such as '64 bytes from"),
        ("no answer yet for icmp_seq=1\nno answer yet for icmp_seq=2\n", "2 pings but no replies"),
        ("Request timed out.\n" * 3, "3 pings but no replies"),
        (LINUX_SUMMARY, "has a summary but no replies (ping -q?)"),
        (
            "64 bytes from a: icmp_seq=1 time=1 ms\n1 packets transmitted, 0 received\n",
            "0 received",
        ),
        ("64 bytes from a: icmp_seq=1 time=9999999999 ms\n", "data line 1: a round trip of"),
    ],
)
def test_invalid_ping_output_is_rejected(tmp_path: Path, text: str, says: str) -> None:
    error = refusal({"ping": put(tmp_path, text)}, tmp_path)
    assert error.key == f"{KEY}.ping"
    assert f"{tmp_path / 'data'}" in error.problem and says in error.problem


@pytest.mark.parametrize(
    "text",
    [
        "0,10,20.5\n11,0,30\n21,31,0\n",
        ",us-east,eu-west,ap\nus-east,-,10,20.5\neu-west,11,,30\nap,21,31,NaN\n",
        "# ms\nus;eu;ap\n0;10;20.5\n\n11;0;30\n21;31;0\n",
        "from/to\tus\teu\tap\nus\t\t10\t20.5\neu\t11\t\t30\nap\t21\t31\t\n",
        "   us eu ap\nus  - 10 20.5\neu 11 - 30 # measured twice\nap 21 31 -\n",
        "us 0.6 10 20.5\neu 11 0.7 30\nap 21 31 0.8\n",
        ",10.0.0.1,10.0.0.2,::3\n10.0.0.1,0,10,20.5\n10.0.0.2,11,0,30\n::3,21,31,0\n",
        '"","Frankfurt, DE","b","c"\n"Frankfurt, DE",0,10,20.5\n "b", 11,0,30\nc,21,31,0\n',
    ],
)
def test_a_matrix_is_read_as_one_way_or_round_trip_times(tmp_path: Path, text: str) -> None:
    one_way = ((0.0, 10.0, 20.5), (11.0, 0.0, 30.0), (21.0, 31.0, 0.0))
    halved = ((0.0, 5.0, 10.25), (5.5, 0.0, 15.0), (10.5, 15.5, 0.0))
    assert matrix(tmp_path, text) == one_way
    assert matrix(tmp_path, text, round_trip=True) == halved


@pytest.mark.parametrize(
    "text",
    [
        "Latency in ms,us,eu,ap\nus,n/a,10 ms,20.5\neu,11,N/A,30\nap,21,31,x\n",
        "µs,us,eu,ap\nus,,10000,20500\neu,11000,,30000\nap,21000,31000,\n",
        "us;eu;ap\n0;10;20,5\n11;0;30\n21;31;0\n",
        "0 10 20,5\n11 0 30,0\n21,0 31 0\n",
        "| from | us | eu | ap |\n|---|:-:|--:|---|\n| **us** | | 10 | 20.5 |\n"
        "| **eu** | 11 || 30 |\n| **ap** | 21 | 31 | |\n",
        ",1,2,3\n1,0,10,20.5\n2,11,0,30\n3,21,31,0\n",
        ",101,102,103\n101,-,10,20.5\n102,11,-,30\n103,21,31,-\n",
        ",a,b,c\nc,21,31,0\na,0,10,20.5\nb,11,0,30\n",
        "From March\n\n,a,b,c,Average\na,,10,20.5,15\nb,11,,30,20\nc,21,31,,26\n"
        "Average,16,20,25,20\n\nSource: our own\n",
        "[[0, 10.0, 20.5],\n [11.0, 0, 30],\n [21, 31, 0]]\n",
        "[[ 0.  10.  20.5]\n [11.   0.  30. ]\n [21.  31.   0. ]]\n",
        '{"a": {"a": 0, "b": 10, "c": 20.5}, "b": {"a": 11, "c": 30}, "c": {"a": 21, "b": 31}}',
        "from,to,ms\na,b,10\na,c,20.5\nb,a,11\nb,c,30\nc,a,21\nc,b,31\n",
        ',"us.1","eu.1","ap.1"\n"us-1",0,10,20.5\n"eu-1",11,0,30\n"ap-1",21,31,0\n',
        ",Zürich,1a,1b,,\nZürich,,10,20.5,,\n1a,11,,30,,\n1b,21,31,,,\n,,,,,\n",
    ],
)
def test_matrices_with_titles_and_extra_columns_are_read(tmp_path: Path, text: str) -> None:
    wanted = ((0.0, 10.0, 20.5), (11.0, 0.0, 30.0), (21.0, 31.0, 0.0))
    assert matrix(tmp_path, text) == wanted
    (tmp_path / "data").write_bytes(text.encode("cp1252"))
    read = read_latencies("data", Origin("m", None), tmp_path, round_trip=False)
    assert read.matrix == wanted


def test_a_matrix_copied_from_a_terminal_is_read(tmp_path: Path) -> None:
    text = (
        "┌───┬───┬───┐\n│   │ a │ b │\n├───┼───┼───┤\n│ a │ - │ 5 │\n│ b │ 6 │ - │\n└───┴───┴───┘\n"
    )
    assert matrix(tmp_path, text) == ((0, 5), (6, 0))


@pytest.mark.parametrize(
    "text",
    [
        "RTT,a,b,c\na,,10,20\nb,,,30\nc,,,\n",
        "RTT,a,b,c\na,-\nb,10,-\nc,20,30,-\n",
        "  a  b  c\na 0\nb 10 0\nc 20 30 0\n",
        "a b 10\na c 20\nb c 30\n",
        "0,10,20\n0,0,30\n0,0,0\n",
        "0,0,0\n10,0,0\n20,30,0\n",
    ],
)
def test_a_triangular_table_of_round_trips_is_completed(tmp_path: Path, text: str) -> None:
    assert matrix(tmp_path, text, round_trip=True) == ((0, 5, 10), (5, 0, 15), (10, 15, 0))


def test_an_empty_diagonal_leaves_numbers_in_the_first_row(tmp_path: Path) -> None:
    text = ",63,69\n63,,119\n69,119,\n"
    assert matrix(tmp_path, text) == ((0, 63, 69), (63, 0, 119), (69, 119, 0))


def test_a_matrix_of_one_server_is_read(tmp_path: Path) -> None:
    assert matrix(tmp_path, "1e-6\n") == matrix(tmp_path, ",a\na,-\n") == ((0.0,),)


@pytest.mark.slow
@settings(max_examples=examples(30))
@given(st.data(), st.integers(1, 6), st.sampled_from([",", ";", "\t", " "]), st.booleans())
def test_a_matrix_is_read_exactly(
    tmp_path_factory: pytest.TempPathFactory,
    data: st.DataObject,
    size: int,
    delimiter: str,
    named: bool,
) -> None:
    row = st.lists(st.floats(1e-9, 5000), min_size=size, max_size=size)
    table = data.draw(st.lists(row, min_size=size, max_size=size))
    for i, values in enumerate(table):
        values[i] = min(values)
    lines = [[repr(value) for value in values] for values in table]
    if named:
        names = [f"r{i}" for i in range(size)]
        lines = [["to", *names], *([name, *line] for name, line in zip(names, lines, strict=True))]
    text = "\n".join(delimiter.join(line) for line in lines)
    expected = [[0.0 if i == j else table[i][j] for j in range(size)] for i in range(size)]
    assert [list(values) for values in matrix(tmp_path_factory.getbasetemp(), text)] == expected


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "data: is empty"),
        ("a,b\n", "data: has a heading but no rows"),
        (",max\nmean,1\n", "data: has only rows that are named like statistics"),
        (",mean,avg\nmean,0,1\navg,1,0\n", "data: has only rows that are named like statistics"),
        ("0,5\n0,0\n", "half of the table is 0"),
        (",a,b\na,0,1\nb,2,0\nA,0,3\n", "several rows with the same name"),
        ("0,1,2\n3,0,4\n", "must have as many rows as columns, not 2 x 3"),
        (",a,b,c\na,0,1,2\nb,3,0,4\n", "columns are a, b, c, rows a, b; must have the same"),
        (",a,b,mean\na,0,10,5\nb,10,0,5\nc,20,20,20\n", "rows a, b, c; must have the same names"),
        (",a,b,c\na,0,10,20\nb,10,0,20\nmean,5,5,5\n", "must have the same names"),
        ("1\n2\n3\n", "not 3 x 1"),
        ("0,1,2\n\n3,0\n4,5,0\n", "data line 3: has 2 cells, but the first row has 3"),
        (",a,b\na,0,\nb,2,0\n", "data line 2: row 1 (a), column 2 (b): the latency is missing"),
        ("a;b\n0;-\n2;0\n", "data line 2: row 1 (a), column 2 (b): the latency is missing"),
        ("0 1\nnan 0\n", "data line 2: row 2, column 1: the latency is missing"),
        ("0,1\n2x,0\n", 'data line 2: row 2, column 1: value "2x": must be a number'),
        ("0,1\n-2,0\n", 'data line 2: row 2, column 1: value "-2": must be'),
        ("0,2e9\n2,0\n", 'row 1, column 2: value "2e9": must be a number from 0 to 1e9'),
        ("0,inf\n2,0\n", 'row 1, column 2: value "inf": must be a number'),
        ("0,2kg\n2kg,0\n", 'row 1, column 2: value "2kg": must be a number'),
        ("0;1,500\n1,500;0\n", "1,500 could be 1.5 or 1500"),
        ("RTT (ms),a,b\na,,1\nb,1,\n", "has round trips; use network.matrix_rtt_ms"),
        ("0,fast\nfast,0\n", 'row 1, column 2: value "fast": must be a number'),
        (
            ",a,b\na,0,1\nc,2,0\n",
            "columns are a, b, rows a, c; must have the same names",
        ),
        ("a,b,c\n0,1\n2,0\n", "has 3 headings for 2 columns"),
        ("a,b\n0,68200\n68100,0\n", "look like microseconds; name their unit in a heading"),
        ("a,b,1\nb,a,2\na,b,3\n", "data line 3: has several latencies from a to b"),
        ("<table><tr><td>0</td></tr></table>", "is a web page; copy the table from a browser"),
    ],
)
def test_invalid_matrices_are_rejected(tmp_path: Path, text: str, says: str) -> None:
    with pytest.raises(InputError) as caught:
        matrix(tmp_path, text)
    assert str(caught.value).startswith(f"a.toml: m: {tmp_path / 'data'}")
    assert says in str(caught.value) and "\n" not in str(caught.value)


def test_a_matrix_needs_a_file_name() -> None:
    with pytest.raises(InputError, match=r"network.matrix_ms: value 7: must be the name of a file"):
        wrong: Any = 7
        read_latencies(wrong, Origin("network.matrix_ms", None), Path(), round_trip=False)


def test_the_diagonal_gives_the_latency_within_a_site(tmp_path: Path) -> None:
    put(tmp_path, ",us-east,eu\nus-east,3,80\neu,90,0\n")
    read = read_latencies("data", Origin("m"), tmp_path, round_trip=True)
    assert read.between(["EU", "us.east", "US_East", "eu"]) == (
        (0, 45, 45, 0.5),
        (40, 0, 1.5, 40),
        (40, 1.5, 0, 40),
        (0.5, 45, 45, 0),
    )


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("to,from,rtt\na,b,10\nb,a,30\n", ((0, 5), (15, 0))),
        ("from,to,mean,median,jitter\na,b,10,8,1\n", ((0, 4), (4, 0))),
        ("from,to,rtt_ms,jitter_ms,hops\na,b,8,1,3\nAverage,,8,1,3\n", ((0, 4), (4, 0))),
        ("from,to,rtt,status\na,b,5000,timeout\nb,a,8,ok\n", ((0, 4), (4, 0))),
        (",a (us),b (us)\na,0,2000\nb,6000,0\n", ((0, 1), (3, 0))),
        ("a,b,place\n0,2,a\n6,0,b\n", ((0, 1), (3, 0))),
        ("0,0,8\n2,0,6\n4,6,0\n", ((0, 0, 4), (1, 0, 3), (2, 3, 0))),
        ("0,0,8\n3,0,6\n4,6,0\n", "a round trip of 0 contradicts the 3 ms"),
        ("12.9,10\n10,0\n", ((0, 5), (5, 0))),
        ("13.1,10\n10,0\n", "the diagonal has 13.1 ms"),
        ("one-way,a,b\na,0,2\nb,6,0\n", "has one-way latencies"),
        ("from,to,day,night\na,b,10,8\n", "could be in day or night"),
    ],
)
def test_tables_of_round_trips_are_halved(tmp_path: Path, text: str, expected: Any) -> None:
    if isinstance(expected, str):
        with pytest.raises(InputError, match=expected):
            matrix(tmp_path, text, round_trip=True)
    else:
        assert matrix(tmp_path, text, round_trip=True) == expected


@pytest.mark.parametrize(
    ("text", "values_ms"),
    [
        ("n,RTT\n1,8\n2,\n3,6000\n", (4, 3000)),
        ("Ping times\nn,latency_ms\n1,8\n2,6\n", (4, 3)),
        ("Ping times\nn,one_way_ms\n1,8\n2,6\n", (8, 6)),
        ("rtt_ms,status\n8,ok\n900,timeout\n", (4,)),
    ],
)
def test_samples_are_halved_if_they_are_round_trips(tmp_path, text, values_ms):
    assert parsed({"samples": put(tmp_path, text)}, tmp_path).values_ms == values_ms


def test_the_latency_in_a_log_of_pings_is_not_taken_as_one_way(tmp_path):
    name = put(tmp_path, "host,ttl,latency_ms\na,64,8\n")
    assert "is a log of pings" in refusal({"samples": name}, tmp_path).problem
