"""When and where a stream or a live query reconnects."""

from __future__ import annotations

import logging
import time
from dataclasses import replace

from .call import FOREVER, MAX_BACKOFF, Call, doubling
from .core import Core
from .errors import Error, NotFound
from .http import Response
from .nodes import Destination, Endpoint, is_stale
from .options import Options
from .request import Request
from .stale import StaleNode

log = logging.getLogger("kissvdb")

LIVE_PATH = "/v1/sql/live"

# A stream pauses before it reconnects if all nodes are stale, or if it has no token. The pause
# doubles within these bounds.
MIN_PAUSE, MAX_PAUSE = 0.25, 2.0
# A stale node breaks off a stream within this time. If a connection lasts longer, its node is
# assumed to have caught up.
STALE_STREAM_LIFE = 10.0


class StreamCall(Call):
    """The request of a stream, and the state of its reconnects."""

    def __init__(self, core: Core, options: Options, request: Request) -> None:
        super().__init__(core, replace(options, timeout=FOREVER), request)
        self.local = True
        # If a rate limit or a missing token keeps the stream from opening, give up at this time.
        self._open_by = time.monotonic() + options.timeout
        self._connected = False  # whether any node has accepted the stream
        self._replaced = False  # whether the last attempt has ended with a replaced token
        self._picked_at = 0.0  # when the last attempt began
        self._stale = False  # whether the node was stale when it accepted the last attempt
        self._pauses = 0  # the number of consecutive pauses
        # The endpoints that are left to try during a search for a node with live queries.
        self._candidates: list[Endpoint] | None = None
        self._unsupported_since = FOREVER  # when a search first failed since the last connection
        self._timeout = options.timeout
        if request.path == LIVE_PATH:
            # Until a node has accepted a live query, it is retried only as long as any other query.
            self.deadline = self._open_by

    async def credential(self) -> str | None:
        """Return the credential for the next attempt, or pause and return None if there is none.

        An error of the token function never ends a stream that has been open. Before that, only
        network errors are retried, so that a mistake in the function shows at once.
        """
        if self._connected and not self._replaced:
            self._user = self.options.user()
        self._replaced = False
        try:
            self._credential = self._user.credential()
            return self._credential
        except Exception as error:
            temporary = isinstance(error, OSError) and time.monotonic() < self._open_by
            if not self._connected and not temporary:
                raise
            log.warning("a stream cannot connect, because the token function failed: %r", error)
        await self._pause()
        return None

    def pick(self, to: Destination) -> tuple[Endpoint, bool]:
        self._picked_at, self._stale = time.monotonic(), False
        if self._candidates:
            return self._candidates.pop(0), False
        return super().pick(to)

    async def check(self, e: Endpoint, response: Response) -> None:
        await super().check(e, response)
        self._refusals = 0
        self._connected, self._stale = True, is_stale(response.headers)
        self.deadline, self._candidates, self._unsupported_since = FOREVER, None, FOREVER

    def reopen(self) -> None:
        """Prepare the next attempt after the client itself has ended a connection."""
        if self.request.path == LIVE_PATH:
            self.attempts = 0  # Nothing has failed, so keep preferring near nodes.

    async def recover(
        self, e: Endpoint, healthy: bool, error: Error | OSError, advanced: bool
    ) -> None:
        """Wait for the next attempt after one has failed, or raise the final error.

        `advanced` says whether the failed attempt has delivered events.
        """
        if self._note_refusal(error) and await self._replace_token():
            self.reopen()
            return
        if isinstance(error, NotFound) and self.request.path == LIVE_PATH:
            await self._seek_live_queries(e)
            return
        self._candidates = None
        if isinstance(error, StaleNode):
            await self.insistence.avoid(e, self.options.api_key, FOREVER)
            return
        self.insistence.attempts = 0
        now = time.monotonic()
        limited = isinstance(error, Error) and error.code == "rate_limited"
        if limited and not self._connected and now > self._open_by:
            raise error
        lasted = now - self._picked_at
        if advanced or lasted > MAX_BACKOFF:
            self.attempts = 1  # The connection worked, so reset the backoff.
        # Events do not reset the pause, because a stale node sends some on every connection.
        if self._stale and lasted < STALE_STREAM_LIFE and isinstance(error, OSError):
            await self._pause()
            return
        self._pauses = 0
        await self.core.net.sleep(self.retry_delay(e, healthy, error))

    async def _replace_token(self) -> bool:
        """Handle the refusal of the stream's token, and report whether to connect again.

        Unlike other calls, a stream that has been open outlasts a missing token, and accepts the
        token of any user.
        """
        fresh = self._user.after_refusal(self._credential, self._may_renew())
        if not self._may_renew():
            return False
        if self._connected and not fresh:
            self._refusals -= 1  # Nothing was replaced.
            await self._pause()
            return True
        if self._connected and not self.options.kept_user:
            self._user.adopt(fresh)
            self._replaced = fresh != self._credential
        else:
            self._replaced = self._adopt(fresh)
        return self._replaced

    async def _seek_live_queries(self, e: Endpoint) -> None:
        """Prepare the next attempt after `e` has lacked the route, or raise once all nodes have.

        If a node has served the query before, it may only be restarting, so the search is repeated
        for the client's timeout.
        """
        if self._candidates is None and not self.options.only:
            others = await self.core.ready_others(e, self.options.api_key)
            self._candidates = others + [e] * (self.insistence.attempts_at(e) - 1)
        if self._candidates:
            return
        now = time.monotonic()
        self._candidates, self._unsupported_since = None, min(self._unsupported_since, now)
        if not self._connected or now >= self._unsupported_since + self._timeout:
            advice = "upgrade the nodes to version 0.7 or later"
            raise NotFound("not_found", f"no reachable node has live queries: {advice}")
        await self._pause()

    async def _pause(self) -> None:
        self._pauses += 1
        await self.core.net.sleep(doubling(MIN_PAUSE, MAX_PAUSE, self._pauses))
