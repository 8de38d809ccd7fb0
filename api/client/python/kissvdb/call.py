"""Retries and failover."""

from __future__ import annotations

import json
import logging
import os
import random
import ssl
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from dataclasses import replace
from typing import NoReturn, TypeVar
from uuid import UUID

from .budget import Allowance
from .core import (
    CHECK_INTERVAL,
    LONG_CHECK_INTERVAL,
    Core,
    DeadlineExceeded,
    NotConnected,
    Watchdog,
    clock_skew,
)
from .credential import MAX_REPLACEMENTS, User
from .errors import Error, UnknownOutcome, new_error
from .fileroute import RouteSearch, explain_missing_file_route
from .http import Response
from .models import TTL, seconds
from .nodes import Destination, Endpoint, is_stale
from .options import Options
from .request import Kind, Request
from .stale import Insistence, StaleNode
from .tokens import lacks_statements, may_replace
from .transfer import TransferWatchdog

T = TypeVar("T")

log = logging.getLogger("kissvdb")

# The delay between attempts starts at MIN_BACKOFF seconds and doubles up to MAX_BACKOFF.
MIN_BACKOFF, MAX_BACKOFF = 0.01, 1.0
# How long a read waits for a lagging node to catch up before it tries another node.
STALE_WAIT_MS = 1000
# The number of attempts of a write on a full disk. A retry can succeed if a node with more space
# becomes leader.
DISK_FULL_ATTEMPTS = 4
# The minimum number of attempts if the client has never reached a node. It does not apply after a
# connect timeout.
MIN_CONTACT_ATTEMPTS = 3
# How long a call may take, as a multiple of its statement timeout: one timeout to wait for the
# write lock, one to run the statement, and two to wait for slower nodes.
TIMEOUTS_PER_CALL = 4
# The duration after which a failed attempt is assumed to have been waiting for a running statement.
LONG_ATTEMPT = 1.0
FOREVER = float("inf")

NOT_A_NODE = "not_kissvdb"  # the code of a response that no node would send
PROXY_CODES = {
    401: "unauthorized",
    403: "unauthorized",
    407: "unauthorized",
    413: "payload_too_large",
    429: "overloaded",
    503: "overloaded",
    502: "timeout",
    504: "timeout",
}

# Error codes that leave open whether an earlier attempt of the same write took effect.
INCONCLUSIVE = {
    "no_leader",
    "stale_read",
    "overloaded",
    "rate_limited",
    "request_timeout",
    "insufficient_storage",
    "timeout",
    "internal",
    "idempotency_expired",
    "unauthorized",
    "forbidden",
    "drafts_missing",
    # These errors depend on a node's settings or version, so another may have accepted the write.
    "payload_too_large",
    "not_enabled",
    "unavailable",
    "idempotency_mismatch",
    "method_not_allowed",
}

# Error codes with which a node that responds explains why it cannot serve a call at the moment.
NOT_SERVING = {"no_leader", "stale_read", "overloaded", "rate_limited"}


def proxy_refused(status: int) -> bool:
    """Report whether a proxy's status code proves that it did not forward the request."""
    return 400 <= status < 500 and status not in (408, 499)


class Call:
    """A request and the state of its retries."""

    def __init__(
        self, core: Core, options: Options, request: Request, user: User | None = None
    ) -> None:
        self.core, self.options, self.request = core, options, request
        self.attempts = 0
        self.offset = 0  #: the offset of the last response
        self.deadline = time.monotonic() + options.timeout
        self.insistence = Insistence(core, request, pinned=options.only is not None)
        #: Whether a node answers the call from its own data, however old that data is.
        self.local = request.kind is Kind.READ and options.consistency != "linearizable"
        self._allowance = Allowance(core.budget, exempt=_holds_lock(options, request))
        self._search = RouteSearch(core)
        self._pausing = False  # whether the call is between two attempts
        self._statement_timeout = request.statement_timeout(options.statement_timeout)
        # `deadline` limits only the retries. An attempt in flight may run until `_last_deadline`.
        self._last_deadline = self.deadline + TIMEOUTS_PER_CALL * self._statement_timeout
        self._key = options.key or (new_key(core.skew) if request.kind is Kind.WRITE else "")
        self._user = user or options.user()
        self._credential = ""  # the API key or token that every attempt sends, until it is refused
        self._refusals = 0  # the number of consecutive responses that have refused a credential
        self._rekeyed = False
        self._replayed = False  # whether the last response was the result of an earlier attempt
        self._unknown = request.in_doubt  # whether an attempt may have taken effect
        # The endpoint of each attempt that failed before the client had reached any node.
        self._unresponsive: list[Endpoint] = []
        self._limited: Endpoint | None = None  # the endpoint that rate-limited the last attempt
        # The latest error in NOT_SERVING with its endpoint, unless that endpoint has failed since.
        self._excuse: tuple[Endpoint, Error] | None = None
        self._headers: Mapping[str, str] = {}  # the headers of the last response
        self._watchdog: Watchdog | None = None  # the watchdog of the last attempt

    async def read(self) -> bytes:
        """Return the body of the successful response."""
        await self._begin()
        await self.core.strays.wait(self.request, self.deadline)
        return await self._retry(self._read)

    async def parts(self) -> AsyncGenerator[bytes]:
        """Yield the body of the successful response as it arrives, without a deadline."""
        await self._begin()
        response = await self._retry(self._open)
        if self._watchdog:
            self._watchdog.deadline, self._watchdog.interval = FOREVER, LONG_CHECK_INTERVAL
            self._watchdog.local = False  # No other node can continue the body.
        try:
            async for part in response.parts():
                yield part
        except OSError as error:
            raise new_error("unreachable", f"the answer was cut off: {error}") from error
        finally:
            self.core.release(response.connection)

    @property
    def headers(self) -> Mapping[str, str]:
        """The headers of the successful response, with names in lower case."""
        return self._headers

    def may_take_effect(self) -> bool:
        """Report whether an interrupted write may have taken effect, or may still do so."""
        return self._unknown or not self._pausing

    def repetition(self, timeout: float) -> Call:
        """Return a call with the same idempotency key and credential, which any thread may run."""
        options = replace(self.options, timeout=timeout, key=self._key, api_key=self._credential)
        return Call(self.core, replace(options, statement_timeout=0, kept_user=None), self.request)

    async def _begin(self) -> None:
        """Get the call's first credential.

        A read outlasts network errors of the token function. A write does not wait, because the
        function might return another user's token by then. For the same reason, a write fails if an
        earlier read of the same operation has waited.
        """
        self._credential = await self._credential_of(self._user)

    async def _credential_of(self, user: User) -> str:
        """Return a user's credential. Only a read retries after a network error."""
        failures = 0
        while True:
            try:
                if user.failure and self.request.kind is not Kind.READ:
                    raise user.failure
                return user.credential()
            except OSError as error:
                failures += 1
                delay = doubling(MIN_BACKOFF, MAX_BACKOFF, failures)
                late = self.core.closed or time.monotonic() + delay >= self.deadline
                if late or self.request.kind is not Kind.READ:
                    raise new_error("unreachable", f"the token function failed: {error}") from error
            await self.core.net.sleep(delay)

    async def _retry(self, attempt: Callable[[Endpoint], Awaitable[T]]) -> T:
        while True:
            e, healthy = self.pick(self._destination())
            sent = time.monotonic()
            try:
                result = await attempt(e)
                self._allowance.note(e)
                return result
            except StaleNode:
                await self.insistence.avoid(e, self.options.api_key, self.deadline)
                continue
            except (Error, OSError) as error:
                self._allowance.note(e, error)
                self._renew_deadline(sent, error)
                if self._note_refusal(error) and self._adopt(await self._after_refusal()):
                    continue
                if await self._seek_file_route(e, error):
                    continue
                failure = await self._repair(error)
            if failure:
                await self._await_retry(e, healthy, failure)

    async def _seek_file_route(self, e: Endpoint, error: Error | OSError) -> bool:
        """Report whether to try another node because `e` lacks the routes for files."""
        if self.options.only or not self.request.transfers_file() or not isinstance(error, Error):
            return False
        if error.code == "method_not_allowed":
            return await self._search.go_on(e, self.options.api_key, self.insistence.attempts_at(e))
        return False

    async def _await_retry(self, e: Endpoint, healthy: bool, error: Error | OSError) -> None:
        """Wait for the next attempt, or raise the final error."""
        self._pausing = True
        await self.core.net.sleep(self.retry_delay(e, healthy, error))
        if not await self._allowance.wait(self.core.net, error, self.deadline):
            self._give_up(e, error)
        self._pausing = False

    def _renew_deadline(self, sent: float, error: Error | OSError) -> None:
        """Restart the retry period if an attempt may have waited for a long statement.

        Attempts that find the cluster unavailable do not count, so an outage ends the call. The
        time in which a file has moved is added to the period.
        """
        if isinstance(self._watchdog, TransferWatchdog):
            self.deadline += self._watchdog.moving_time
        now = time.monotonic()
        if not self._statement_timeout or now - sent < LONG_ATTEMPT:
            return
        unready = isinstance(error, Error) and error.code in ("no_leader", "stale_read")
        if self.attempts == 1 or not (unready or isinstance(error, NotConnected)):
            self.deadline = min(now + self.options.timeout, self._last_deadline)

    async def _repair(self, error: Error | OSError) -> Error | OSError | None:
        """Resend SQL statements if `error` says they are missing. Return any remaining error."""
        redo = self.request.sql and self.request.sql.redo
        if not redo or not isinstance(error, Error) or error.code != "drafts_missing":
            return error
        try:
            await redo()
        except Error as failure:
            return failure
        return None

    async def _read(self, e: Endpoint) -> bytes:
        response = await self._open(e)
        if isinstance(self._watchdog, TransferWatchdog) and not self.request.body:
            self._watchdog.begin()
        try:
            return await response.read()
        finally:
            self.core.release(response.connection)

    async def _open(self, e: Endpoint) -> Response:
        self._watchdog = self._new_watchdog(e)
        request, headers = self._attempt_request(), self._attempt_headers(e)
        response = await self.core.open(e, request, headers, self._watchdog)
        try:
            await self.check(e, response)
        except BaseException:
            self.core.release(response.connection)
            raise
        return response

    def _new_watchdog(self, e: Endpoint) -> Watchdog:
        interval = LONG_CHECK_INTERVAL if self.request.kind is Kind.MANAGE else CHECK_INTERVAL
        probed = None if self.options.only else e
        deadline = self._last_deadline if self._statement_timeout else self.deadline
        if not self.request.transfers_file():
            return Watchdog(self.core, probed, deadline, interval, local=self.local)
        size = len(self.request.body or b"")
        watchdog = TransferWatchdog(
            self.core, probed, deadline, interval, local=self.local, target=e, size=size
        )
        if size:
            watchdog.begin()
        return watchdog

    def _note_refusal(self, error: Error | OSError) -> bool:
        """Report whether an error refuses the call's credential, and count such errors."""
        if not isinstance(error, Error) or not self._credential:
            return False
        forbidden = error.status == 403 and error.code == "forbidden"
        refused = error.status == 401 or forbidden and self.request.has_sql_call()
        self._refusals = self._refusals + 1 if refused else 0
        return refused

    def _may_renew(self) -> bool:
        return self._refusals <= MAX_REPLACEMENTS

    async def _after_refusal(self) -> str:
        """Report the refused credential, and return a fresh credential or an empty string.

        A kept token routinely expires during a long sequence of calls. A read then waits for the
        token function, as it does for its first token.
        """
        if self.options.kept_user and self.request.kind is Kind.READ and self._may_renew():
            self._user.after_refusal(self._credential, renew=False)
            return await self._credential_of(User(self.options.api_key, None))
        return self._user.after_refusal(self._credential, self._may_renew())

    def _adopt(self, fresh: str) -> bool:
        """Replace the refused credential if `fresh` has the same user, and report the decision."""
        writes = self.request.kind is not Kind.READ and self.request.has_sql_call()
        if not may_replace(self._credential, fresh, writing_call=writes, unknown=self._unknown):
            return False
        self._credential = fresh
        self._user.adopt(fresh)
        return True

    async def check(self, e: Endpoint, response: Response) -> None:
        """Record the offset and the node of a response, and raise its error, if any."""
        self._headers, node = response.headers, response.headers.get("kiss-node", "")
        self._replayed = "idempotency-replayed" in response.headers
        # A success or redirect without a node header is attributed to a proxy only if a node has
        # responded before. Otherwise it means that the address is wrong.
        from_proxy = not node and (response.status >= 400 or self.options.session.cluster)
        if response.resent or from_proxy and not proxy_refused(response.status):
            # The request may have reached a node, either before it was resent or through the proxy.
            self._mark_unknown()
        if self.request.sql:
            self.request.sql.answer = response.headers
        if node:
            self.offset = int(response.headers.get("kiss-offset", 0))
            self.options.session.observe(response.headers.get("kiss-cluster", ""), self.offset)
        error = None
        if response.status != 200 or not node:
            self.core.skew = clock_skew(response.headers) or self.core.skew
            error = response_error(response.status, response.headers, await response.read())
            if self.request.transfers_file():
                is_visitor = self.request.kind is Kind.READ and not self._credential
                error = explain_missing_file_route(error, response.headers, is_visitor)
        refused = error is not None and error.code == "stale_read"
        if self.insistence.active and is_stale(response.headers) and (refused or self.local):
            self._headers = {}  # Its Retry-After does not apply to other nodes.
            raise StaleNode(node)
        if node:
            self._excuse = (e, error) if error and error.code in NOT_SERVING else None
        if error:
            raise error
        if self.options.only is None:
            self.core.nodes.mark_up(e, response.headers)

    def not_found(self, what: str) -> Error:
        """Build the NotFound error that the node would have sent for an uncombined read."""
        body = json.dumps({"error": "not_found", "message": f"{what} not found"})
        return response_error(404, self._headers, body.encode())

    def _attempt_request(self) -> Request:
        """Return the request with the credential, and with the consistency parameters of a read."""
        r, linearizable = self.request, self.options.consistency == "linearizable"
        query = r.query
        if r.kind is Kind.READ and (linearizable or self.options.required_offset()):
            query = {"wait_ms": str(STALE_WAIT_MS), **query}
            if linearizable:
                query["consistency"] = "linearizable"
        return r.for_attempt(query, self._credential)

    def _attempt_headers(self, e: Endpoint) -> dict[str, str]:
        headers = self.request.sql.headers(self.attempts) if self.request.sql else {}
        headers.update(self.insistence.headers(e))
        if self._statement_timeout:
            headers["Kiss-Statement-Timeout"] = str(max(round(self._statement_timeout * 1000), 1))
        if self.request.kind is Kind.WRITE:
            headers["Idempotency-Key"] = self._key
        if self.request.kind is Kind.READ and self.options.required_offset():
            headers["Kiss-Min-Offset"] = str(self.options.required_offset())
        return headers

    def _destination(self) -> Destination:
        """Return which kind of node can answer the request soonest.

        Writes and linearizable reads pass through the leader in any case.
        """
        if self.options.in_transaction:
            return Destination.HOME
        if self.request.kind is not Kind.READ or self.options.consistency == "linearizable":
            return Destination.LEADER
        return Destination.NEAR

    def pick(self, to: Destination) -> tuple[Endpoint, bool]:
        """Return the endpoint for the next attempt, and whether it is healthy.

        If the destination leaves a choice, the endpoints that were overloaded are passed over.
        """
        self.attempts += 1
        if self.options.only:
            return self.options.only, False
        if self._limited:
            e, self._limited = self._limited, None
            return e, False
        if self._search.pending:
            return self._search.pending.pop(0), False
        self.core.discover(self.options.api_key)
        self.core.measure()
        untried = self._untried()
        if untried:
            return untried[0], False
        e, healthy = self.core.nodes.pick(to, self.attempts - 1)
        for _ in self._allowance.overloaded:
            if e in self._allowance.overloaded:
                e, healthy = self.core.nodes.pick(to, self.attempts - 1)
        return e, healthy

    def retry_delay(self, e: Endpoint, healthy: bool, error: Error | OSError) -> float:
        """Return the delay before the next attempt, or raise the final error."""
        if isinstance(error, Error):
            retry = self._retry_response(e, error)
        else:
            retry = self._retry_failure(e, error)
        if retry and not self.core.closed:
            delay = self._backoff(healthy)
            if time.monotonic() + delay < self.deadline:
                return delay
        self._give_up(e, error)

    def _give_up(self, e: Endpoint, error: Error | OSError) -> NoReturn:
        """Raise the error of a call whose last attempt has failed with `error`.

        If that attempt got no response, the answer of a node that still runs says more.
        """
        if self._excuse and not isinstance(error, Error) and not _untrusted(error):
            error = self._excuse[1]
        if self._unknown and (_inconclusive(error) or self._may_have_other_text()):
            message = f"the write may have taken effect: {error}"
            raise UnknownOutcome("unknown_outcome", message) from error
        if isinstance(error, Error):
            raise error
        hint = "; set the trusted certificate authorities in `tls`" if _untrusted(error) else ""
        raise new_error("unreachable", f"{e.url}: {error}{hint}") from error

    def _may_have_other_text(self) -> bool:
        """Report whether an earlier attempt may have run an earlier text of a statement set."""
        calls_set = self.request.has_sql_call() and lacks_statements(self._credential)
        return calls_set and not self._replayed

    def _retry_failure(self, e: Endpoint, error: OSError) -> bool:
        """Report whether to retry after an attempt that got no response."""
        if not isinstance(error, NotConnected):
            self._mark_unknown()
        if isinstance(error, DeadlineExceeded):
            return False
        if self._excuse and self._excuse[0] is e:
            self._excuse = None
        self._mark_down(e, error)
        if _untrusted(error):
            return self._can_fail_over()
        timed_out = isinstance(error.__cause__, TimeoutError)
        if self._unreachable(e) and (len(self._unresponsive) >= MIN_CONTACT_ATTEMPTS or timed_out):
            return False
        return isinstance(error, NotConnected) or self.request.kind is not Kind.MANAGE

    def _unreachable(self, e: Endpoint) -> bool:
        """Record that an endpoint did not respond, and report whether none ever has.

        In that case the endpoints are more likely misconfigured than down.
        """
        if self.core.wait_for_nodes:
            return False
        self._unresponsive.append(e)
        return not self._untried() and not self.core.wait_for_nodes

    def _untried(self) -> list[Endpoint]:
        """Return the endpoints left to try before giving up, if no node was ever reached."""
        if not self._unresponsive or self.options.only or self.core.wait_for_nodes:
            return []
        others = self.core.nodes.others(self._unresponsive[0])
        return [e for e in others if e not in self._unresponsive]

    def _retry_response(self, e: Endpoint, error: Error) -> bool:
        """Report whether to retry after an error response."""
        if error.code in ("no_leader", "stale_read"):
            self._mark_down(e, error)
            return True
        if error.code == "overloaded":
            busy = self.request.sql and self.request.sql.waited_enough(error)
            return self._unknown or not (busy or self.request.tentative)
        if error.code == "rate_limited":
            self._limited = e
            return True
        if error.code == "request_timeout":
            return True
        if error.code == "insufficient_storage":
            return self.attempts < DISK_FULL_ATTEMPTS
        if error.code == "timeout":
            self._mark_unknown()
            return self.request.kind is not Kind.MANAGE
        if error.code == "internal":
            self._mark_unknown()
        if error.code == "method_not_allowed":
            return self._search.has_missed_node()
        if error.code == NOT_A_NODE:
            self._mark_down(e, error)
            return self._can_fail_over()
        return error.code == "idempotency_expired" and self._rekey()

    def _mark_unknown(self) -> None:
        self._unknown = self._unknown or self.request.kind is not Kind.READ

    def _rekey(self) -> bool:
        """Replace a generated idempotency key that the cluster refuses as expired.

        The local clock is behind in that case. The key is replaced only if nothing can have been
        written under it.
        """
        skew = clock_skew(self._headers)
        if self._unknown or self._rekeyed or self.options.key or skew is None:
            return False
        self._rekeyed, self.core.skew, self._key = True, skew, new_key(skew)
        return True

    def _mark_down(self, e: Endpoint, error: Exception) -> None:
        """Exclude a node from requests until a probe finds it healthy."""
        if self.options.only is None:
            log.info("%s failed: %s", e.url, error)
            self.core.nodes.mark_down(e)
            self.core.discover(self.options.api_key, now=True)

    def _can_fail_over(self) -> bool:
        return self.options.only is None and self.core.nodes.has_healthy()

    def _backoff(self, healthy: bool) -> float:
        """Return the delay before the next attempt.

        The first failure of a healthy node is retried at once.
        """
        headers, self._headers = self._headers, {}
        if self.attempts == 1 and healthy and not self._limited:
            return 0
        after = headers.get("retry-after", "")
        if after.isdecimal() and int(after) > 0:
            return int(after) * random.uniform(1, 1.25)
        return doubling(MIN_BACKOFF, MAX_BACKOFF, self.attempts)


def doubling(first: float, limit: float, n: int) -> float:
    """Return the nth of the delays that double from `first` up to `limit`, varied at random."""
    return min(first * 2.0 ** min(n - 1, 10), limit) * random.uniform(0.5, 1.5)


def deadline_after(timeout: TTL | None) -> float:
    """Return the monotonic time at which `timeout` ends, or FOREVER if it is None."""
    return FOREVER if timeout is None else time.monotonic() + seconds(timeout)


def _holds_lock(options: Options, request: Request) -> bool:
    """Report whether a delay of a call could block other clients or lose a lock."""
    in_transaction = options.in_transaction and request.path != "/v1/sql/begin"
    return in_transaction or request.path.endswith("/touch")


def _inconclusive(error: Exception) -> bool:
    """Report whether `error` leaves the outcome of earlier attempts open, as proxy errors do."""
    if not isinstance(error, Error):
        return True
    from_proxy = error.status != 0 and not error.node
    return from_proxy or error.code in INCONCLUSIVE


def _untrusted(error: Exception) -> bool:
    """Report whether certificate verification failed, which no retry can fix."""
    return isinstance(error.__cause__, ssl.SSLCertVerificationError)


def new_key(skew: float) -> str:
    """Return an idempotency key, a UUIDv7.

    The nodes compare its timestamp with the timestamps of evicted keys, so it must follow the
    nodes' clock, which is `skew` seconds ahead of the local clock.
    """
    return uuid7(int((time.time() + skew) * 1000))


def uuid7(ms: int, fraction: int = 0) -> str:
    """Return a UUIDv7 for the Unix time `ms`, plus `fraction` in units of 1/4096 ms."""
    value = ms << 80 | 0x7 << 76 | fraction << 64 | 0x2 << 62
    return str(UUID(int=value | int.from_bytes(os.urandom(8), "big") >> 2))


def response_error(status: int, headers: Mapping[str, str], body: bytes) -> Error:
    """Convert an unsuccessful response to an error."""
    try:
        data = json.loads(body)
        error = new_error(data["error"], data["message"], data.get("sqlite_code"))
        error.operation, error.leader = data.get("operation"), data.get("leader") or ""
    except (ValueError, KeyError, TypeError):
        code = PROXY_CODES.get(status, NOT_A_NODE)
        error = new_error(code, f"the answer with status {status} is not from a node")
    error.status, error.offset = status, int(headers.get("kiss-offset", 0))
    error.node, error.request_id = headers.get("kiss-node", ""), headers.get("x-request-id", "")
    return error
