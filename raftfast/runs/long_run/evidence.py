"""What the judge has found out about a running cluster. Every command receives this type."""

import math
from enum import IntEnum, StrEnum
from typing import NamedTuple

from msgspec import Struct

from raftfast.errors import NoLeaderError, RaftfastError, RunError, UnmeasurableError
from .expectation import Expectation
from .rate import MonthlyRate

LEADERLESS_MAX = 0.1
_UNKNOWN_RATE = MonthlyRate(math.inf, math.inf, math.inf)


class Effort(IntEnum):
    """What the judge measures. Up to PRECISE, each effort includes the earlier ones."""

    GLANCE = 1  # Like COUNT, but it stops early if the rate is far above the limit.
    COUNT = 2  # Only the rate, from the smallest sample.
    ROUGH = 3  # The failovers and the rate, from a small sample.
    PRECISE = 4  # The same, from the whole sample.
    SETTLED = 5  # Only the rate, as precisely as the limit requires.
    CONFIRMED = 6  # PRECISE and SETTLED together.
    ADDED = 7  # Like CONFIRMED, but from a small sample, because the trials time the failover.
    FAILOVERS = 8  # Like PRECISE, but the rate omits the elections from loss and delays.
    SEARCH = 9  # Like PRECISE, but with smaller budgets, because the winner is measured again.


class FlawReason(StrEnum):
    """Why a cluster has no figures."""

    NO_LEADER = "no leader"  # The cluster keeps no leader, even without faults.
    DEPOSED = "deposed"  # The leaders that end its trials do not last.
    UNMEASURABLE = "unmeasurable"  # Neither the estimate nor a plain run can find its rate.
    FAILED = "failed"  # The simulation has raised an error.


class Flaw(NamedTuple):
    reason: FlawReason
    text: str


class Evidence(Struct, frozen=True):
    """The result of a measurement.

    Attributes:
        rate: The needless elections. They are infinite if there is a `flaw`.
        leaderless: The fraction of crashes after which no leader lasts, although a quorum remains.
        expectation: All figures, including `rate`, if the effort has timed the failovers.
    """

    rate: MonthlyRate
    leaderless: float = 0.0
    expectation: Expectation | None = None
    flaw: Flaw | None = None

    @classmethod
    def of_flaw(cls, reason: FlawReason, text: str) -> Evidence:
        return cls(_UNKNOWN_RATE, flaw=Flaw(reason, text))

    @classmethod
    def of_error(cls, error: RaftfastError) -> Evidence:
        if isinstance(error, NoLeaderError):
            return cls.of_flaw(FlawReason.NO_LEADER, str(error))
        if isinstance(error, UnmeasurableError):
            return cls.of_flaw(FlawReason.UNMEASURABLE, str(error))
        return cls.of_flaw(FlawReason.FAILED, str(error))

    @property
    def reason(self) -> FlawReason | None:
        return self.flaw.reason if self.flaw else None

    @property
    def error(self) -> str:
        """The reason why the cluster could not be simulated, or "" if it could."""
        if self.flaw is None or self.flaw.reason in (FlawReason.NO_LEADER, FlawReason.DEPOSED):
            return ""
        return self.flaw.text

    @property
    def has_stopped_early(self) -> bool:
        """Whether the judge has found a high rate of elections, but has not counted it."""
        return self.flaw is None and self.rate.high == math.inf

    @property
    def replaces_leader(self) -> bool:
        return self.leaderless <= LEADERLESS_MAX

    def meets(self, limit: float) -> bool:
        """Return whether the cluster is stable. An unlimited rate also accepts a flaw."""
        return self.rate.value <= limit and self.replaces_leader

    def required(self) -> Evidence:
        """Return this evidence, or raise its flaw as an error."""
        if self.flaw is None:
            return self
        errors = {FlawReason.NO_LEADER: NoLeaderError, FlawReason.UNMEASURABLE: UnmeasurableError}
        raise errors.get(self.flaw.reason, RunError)(self.flaw.text)

    @property
    def figures(self) -> Expectation:
        """The `expectation` of an effort that times the failovers. A flaw is raised as an error."""
        expectation = self.required().expectation
        assert expectation is not None
        return expectation
