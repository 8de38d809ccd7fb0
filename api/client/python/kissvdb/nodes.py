"""The endpoints of the cluster and their health."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from enum import Enum, IntEnum, auto
from typing import Any
from urllib.parse import urlsplit

from .latency import UNANSWERED, Distance, near_limit
from .process import ForkSafe

# After this many failures, a call no longer prefers near nodes, which may all be overloaded.
NEAR_ATTEMPTS = 2


class Destination(Enum):
    """Which of the healthy nodes a request prefers."""

    #: Rotate among the nodes with the lowest latency. If one of them is the only configured
    #: endpoint, prefer that one, so that clients with the same endpoint read from the same node.
    NEAR = auto()
    LEADER = auto()  #: Prefer the leader, or act like NEAR if the leader is unknown.
    #: Always prefer the same node: the leader if it is near, and otherwise the first near node. SQL
    #: transactions use this, because their unreplicated statements exist on only one node.
    HOME = auto()


class Rank(IntEnum):
    """How likely an endpoint is to serve a request well. Only the lowest rank gets requests."""

    CURRENT = auto()  #: The node is healthy and not stale.
    STALE = auto()  #: The node serves local reads, but its data is old.
    UNREADY = auto()  #: The node has failed a request, but it responds.
    SILENT = auto()  #: The node has not answered its last health check.
    DEAD = auto()  #: The node has failed a request, and has not answered its last health check.
    UNVERIFIED = auto()  #: The URL may lead to some other server.


class Endpoint:
    """A URL at which a node may be reached."""

    def __init__(self, url: str, member: str = "") -> None:
        try:
            parts = urlsplit(url.strip())
            port = parts.port
        except ValueError:
            parts, port = urlsplit(""), None
        unwanted = parts.username or parts.query or parts.fragment
        if parts.scheme not in ("http", "https") or not parts.hostname or unwanted:
            raise ValueError(f"endpoint {url!r} is not a URL such as http://10.0.0.1:9917")
        self.url = url.strip().rstrip("/")
        self.encrypted = parts.scheme == "https"
        self.host, self.port = parts.hostname, port or (443 if self.encrypted else 80)
        self.authority, self.path = parts.netloc, parts.path.rstrip("/")

        self.member = member  #: the member id, or empty if it is not known yet
        #: Whether the user gave the URL. A discovered endpoint must prove its identity first.
        self.configured = not member
        self.down = not self.configured  #: whether it has failed or awaits its first probe
        self.ready_at = 0.0  #: the time of the last successful probe, or 0 if there was none
        self.probed_until = 0.0  #: when the probe that pending calls share times out, or 0
        #: Whether the user gave the URL, or the expected member has responded there.
        self.verified = self.configured
        self.stale = False  #: whether the latest response came from a stale node
        self.silent = False  #: whether a health check has gone unanswered since the latest response
        self.proxy = False  #: whether different members have responded at this URL
        self.distance = Distance()

    def rank(self) -> Rank:
        if not self.verified:
            return Rank.UNVERIFIED
        if self.silent:
            return Rank.DEAD if self.down else Rank.SILENT
        if self.down:
            return Rank.UNREADY
        return Rank.STALE if self.stale else Rank.CURRENT

    def responds_stale(self) -> bool:
        """Report whether the latest news of the endpoint is a response from a stale node."""
        return self.stale and not self.silent


class Nodes(ForkSafe):
    """All known endpoints. It is thread-safe."""

    def __init__(self, urls: Iterable[str]) -> None:
        super().__init__()
        self._all = [Endpoint(url) for url in urls]
        self._cluster = ""
        self._leader = ""
        self._next = 0
        if not self._all:
            raise ValueError("there are no endpoints")
        #: The configured endpoint, if there is only one.
        self.given = self._all[0] if len(self._all) == 1 else None
        self._all_stale = False

    def pick(self, to: Destination, failures: int = 0) -> tuple[Endpoint, bool]:
        """Return the endpoint to try after `failures` failures, and whether it is healthy.

        Among the endpoints with the best rank, the result is one that suits the destination `to`,
        or else the next in turn.
        """
        with self._lock:
            if len(self._all) == 1:
                return self._all[0], not self._all[0].down
            best = self._best_rank()
            eligible = [e for e in self._all if e.rank() is best]
            healthy = not eligible[0].down
            near = nearest(eligible) if healthy and failures < NEAR_ATTEMPTS else []
            if to is not Destination.NEAR and self._leader and healthy:
                for e in eligible if to is Destination.LEADER else near or eligible:
                    if e.member == self._leader:
                        return e, True
            if near and (to is Destination.HOME or near[0] is self.given and not failures):
                return near[0], True
            self._next += 1
            choice = near or eligible
            return choice[self._next % len(choice)], healthy

    def _best_rank(self) -> Rank:
        return min(e.rank() for e in self._all)

    def has_healthy(self) -> bool:
        """Report whether any endpoint is healthy."""
        with self._lock:
            return any(not e.down for e in self._all)

    def has_other_than(self, endpoints: set[Endpoint]) -> bool:
        """Report whether there is a verified endpoint apart from the given ones."""
        with self._lock:
            return any(e.verified and e not in endpoints for e in self._all)

    def has_current(self) -> bool:
        """Report whether a healthy node is known that is not stale."""
        with self._lock:
            return self._best_rank() is Rank.CURRENT

    def may_have_current(self) -> bool:
        """Return False from a call of `mark_all_stale` until a current node is known again."""
        with self._lock:
            self._all_stale = self._all_stale and not self.has_current()
            return not self._all_stale

    def mark_all_stale(self) -> None:
        """Record that a search for a current node has failed."""
        with self._lock:
            self._all_stale = True

    def silent_among_others(self, e: Endpoint) -> bool:
        """Report whether an endpoint is silent while another responds."""
        with self._lock:
            return e.silent and self._best_rank() < Rank.SILENT

    def knows_members(self) -> bool:
        """Report whether a member has reported the membership."""
        return bool(self._cluster)

    def start_rounds(self, now: float, lease: float) -> list[Endpoint]:
        """Return the healthy endpoints that the caller must ping within `lease` seconds.

        If there is only one endpoint, its latency does not matter and is not measured.
        """
        with self._lock:
            if len(self._all) == 1:
                return []
            due = [e for e in self._all if not e.down and e.distance.ping_at <= now]
            for e in due:
                e.distance.ping_at = now + lease
            return due

    def travel_time(self, e: Endpoint) -> float:
        """Estimate the network delay of a readiness probe."""
        with self._lock:
            return e.distance.travel_time(other.distance for other in self._all)

    def observe(self, e: Endpoint, headers: Mapping[str, str]) -> None:
        """Record what the headers of any response say about an endpoint."""
        member = headers.get("kiss-node", "")
        if not member:
            return
        with self._lock:
            if member != e.member and not e.configured:
                e.silent = True  # Some other server has responded instead of the member.
                return
            e.proxy = e.proxy or e.member not in ("", member)
            e.member, e.stale, e.silent = member, is_stale(headers), False

    def mark_up(self, e: Endpoint, headers: Mapping[str, str]) -> bool:
        """Record that an endpoint responded, and as which member.

        Return False if it is a discovered URL that leads to some other server in the client's
        network.
        """
        member, cluster = headers.get("kiss-node", ""), headers.get("kiss-cluster", "")
        with self._lock:
            if not e.configured and (member != e.member or self._cluster not in ("", cluster)):
                e.down = True
                return False
            e.member, e.verified = member, True
            e.down = not e.configured and self._redundant(e)
            return True

    def mark_down(self, e: Endpoint) -> None:
        """Exclude an endpoint from requests until it responds again."""
        with self._lock:
            e.down = True
            if e.member == self._leader:
                self._leader = ""

    def unverified(self) -> list[Endpoint]:
        """Return the endpoints to probe: those that are down or have never responded."""
        with self._lock:
            unknown = [e for e in self._all if e.down or not e.member]
            return [e for e in unknown if e.configured or not self._redundant(e)]

    def others(self, excluded: Endpoint) -> list[Endpoint]:
        """Return all endpoints other than `excluded`, with the most promising first."""
        with self._lock:
            return sorted((e for e in self._all if e is not excluded), key=Endpoint.rank)

    def update(self, view: Mapping[str, Any], stale: bool) -> None:
        """Update the leader, the members and their URLs from a response of /v1/cluster.

        A new URL starts as down, so one that is unreachable from here never delays a request.
        The view of a node that is stale or has not joined a cluster can only add URLs, because it
        may be incomplete.
        """
        members: dict[str, set[str]] = {}
        for m in view["members"]:  # a member that is down may have no URLs
            urls = [m.get("url"), *(m.get("urls") or [])]
            members[m["id"]] = {url.rstrip("/") for url in urls if url}
        with self._lock:
            kept = list(self._all)
            if stale or not view["cluster"]:
                self._cluster = self._cluster or view["cluster"]
            else:
                self._cluster, self._leader = view["cluster"], view["leader"] or ""
                kept = [e for e in kept if e.configured or has_url(members.get(e.member), e.url)]
            # Never downgrade from https to http.
            schemes = ("https://",) if all(e.encrypted for e in kept) else ("https://", "http://")
            for member, addresses in members.items():
                if any(e.configured and e.member == member and not e.proxy for e in kept):
                    continue
                known = {e.url for e in kept if e.configured or e.member == member}
                for url in addresses - known:
                    if url.startswith(schemes):
                        with suppress(ValueError):
                            kept.append(Endpoint(url, member))
            self._all = kept

    def _redundant(self, e: Endpoint) -> bool:
        """Report whether the member is reachable at another URL that is not a proxy."""
        others = (o for o in self._all if o is not e and not o.proxy)
        return any(o.member == e.member and not o.down for o in others)


def is_stale(headers: Mapping[str, str]) -> bool:
    """Report whether a response comes from a stale node."""
    return "kiss-stale" in headers


def nearest(endpoints: list[Endpoint]) -> list[Endpoint]:
    """Return the near endpoints, or the configured endpoints if nothing is measured yet."""
    limit = near_limit(e.distance for e in endpoints)
    if limit == UNANSWERED:
        return [e for e in endpoints if e.configured]
    return [e for e in endpoints if e.distance.latency <= limit]


def has_url(addresses: set[str] | None, url: str) -> bool:
    """Report whether a member may still be at `url`. A member that is down may report no URLs."""
    return addresses is not None and (not addresses or url in addresses)
