"""Requests that go on over the loss of nodes."""

from __future__ import annotations

import json
import logging
import os
import random
import socket
import ssl
import threading
import time
from dataclasses import dataclass, replace
from typing import (
    AsyncGenerator,
    Awaitable,
    Callable,
    Dict,
    List,
    Mapping,
    Optional,
    Tuple,
    TypeVar,
    Union,
)

from .core import MORE_PATIENCE, PATIENCE, Core, Deadline, NotConnected, Watch, clock
from .errors import Error, UnknownOutcome, new_error
from .http import Reply
from .nodes import Endpoint
from .request import Kind, Request

T = TypeVar("T")

log = logging.getLogger("kissvdb")

FIRST_PAUSE, MAX_PAUSE = 0.01, 1.0  # between attempts; doubled each time
STALE_WAIT_MS = 1000  # how long a node may take to catch up before another one is asked
FULL_ATTEMPTS = 4  # if a disk is full: the leader may hand over to a node with more space
CONTACT_ATTEMPTS = 3  # at least, if no node was ever reached, unless connecting times out
FOREVER = float("inf")

NOT_A_NODE = "not_kissvdb"  # the code of an answer that no node would send
PROXY_CODES = {
    401: "unauthorized",
    403: "unauthorized",
    407: "unauthorized",
    429: "overloaded",
    503: "overloaded",
    502: "timeout",
    504: "timeout",
}

# These say nothing about an earlier attempt of the same write.
UNDECIDED = {
    "no_leader",
    "stale_read",
    "overloaded",
    "request_timeout",
    "insufficient_storage",
    "timeout",
    "internal",
    "idempotency_expired",
    "unauthorized",
    "forbidden",
    NOT_A_NODE,
}


class Session:
    """Tracks the highest offset that its user has seen, so that later answers are not older."""

    def __init__(self, offset: int = 0) -> None:
        self.offset = offset
        self._cluster = ""
        self._lock = threading.Lock()

    def saw(self, cluster: str, offset: int) -> None:
        """Update the offset. For another cluster, such as a restored one, it starts again."""
        with self._lock:
            if cluster and cluster != self._cluster:
                if self._cluster:
                    self.offset = 0
                self._cluster = cluster
            self.offset = max(self.offset, offset)


@dataclass(frozen=True)
class Options:
    """How the calls of a client are made. See `Client.using`."""

    session: Session
    timeout: float
    consistency: str = "session"
    min_offset: int = 0
    page_size: int = 100
    key: str = ""
    only: Optional[Endpoint] = None

    def least(self) -> int:
        """Return the offset that a read must reflect."""
        seen = 0 if self.consistency == "local" else self.session.offset
        return max(self.min_offset, seen)


class Call:
    """A request with all its attempts."""

    def __init__(self, core: Core, options: Options, request: Request) -> None:
        self.core, self.options, self.request = core, options, request
        self.attempts = 0
        self.deadline = time.monotonic() + options.timeout
        self._key = options.key or new_key(core.skew)
        self._rekeyed = False
        self._unknown = False  # an attempt may have taken effect
        self._silent: List[Endpoint] = []  # of the attempts that failed before any node was reached
        self._headers: Mapping[str, str] = {}  # of the last answer
        self._watch: Optional[Watch] = None  # over the last attempt

    async def read(self) -> bytes:
        """Return the body of the final answer."""
        return await self._retry(self._read)

    async def parts(self) -> AsyncGenerator[bytes, None]:
        """Yield the body of the final answer as it arrives, however long that takes."""
        reply = await self._retry(self._open)
        if self._watch:
            self._watch.deadline, self._watch.every = FOREVER, MORE_PATIENCE
        try:
            async for part in reply.parts():
                yield part
        except OSError as error:
            raise new_error("unreachable", f"the answer was cut off: {error}") from error
        finally:
            self.core.release(reply.connection)

    async def _retry(self, attempt: Callable[[Endpoint], Awaitable[T]]) -> T:
        leader = self.request.kind is not Kind.READ or self.options.consistency == "linearizable"
        while True:
            e, works = self.pick(leader)
            try:
                return await attempt(e)
            except (Error, OSError) as error:
                pause = self.next(e, works, error)
            await self.core.net.sleep(pause)

    async def _read(self, e: Endpoint) -> bytes:
        reply = await self._open(e)
        try:
            return await reply.read()
        finally:
            self.core.release(reply.connection)

    async def _open(self, e: Endpoint) -> Reply:
        every = MORE_PATIENCE if self.request.kind is Kind.MANAGE else PATIENCE
        self._watch = Watch(self.core, None if self.options.only else e, self.deadline, every)
        reply = await self.core.open(e, self._level(), self._own_headers(), self._watch)
        try:
            await self.check(e, reply)
        except BaseException:
            self.core.release(reply.connection)
            raise
        return reply

    async def check(self, e: Endpoint, reply: Reply) -> None:
        """Note what an answer says, and raise it if it is an error."""
        self._headers, node = reply.headers, reply.headers.get("kiss-node", "")
        if node:
            offset = int(reply.headers.get("kiss-offset", 0))
            self.options.session.saw(reply.headers.get("kiss-cluster", ""), offset)
        if reply.status != 200 or not node:
            self.core.skew = clock(reply.headers) or self.core.skew
            raise refusal(reply.status, reply.headers, await reply.read())
        if self.options.only is None:
            self.core.nodes.answered(e, reply.headers)

    def _level(self) -> Request:
        """Return the request with how fresh its answer must be."""
        r, linearizable = self.request, self.options.consistency == "linearizable"
        if r.kind is not Kind.READ or not linearizable and not self.options.least():
            return r
        query = {"wait_ms": str(STALE_WAIT_MS), **r.query}
        if linearizable:
            query["consistency"] = "linearizable"
        return replace(r, query=query)

    def _own_headers(self) -> Dict[str, str]:
        if self.request.kind is Kind.WRITE:
            return {"Idempotency-Key": self._key}
        if self.request.kind is Kind.READ and self.options.least():
            return {"Kiss-Min-Offset": str(self.options.least())}
        return {}

    def pick(self, leader: bool) -> Tuple[Endpoint, bool]:
        """Return the node for the next attempt, and whether it is known to work."""
        self.attempts += 1
        if self.options.only:
            return self.options.only, False
        self.core.survey()
        untried = self._untried()
        return (untried[0], False) if untried else self.core.nodes.pick(leader)

    def next(self, e: Endpoint, works: bool, error: Union[Error, OSError]) -> float:
        """Return the pause before the next attempt, or raise the final error."""
        if isinstance(error, Error):
            again = self._after_refusal(e, error)
        else:
            again = self._after_failure(e, error)
        if again and not self.core.closed:
            pause = self._pause(works)
            if time.monotonic() + pause < self.deadline:
                return pause
        if self._unknown and (not isinstance(error, Error) or error.code in UNDECIDED):
            message = f"the write may have taken effect: {error}"
            raise UnknownOutcome("unknown_outcome", message) from error
        if isinstance(error, Error):
            raise error
        hint = "; `tls` says whom to trust" if _untrusted(error) else ""
        raise new_error("unreachable", f"{e.url}: {error}{hint}") from error

    def _after_failure(self, e: Endpoint, error: OSError) -> bool:
        """Report whether to go on after an attempt without an answer."""
        if not isinstance(error, NotConnected):
            self._may_have_written()
        if isinstance(error, Deadline):
            return False
        self._avoid(e, error)
        if _untrusted(error):
            return self._another_works()
        timed_out = isinstance(error.__cause__, (TimeoutError, socket.timeout))
        if self._unreachable(e) and (len(self._silent) >= CONTACT_ATTEMPTS or timed_out):
            return False
        return isinstance(error, NotConnected) or self.request.kind is not Kind.MANAGE

    def _unreachable(self, e: Endpoint) -> bool:
        """Note that an endpoint has not answered, and report whether none ever has.

        They are then more likely wrong than down.
        """
        if self.core.patient:
            return False
        self._silent.append(e)
        return not self._untried() and not self.core.patient

    def _untried(self) -> List[Endpoint]:
        """Return the endpoints that must still fail before the call gives up on reaching any."""
        if not self._silent or self.options.only or self.core.patient:
            return []
        return [e for e in self.core.nodes.others(self._silent[0]) if e not in self._silent]

    def _after_refusal(self, e: Endpoint, error: Error) -> bool:
        """Report whether to go on after an answer that is an error."""
        if error.code in ("no_leader", "stale_read"):
            self._avoid(e, error)
            return True
        if error.code == "overloaded":
            return self._unknown or not self.request.tentative
        if error.code == "request_timeout":
            return True
        if error.code == "insufficient_storage":
            return self.attempts < FULL_ATTEMPTS
        if error.code == "timeout":
            self._may_have_written()
            return self.request.kind is not Kind.MANAGE
        if error.code == "internal":
            self._may_have_written()
        if error.code == NOT_A_NODE:
            self._avoid(e, error)
            return self._another_works()
        return error.code == "idempotency_expired" and self._rekey()

    def _may_have_written(self) -> None:
        self._unknown = self._unknown or self.request.kind is not Kind.READ

    def _rekey(self) -> bool:
        """Replace a key of our own that the cluster considers too old.

        The clock of this machine is behind then. Nothing may have been written with the old key.
        """
        skew = clock(self._headers)
        if self._unknown or self._rekeyed or self.options.key or skew is None:
            return False
        self._rekeyed, self.core.skew, self._key = True, skew, new_key(skew)
        return True

    def _avoid(self, e: Endpoint, error: Exception) -> None:
        """Avoid a node until it is known to work."""
        if self.options.only is None:
            log.info("%s failed: %s", e.url, error)
            self.core.nodes.failed(e)
            self.core.survey(now=True)

    def _another_works(self) -> bool:
        return self.options.only is None and self.core.nodes.pick(False)[1]

    def _pause(self, worked: bool) -> float:
        """Return the pause before the next attempt.

        After the first failure, another node is tried at once.
        """
        headers, self._headers = self._headers, {}
        if self.attempts == 1 and worked:
            return 0
        after = headers.get("retry-after", "")
        if after.isdecimal() and int(after) > 0:
            return int(after) * random.uniform(1, 1.25)
        pause = min(FIRST_PAUSE * 2.0 ** min(self.attempts - 1, 10), MAX_PAUSE)
        return pause * random.uniform(0.5, 1.5)


def _untrusted(error: Exception) -> bool:
    """Report whether a certificate will never be accepted."""
    return isinstance(error.__cause__, ssl.SSLCertVerificationError)


def new_key(skew: float) -> str:
    """Return a UUIDv7 for a write.

    The nodes compare the time in it with that of forgotten keys, so it must be theirs: skew is
    how far their clock is ahead.
    """
    value = int((time.time() + skew) * 1000) << 80 | int.from_bytes(os.urandom(10), "big")
    value = value & ~(0xF << 76 | 0x3 << 62) | 0x7 << 76 | 0x2 << 62
    text = f"{value:032x}"
    return "-".join((text[:8], text[8:12], text[12:16], text[16:20], text[20:]))


def refusal(status: int, headers: Mapping[str, str], body: bytes) -> Error:
    """Return the error for an answer that is not a success."""
    try:
        data = json.loads(body)
        error = new_error(data["error"], data["message"])
        error.operation, error.leader = data.get("operation"), data.get("leader") or ""
    except (ValueError, KeyError, TypeError):
        code = PROXY_CODES.get(status, NOT_A_NODE)
        error = new_error(code, f"the answer with status {status} is not from a node")
    error.status, error.offset = status, int(headers.get("kiss-offset", 0))
    error.node, error.request_id = headers.get("kiss-node", ""), headers.get("x-request-id", "")
    return error
