"""The endpoints of the cluster and their health."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Dict, Iterable, List, Mapping, Optional, Set, Tuple
from urllib.parse import urlsplit

from .process import ForkSafe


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
            raise ValueError(f"endpoint {url!r} is no URL such as http://10.0.0.1:9917")
        self.url = url.strip().rstrip("/")
        self.encrypted = parts.scheme == "https"
        self.host, self.port = parts.hostname, port or (443 if self.encrypted else 80)
        self.authority, self.path = parts.netloc, parts.path.rstrip("/")

        self.member = member  #: member id; empty = no response yet
        self.configured = not member  #: by the user; a discovered one must prove its identity
        self.down = not self.configured  #: failed, or not yet probed
        self.ready_at = 0.0  #: time of the last successful probe; 0 = never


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

    def pick(self, leader: bool) -> Tuple[Endpoint, bool]:
        """Return the endpoint for a request, and whether it is healthy.

        This is the leader, if requested and known, or else the next healthy endpoint. If none is
        healthy, it is one that is configured or has passed a probe.
        """
        with self._lock:
            if leader and self._leader:
                for e in self._all:
                    if e.member == self._leader and not e.down:
                        return e, True
            self._next += 1
            order = [self._all[(self._next + i) % len(self._all)] for i in range(len(self._all))]
            for e in order:
                if not e.down:
                    return e, True
            return next(e for e in order if e.configured or e.ready_at), False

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
        """Return all endpoints except one, the healthy ones first."""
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


def has_url(addresses: Optional[Set[str]], url: str) -> bool:
    """Report whether a member may still be at a URL. One that is down may report no URLs."""
    return addresses is not None and (not addresses or url in addresses)
