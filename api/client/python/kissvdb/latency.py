"""The latency of a node, which is the shortest of its recent pings.

A ping waits neither for data nor for other nodes, and taking the minimum excludes connection setup
and most queuing delay. The Go and JavaScript clients follow the same rules.
"""

from __future__ import annotations

from collections.abc import Iterable

PINGS_PER_ROUND = 3
PINGS_KEPT = 12
PING_INTERVAL = 5.0  # the time between two rounds of pings to a node
PING_WARMUP = 0.25  # replaces PING_INTERVAL until PINGS_KEPT pings are known
NEAR_MARGIN = 0.005
UNANSWERED = float("inf")  # the duration recorded for a failed ping


class Distance:
    """The latency measurements of an endpoint, in seconds."""

    def __init__(self) -> None:
        self.latency = UNANSWERED
        self.median = UNANSWERED  #: the median of the answered pings
        self.ping_at = 0.0  #: when the next round is due
        self.probe_took = 0.0  #: duration of the last successful probe
        self._pings: list[float] = []

    def note_ping(self, took: float) -> None:
        """Record the duration of a ping."""
        self._pings = [*self._pings, took][-PINGS_KEPT:]
        answered = sorted(ping for ping in self._pings if ping != UNANSWERED) or [UNANSWERED]
        self.latency, self.median = answered[0], answered[len(answered) // 2]

    def end_round(self, now: float) -> None:
        """Schedule the next round."""
        self.ping_at = now + (PING_WARMUP if len(self._pings) < PINGS_KEPT else PING_INTERVAL)

    def travel_time(self, distances: Iterable[Distance]) -> float:
        """Estimate the network delay of a readiness probe.

        The delay is three round trips to connect and send the request, plus the time that the node
        needs to consult its peers. The second part is estimated from the last probe. That probe may
        also have waited for an election, so the estimate is capped at four round trips to the most
        distant node.
        """
        farthest = max(d._known() for d in distances)
        return 3 * self._known() + min(2 * self.probe_took, 4 * farthest)

    def _known(self) -> float:
        return 0.0 if self.latency == UNANSWERED else self.latency


def near_limit(distances: Iterable[Distance]) -> float:
    """Return the highest latency that counts as near, or UNANSWERED if nothing is measured.

    The limit is based on medians, which rise when the client or all nodes are busy. So one
    unusually fast ping does not make the other nodes look distant.
    """
    return 1.5 * min(d.median for d in distances) + NEAR_MARGIN
