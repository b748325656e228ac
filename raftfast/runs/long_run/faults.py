"""The stalls and crashes of a running cluster. Every command and every results file has this type.

The arguments `stalls` and `crashes_per_month` are parsed here, once.
"""

from pathlib import Path
from typing import Any, Literal

from msgspec import Struct
from msgspec.structs import replace

from raftfast._util.error_messages import Origin
from raftfast.scenarios.loading.resolve import names_file
from raftfast.scenarios.scenario import Scenario
from raftfast.scenarios.values.distributions import Distribution, is_valid, parse
from raftfast.scenarios.variations.shared_faults import without_fault
lazy from .crashes import scenario_crashes
lazy from .events import is_own_fault, is_stall, running_events, with_lengths
lazy from .stalls import MONTH_MS, Stalls, as_pair, check_crashes, pause_table, stall_events, steady


class LeaderPauses(Struct, frozen=True):
    """The pauses of the leader that replace a scenario's own stalls.

    Attributes:
        lengths: The lengths as the user gave them.
        for_ms: The same lengths as an event states them, or None if there are no pauses.
        contents: The distribution in the file that `for_ms` names, so that the file may go.
    """

    per_day: float
    lengths: Any = 0
    for_ms: dict[str, Any] | None = None
    contents: Distribution | None = None

    def __post_init__(self) -> None:
        if self.contents is not None and not is_valid(self.contents):
            raise ValueError("the lengths of the stalls are invalid")

    @classmethod
    def parse(cls, stalls: object) -> LeaderPauses:
        """Raises InputError unless `stalls` is a valid pair of a rate and lengths."""
        per_day, lengths = as_pair(stalls)
        events = stall_events((per_day, lengths))
        if not events:
            return cls(per_day, lengths)
        return cls(per_day, lengths, events[0]["for_ms"]).with_contents(Path())

    def with_contents(self, folder: Path) -> LeaderPauses:
        """Read the file of lengths, if there is one and it has not been read."""
        if self.contents is not None or not names_file("", self.for_ms):
            return self
        return replace(self, contents=parse(self.for_ms, Origin("stall_ms"), folder))

    def events(self) -> list[dict[str, Any]]:
        return [pause_table(self.per_day, self.contents or self.for_ms)] if self.per_day else []

    def is_same(self, other: LeaderPauses) -> bool:
        if self.contents is not None and other.contents is not None:
            return (self.per_day, self.contents) == (other.per_day, other.contents)
        return (self.per_day, self.for_ms) == (other.per_day, other.for_ms)


NO_PAUSES = LeaderPauses(0)


class Faults(Struct, frozen=True):
    """The stalls and crashes of a running cluster, and its role in a report.

    Attributes:
        pauses: None stands for each scenario's own stalls.
        crashes_per_month: None stands for each scenario's own crashes.
        leads: Whether the cluster gives the conclusion. Otherwise, it only adds its rate of
            needless elections to the trials.
    """

    pauses: LeaderPauses | None = None
    crashes_per_month: float | None = None
    are_stalls_given: bool = False
    are_crashes_given: bool = False
    leads: bool = True

    @classmethod
    def given(
        cls,
        stalls: Stalls | LeaderPauses | Literal["own"] | None,
        crashes_per_month: float | None = None,
    ) -> Faults:
        """Parse the arguments of a command. Raises InputError if they are invalid."""
        check_crashes(crashes_per_month)
        pauses = None
        if isinstance(stalls, LeaderPauses):
            pauses = stalls
        elif stalls not in (None, "own"):
            pauses = LeaderPauses.parse(stalls)
        return cls(
            pauses=pauses,
            crashes_per_month=None if crashes_per_month is None else float(crashes_per_month),
            are_stalls_given=stalls is not None,
            are_crashes_given=crashes_per_month is not None,
        )

    @property
    def is_requested(self) -> bool:
        """Whether the user has asked for the cluster, so that its failure ends the command."""
        return self.are_stalls_given or self.are_crashes_given

    @property
    def has_pauses(self) -> bool:
        return self.pauses is not None and self.pauses.per_day > 0

    @property
    def stalls(self) -> Stalls | Literal["own"]:
        """The stalls as the supported API shows them."""
        return "own" if self.pauses is None else (self.pauses.per_day, self.pauses.lengths)

    def arguments(self) -> dict[str, Any]:
        """Return the arguments that request these faults again, without reading any file."""
        stalls: object = self.stalls
        if self.pauses is not None and self.pauses.contents is not None:
            stalls = self.pauses
        return {
            "stalls": stalls if self.are_stalls_given else None,
            "crashes_per_month": self.crashes_per_month if self.are_crashes_given else None,
        }

    def unrequested(self) -> Faults:
        """Return the same faults for a caller that can do without a cluster that fails."""
        return replace(self, are_stalls_given=False, are_crashes_given=False)

    def or_given_in(self, earlier: Faults) -> Faults:
        """Take the stalls and the crashes from an earlier request, unless this one gives them."""
        faults = self
        if earlier.are_stalls_given and not self.are_stalls_given:
            faults = replace(faults, pauses=earlier.pauses, are_stalls_given=True)
        if earlier.are_crashes_given and not self.are_crashes_given:
            per_month = earlier.crashes_per_month
            faults = replace(faults, crashes_per_month=per_month, are_crashes_given=True)
        return faults

    def is_same(self, other: Faults) -> bool:
        """Return whether both give the same measurements."""
        if self.crashes_per_month != other.crashes_per_month:
            return False
        if self.pauses is None or other.pauses is None:
            return self.pauses is other.pauses
        return self.pauses.is_same(other.pauses)

    def crashes_of(self, scenario: Scenario) -> float:
        if self.crashes_per_month is None:
            return scenario_crashes(scenario)
        return self.crashes_per_month

    def cluster(self, scenario: Scenario) -> Scenario:
        """Return a month of a running cluster. A built-in scenario's faults do not last so long."""
        cluster = without_fault(scenario)
        if scenario.led_groups < scenario.cluster.groups_per_leader:  # The trials time one group.
            cluster = cluster.replace(groups=1)
        own = running_events(cluster, omits_stalls=self.pauses is not None)
        if self.pauses is None and not any(map(is_own_fault, cluster.scenario.event)):
            # "own" can then only mean the stalls of the built-in scenario.
            own += [(table, event) for table, event in running_events(scenario) if is_stall(event)]
        given = self.pauses.events() if self.pauses else []
        return steady(cluster, given + [with_lengths(*pair) for pair in own], MONTH_MS)


OWN = Faults()
"""The faults that each scenario states itself."""
