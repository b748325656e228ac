"""The schema of the [clients] table, and the lease parameters of some real systems."""

from typing import Annotated, Any, Literal

from msgspec import Meta, Struct, structs

from .value_types import Ms, MsOrZero


class Clients(Struct, frozen=True, kw_only=True, cache_hash=True):
    """[clients]: a client that holds a lease in the cluster, and can lose it in an outage.

    lease: The system whose lease is simulated. It [sets the defaults of the keys
        below](#the-leases).
    holder: Who holds the lease. `"client"`: a process outside the cluster. `"leader"`: the
        cluster's leader, which loses the lease together with its leadership. `"replica"`: the
        leader's server, which renews the lease outside this cluster. The other servers then start
        an election only after the lease has expired.
    renew_ms: The holder renews its lease this long after the last successful renewal.
    deadline_ms: The holder gives up its lease if it has been unable to renew it for this long.
    deadline_from: Whether the deadline is measured from the start of a renewal attempt
        (`"renewal"`) or from the last successful renewal (`"success"`).
    request_ms: The holder repeats its request after this time, because a request to an old leader
        gets no response. If unset, the holder repeats the request early enough to meet the
        deadline.
    expires_ms: Other clients can take the lease once it is this old and the cluster is available.
    new_leader: What a new leader does with existing leases: `"nothing"` leaves them alone,
        `"renews"` renews them (Consul), and `"extends"` also extends them by an election timeout
        (etcd).
    retry_ms: Interval at which other clients check whether they can take the lease.
    contenders: Number of clients that compete for the lease, including the holder. Each client
        counts `expires_ms` from the moment it first saw the last renewal (Kubernetes). With 0,
        `expires_ms` counts from the renewal itself.
    """

    lease: Literal["none", "kubernetes", "patroni", "pd", "cockroachdb"] = "none"
    renew_ms: MsOrZero | None = None
    deadline_ms: MsOrZero | None = None
    expires_ms: MsOrZero | None = None
    retry_ms: MsOrZero | None = None
    holder: Literal["client", "leader", "replica"] | None = None
    deadline_from: Literal["renewal", "success"] | None = None
    request_ms: Ms | None = None
    new_leader: Literal["nothing", "renews", "extends"] | None = None
    contenders: Annotated[int, Meta(ge=0, le=100)] | None = None

    @property
    def in_force(self) -> Lease:
        """The system's lease parameters with any overrides applied. `lease` must not be "none"."""
        values: dict[str, Any] = structs.asdict(self)
        defaults = LEASES[values.pop("lease")]
        overrides = {name: value for name, value in values.items() if value is not None}
        return structs.replace(defaults, **overrides)

    @property
    def times_ms(self) -> tuple[float, ...]:
        """The lease's renewal interval, renewal time limit, lifetime and retry interval, in ms.

        All four are 0 if there is no lease.
        """
        if self.lease == "none":
            return (0.0,) * 4
        lease = self.in_force
        return lease.renew_ms, lease.patience_ms, lease.expires_ms, lease.retry_ms


class Lease(Struct, frozen=True):
    """A system's name, and its default values for the keys of `Clients`."""

    system: str
    renew_ms: float
    deadline_ms: float | None
    """The time in ms after which the holder gives up its lease. None means `expires_ms`."""
    expires_ms: float
    retry_ms: float
    holder: str = "client"
    deadline_from: str = "renewal"
    new_leader: str = "nothing"
    request_ms: float = 0.0
    contenders: int = 0

    @property
    def patience_ms(self) -> float:
        """The longest time in ms that a renewal may take before the holder gives up."""
        deadline_ms = self.expires_ms if self.deadline_ms is None else self.deadline_ms
        elapsed_ms = self.renew_ms if self.deadline_from == "success" else 0.0
        return deadline_ms - elapsed_ms


LEASES = {
    # From client-go, tools/leaderelection. Other clients check the lease every 2 to 4.4 s.
    "kubernetes": Lease(
        "Kubernetes",
        renew_ms=2000,
        deadline_ms=10_000,
        expires_ms=15_000,
        retry_ms=3200,
        contenders=2,
    ),
    # From loop_wait and retry_timeout. The ttl does not matter, because the old primary takes its
    # lock back.
    "patroni": Lease("Patroni", renew_ms=10_000, deadline_ms=10_000, expires_ms=0, retry_ms=10_000),
    # From pkg/election/lease.go and server/server.go. etcd looks for expired leases every 500 ms.
    "pd": Lease(
        "PD",
        renew_ms=5000 / 3,
        deadline_ms=None,
        expires_ms=5000,
        retry_ms=500,
        holder="leader",
        deadline_from="success",
        new_leader="extends",
    ),
    # Epoch leases, from pkg/base/config.go. The times are the node liveness intervals and the
    # longest wait between two requests.
    "cockroachdb": Lease(
        "CockroachDB",
        renew_ms=3000,
        deadline_ms=None,
        expires_ms=6000,
        retry_ms=1000,
        holder="replica",
        deadline_from="success",
    ),
}
