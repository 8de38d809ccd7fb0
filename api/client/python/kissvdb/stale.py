"""How a call avoids stale nodes.

A node that has stopped following the cluster is stale, and says so in the header Kiss-Stale of each
response. A call insists on a current node until the client has found that there is none.
"""

from __future__ import annotations

import logging
import time

from .core import DROP_CONNECTION, Core
from .credential import APIKey
from .errors import Unavailable
from .nodes import Endpoint
from .request import Kind, Request

log = logging.getLogger("kissvdb")

MAX_STALE_MS = 10_000  # This is the lowest bound, which every stale node exceeds.
# How many attempts of one call may end at a stale node before the call accepts one.
MAX_STALE_ATTEMPTS = 8
# How often a call tries the only configured endpoint to find out whether it is a proxy with a
# current node behind it.
SOLE_ENDPOINT_ATTEMPTS = 3
# The routes that concern the node which receives the request. Stale nodes serve them as usual.
ABOUT_NODE = ("/v1/cluster", "/v1/backup", "/v1/metrics", "/v1/health")


class StaleNode(Unavailable):
    """An attempt insisted on a current node, and reached a stale one."""

    def __init__(self, node: str) -> None:
        super().__init__("stale_read", "the node is stale")
        self.node = node


class Insistence:
    """Decides for the attempts of one call whether they accept a stale node."""

    def __init__(self, core: Core, request: Request, pinned: bool) -> None:
        self.active = False  #: whether the last attempt accepted only a current node
        self.attempts = 0  #: how many attempts have ended because their node was stale
        self._core = core
        self._exempt = pinned or request.kind is Kind.MANAGE or request.path.startswith(ABOUT_NODE)

    def headers(self, e: Endpoint) -> dict[str, str]:
        """Decide on the next attempt, which goes to `e`, and return its headers."""
        wanted = not self._exempt and self.attempts < MAX_STALE_ATTEMPTS
        self.active = wanted and self._core.nodes.may_have_current()
        if not self.active:
            return {}
        headers = {"Kiss-Max-Stale": str(MAX_STALE_MS)}
        if self.attempts and e.responds_stale():
            headers.update(DROP_CONNECTION)
        return headers

    async def avoid(self, e: Endpoint, api_key: APIKey, deadline: float) -> None:
        """Prepare the next attempt after one has ended at the stale endpoint `e`.

        If no current node can be found, that attempt and all later calls accept stale nodes. The
        next attempt needs no backoff, because MAX_STALE_ATTEMPTS limits their number.
        """
        nodes = self._core.nodes
        self.attempts += 1
        if nodes.has_current() or self.attempts < self.attempts_at(e):
            return
        halfway = (time.monotonic() + deadline) / 2  # This leaves time to get a stale answer.
        await self._core.find_ready(e, api_key, halfway)
        if not nodes.has_current():
            log.info("all nodes are stale or unreachable")
            nodes.mark_all_stale()
            self._core.discover(api_key, now=True)

    def attempts_at(self, e: Endpoint) -> int:
        """Return how many unsuitable responses show that no better node is behind `e`."""
        if e.proxy:
            return MAX_STALE_ATTEMPTS
        return SOLE_ENDPOINT_ATTEMPTS if e is self._core.nodes.given else 1
