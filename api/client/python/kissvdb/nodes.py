"""The endpoints of the cluster and their health."""

from __future__ import annotations

from contextlib import suppress
from enum import Enum, auto
from typing import Any, Dict, Iterable, List, Mapping, Optional, Set, Tuple
from urllib.parse import urlsplit

from .latency import UNANSWERED, Distance, near_limit
from .process import ForkSafe

# After this many failures, a call no longer prefers near nodes, which may all be overloaded.
NEAR_ATTEMPTS = 2


class Destination(Enum):
    """Which of the healthy nodes a request prefers."""

    NEAR = auto()  #: Rotate among the nodes with the lowest latency.
    LEADER = auto()  #: Prefer the leader, or act like NEAR if the leader is unknown.
    #: Always prefer the same node: the leader if it is near, and otherwise the first near node. SQL
    #: transactions use this, because their unreplicated statements exist on only one node.
    HOME = auto()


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
        self.distance = Distance()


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

    def pick(self, to: Destination, failures: int = 0) -> Tuple[Endpoint, bool]:
        """Return the endpoint to try after `failures` failures, and whether it is healthy.

        The endpoint suits the destination `to`, or else is the next healthy endpoint. If none is
        healthy, the result is an endpoint that is configured or has passed a probe.
        """
        with self._lock:
            healthy = [e for e in self._all if not e.down]
            near = nearest(healthy) if healthy and failures < NEAR_ATTEMPTS else []
            if to is not Destination.NEAR and self._leader:
                for e in healthy if to is Destination.LEADER else near or healthy:
                    if e.member == self._leader:
                        return e, True
            if to is Destination.HOME and near:
                return near[0], True
            self._next += 1
            choice = near or healthy or [e for e in self._all if e.configured or e.ready_at]
            return choice[self._next % len(choice)], bool(healthy)

    def start_rounds(self, now: float, lease: float) -> List[Endpoint]:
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
            e.member = member
            e.down = not e.configured and self._redundant(e)
            return True

    def mark_down(self, e: Endpoint) -> None:
        """Exclude an endpoint from requests until it responds again."""
        with self._lock:
            e.down = True
            if e.member == self._leader:
                self._leader = ""

    def unverified(self) -> List[Endpoint]:
        """Return the endpoints to probe: those that are down or have never responded."""
        with self._lock:
            unknown = [e for e in self._all if e.down or not e.member]
            return [e for e in unknown if e.configured or not self._redundant(e)]

    def others(self, excluded: Endpoint) -> List[Endpoint]:
        """Return all endpoints other than `excluded`, with healthy endpoints first."""
        with self._lock:
            return sorted((e for e in self._all if e is not excluded), key=lambda e: e.down)

    def update(self, view: Mapping[str, Any]) -> None:
        """Update the leader, the members and their URLs from a response of /v1/cluster.

        A new URL starts as down, so one that is unreachable from here never delays a request.
        """
        members: Dict[str, Set[str]] = {}
        for m in view["members"]:  # a member that is down may have no URLs
            urls = [m.get("url"), *(m.get("urls") or [])]
            members[m["id"]] = {url.rstrip("/") for url in urls if url}
        with self._lock:
            self._cluster, self._leader = view["cluster"], view["leader"] or ""
            kept = [e for e in self._all if e.configured or has_url(members.get(e.member), e.url)]
            # Never downgrade from https to http.
            schemes = ("https://",) if all(e.encrypted for e in kept) else ("https://", "http://")
            for member, addresses in members.items():
                if any(e.configured and e.member == member for e in kept):
                    continue
                known = {e.url for e in kept if e.configured or e.member == member}
                for url in addresses - known:
                    if url.startswith(schemes):
                        with suppress(ValueError):
                            kept.append(Endpoint(url, member))
            self._all = kept

    def _redundant(self, e: Endpoint) -> bool:
        """Report whether the endpoint's member is already reachable at another URL."""
        return any(o is not e and o.member == e.member and not o.down for o in self._all)


def nearest(endpoints: List[Endpoint]) -> List[Endpoint]:
    """Return the near endpoints, or the configured endpoints if nothing is measured yet."""
    limit = near_limit(e.distance for e in endpoints)
    if limit == UNANSWERED:
        return [e for e in endpoints if e.configured]
    return [e for e in endpoints if e.distance.latency <= limit]


def has_url(addresses: Optional[Set[str]], url: str) -> bool:
    """Report whether a member may still be at `url`. A member that is down may report no URLs."""
    return addresses is not None and (not addresses or url in addresses)
