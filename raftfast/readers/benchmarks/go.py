"""Reads the output of `go test -bench` (golang.org/design/14313-benchmark-format)."""

import json
import math
import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from raftfast.readers.text_files import TextFile
from .tool_output import Benchmark, Output

# A result is a name, a count, and pairs of a value and a unit. If the benchmark prints, its output
# comes between the name and the rest.
_NAME = re.compile(r"(Benchmark(?![a-z])\S*(?<!:))(?=\s|$)")
_PAIRS = r"((?:\s+(?:[+-]?\d[\d.]*(?:e[+-]?\d+)?|NaN|[+-]Inf)\s+[^\s\d]\S*)+)\s*"
_RESULT = re.compile(rf"\s*(?!0\s+NaN )(\d{{1,12}}){_PAIRS}")
"""Matches a result. Go may print "0 NaN ns/op" for a benchmark that is about to panic."""
_AFTER_OUTPUT = re.compile(rf"(?:^\s*|  +)(\d{{1,12}})(?=(?:\t|  ) *[\d.]+ \S+/op){_PAIRS}$")
_FAILED = re.compile(r"--- FAIL: (Benchmark\S*)")
_CELL_START = r"(?:^|\t|  )"
"""The start of a line or a tab. In text that was copied from a terminal, tabs are spaces."""
_PANIC = re.compile(rf"{_CELL_START}(?:panic|fatal error): ")
_SIGNAL = re.compile(rf"{_CELL_START}signal: ")
_EXIT = re.compile(rf"{_CELL_START}exit status \d+$")
_END_OF_PACKAGE = re.compile(
    r"(ok|FAIL)(?: *\t| +(?=\S+ +(?:[\d.]+s|\(cached\)|\[(?:build|setup) failed\])))(\S+)"
)
"""Matches the verdict on a package. Without tabs, the rest must prove that Go printed the line."""
_ONLY_IN_GO = re.compile(r"^goos: |^--- FAIL: Test|^FAIL\s+\S+ \[(?:build|setup) failed\]")
_EVENT = re.compile(r'\{.{0,200}"Action": ?"')
_LINES_BEFORE_EVENTS_MAX = 200
_COLOUR = re.compile(r"\x1b\[[\d;]*m")
_PROCESSORS = re.compile(r"-\d+$")
_TIME = "ns/op"
_LINE_MAX = 2000


@dataclass
class _Round:
    """One result of a benchmark. `result` is None if the round has failed."""

    package: str
    name: str
    result: re.Match[str] | None


def read_go(file: TextFile, lines: Sequence[str]) -> Output | None:
    """Return the benchmarks in these lines, or None if there are none."""
    text = _COLOUR.sub("", "\n".join(lines))
    if not any(word in text for word in ("Benchmark", "FAIL", "goos: ")):
        return None  # Scanning the lines of a large table would take seconds.
    scanner = _Scanner()
    for line in lines:
        # A terminal or a web page may have added colours and no-break spaces.
        scanner.read(_COLOUR.sub("", line).replace("\N{NO-BREAK SPACE}", " "))
    scanner.end_package()
    failed_packages = tuple(dict.fromkeys(scanner.failed_packages))
    if not scanner.rounds:
        # In a table, "FAIL" and a tab may begin a row, too.
        if failed_packages and any(map(_ONLY_IN_GO.search, lines)):
            raise file.fail(
                f"the package {failed_packages[0]} failed, and no benchmark can be read"
            )
        return None
    output = Output(
        file,
        "go test",
        processor=_configuration_value(lines, "cpu") or _configuration_value(lines, "goarch"),
    )
    output.failed_packages = failed_packages
    names = _strip_processor_counts(scanner.rounds)
    in_packages = {
        (round_.package, names[round_.name]) for round_ in scanner.rounds if round_.name in names
    }
    packages = Counter(name for _, name in in_packages)
    for round_ in scanner.rounds:
        if round_.name in names:
            name = names[round_.name]
            full_name = f"{round_.package}.{name}"
            unique_name = name if packages[name] == 1 else full_name
            _add(output.benchmark(unique_name, full_name if round_.package else ""), round_.result)
    return output


def read_go_events(file: TextFile) -> Output | None:
    """Read the output of `go test -json` if a package's verdict stands between its events.

    Before 1.24, Go printed a failed build as plain text. Returns None for any other file.
    """
    if not any(map(_EVENT.match, file.lines[:_LINES_BEFORE_EVENTS_MAX])):
        return None
    verdicts = list(filter(_END_OF_PACKAGE.match, file.lines))
    if not verdicts:
        return None
    text = "".join(_printed(line) for line in file.lines if _EVENT.match(line))
    return read_go(file, [*text.splitlines(), *verdicts])


def _printed(event: str) -> str:
    try:
        return str(json.loads(event).get("Output", ""))
    except ValueError, RecursionError:  # The file may be cut off.
        return ""


def _configuration_value(lines: Sequence[str], key: str) -> str:
    """Return the values of the configuration lines with this key, such as "cpu: ..."."""
    start = f"{key}: "
    values = {line.removeprefix(start).strip() for line in lines if line.startswith(start)}
    return ", ".join(sorted(values))


def _add(benchmark: Benchmark, result: re.Match[str] | None) -> None:
    if result is None:
        benchmark.failures += 1
        return
    iterations = int(result[1])
    words = result[2].split()
    pairs = zip(words[1::2], words[::2], strict=True)
    for metric, text in sorted(pairs, key=lambda pair: pair[0] != _TIME):
        value = float(text) if text.count(".") < 2 else math.nan
        # A benchmark that runs only once may report its own time under Go's name.
        is_timed_by_go = metric == _TIME and iterations > 1
        benchmark.add(metric, value, "ns" if is_timed_by_go else None, iterations)


class _Scanner:
    """Collects the rounds in the lines of a file.

    Attributes:
        failed_packages: The packages that crashed, or failed for a reason other than a failed
            benchmark round.
    """

    def __init__(self) -> None:
        self.rounds: list[_Round] = []
        self.failed_packages: list[str] = []
        self._package = ""
        self._package_start = 0
        self._name = ""
        self._last_failed = ""
        self._awaits_result = False
        self._was_killed = False
        self._has_crashed = False
        self._has_finished = False

    def read(self, line: str) -> None:
        if line.startswith("pkg: "):
            self._package = line.removeprefix("pkg: ").strip()
        if named := _NAME.match(line):
            self._begin(named[1])
            if len(line) < _LINE_MAX and (result := _RESULT.fullmatch(line[named.end() :])):
                self._add(self._name, result)
                return
        if failed := _FAILED.search(line):
            self._fail(failed[1])
        elif ended := _END_OF_PACKAGE.match(line):
            self.end_package(ended[2], ended[1])
        elif line.strip() in ("PASS", "FAIL"):  # A test program that reaches its end prints this.
            self._has_finished = True
            self._has_crashed = False
        elif _EXIT.search(line):
            self._has_crashed |= not self._has_finished
        elif _SIGNAL.search(line):
            # A later result clears these flags, because the benchmark may kill its own servers.
            self._was_killed = self._has_crashed = True
        elif _PANIC.search(line):
            self._has_crashed = True
            if self._is_running:
                self._add(self._name, None)
                self._name = ""
        elif self._is_running and len(line) < _LINE_MAX:
            result = _RESULT.fullmatch(line) or _AFTER_OUTPUT.search(line)
            if result and "/" in result[2]:
                self._add(self._name, result)

    @property
    def _is_running(self) -> bool:
        """Whether a benchmark has a name but no result. Go names it only after one iteration."""
        return bool(self._name) and self._awaits_result

    def end_package(self, package: str = "", verdict: str = "") -> None:
        """Finish a package. `verdict` is "ok" or "FAIL", or is empty at the end of the file."""
        if self._was_killed and self._is_running and verdict != "ok":
            self._add(self._name, None)
        failures = [
            round_ for round_ in self.rounds[self._package_start :] if round_.result is None
        ]
        is_unexplained = verdict == "FAIL" and not failures
        if is_unexplained or (self._has_crashed and verdict != "ok"):
            self.failed_packages.append(package or self._package or "(unnamed)")
        # Go prints "pkg:" only after a first success, so earlier failures lack their package.
        for round_ in failures:
            round_.package = package or round_.package
        self._package_start = len(self.rounds)
        self._begin("")

    def _begin(self, name: str) -> None:
        self._name = name
        self._last_failed = ""
        self._awaits_result = True
        self._was_killed = self._has_crashed = self._has_finished = False

    def _add(self, name: str, result: re.Match[str] | None) -> None:
        self.rounds.append(_Round(self._package, name, result))
        self._was_killed = False
        if result:
            self._awaits_result = self._has_crashed = False

    def _fail(self, name: str) -> None:
        # Go reports a failed round twice: once without the processor count and once with it.
        if self._last_failed in (name, _PROCESSORS.sub("", name)):
            self._last_failed = ""
            return
        is_current = _PROCESSORS.sub("", self._name) == name
        self._add(self._name if is_current else name, None)
        self._last_failed = name


def _strip_processor_counts(rounds: Sequence[_Round]) -> dict[str, str]:
    """Return each name without its number of processors.

    A parent benchmark that appears only because a sub-benchmark has failed is left out.
    """
    timed = {round_.name for round_ in rounds if round_.result}
    all_names = {round_.name for round_ in rounds}
    parents = {name[: match.start()] for name in all_names for match in re.finditer("/", name)}
    kept = timed | (all_names - parents)
    # A benchmark that fails in its first iteration is reported without the number.
    numbered = timed or {name for name in kept if _PROCESSORS.search(name)}
    suffix = _processor_suffix(numbered)
    return {name: name.removesuffix(suffix) for name in kept}


def _processor_suffix(names: Collection[str]) -> str:
    """Return the suffix such as "-8" that all names share, or an empty string."""
    matches = [_PROCESSORS.search(name) for name in names]
    suffixes = {match[0] if match else "" for match in matches}
    if len(suffixes) != 1 or "" in suffixes:
        return ""
    (suffix,) = suffixes
    # With one processor, Go adds no suffix. In Election/nodes-3, the odd number is a cluster size.
    stems = [name.removesuffix(suffix) for name in names]
    is_parameter = all("/" in stem and not stem[-1].isdigit() for stem in stems)
    is_odd = int(suffix[-1]) % 2 == 1
    return "" if is_parameter and is_odd else suffix
