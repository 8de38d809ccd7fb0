"""The connections of a client, and its survey of the nodes."""

from __future__ import annotations

import json
import ssl
import time
from contextlib import suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import Callable, Dict, List, Mapping, Optional, Set, Tuple, Union
from urllib.parse import urlencode

from .http import Address, Connection, Ended, Reply
from .nodes import Endpoint, Nodes
from .request import Kind, Request
from .wire import Net

CONNECT_TIMEOUT = 5.0
IDLE_CONNECTIONS = 64  # per node

PATIENCE = 0.5  # after which a slow call checks whether its node still works
MORE_PATIENCE = 5.0  # the same for a call that cannot simply be repeated, and for streams

SURVEY_EVERY = 30.0  # if all nodes work
SURVEY_SOON, SURVEY_LATE = 0.1, 5.0  # if one has failed or there is no leader; doubled each time
SURVEY_TIMEOUT = 5.0  # the node asks the others before it answers
SURVEY_MOST = 15.0  # after which one that has not ended is lost, such as by a fork
READY_TIMEOUT = 1.5  # a node needs a second to notice that it is isolated
READY_FOR = 0.25  # how long the result counts


# How a request ends if the node has closed the connection meanwhile.
LOST = (Ended, ConnectionResetError, ConnectionAbortedError, BrokenPipeError)


@dataclass
class Answer:
    """A complete answer of a node."""

    status: int
    headers: Dict[str, str]
    body: bytes


class NotConnected(ConnectionError):
    """The request was certainly not sent."""


class Deadline(ConnectionError):
    """The time of the call is over."""


@dataclass
class Watch:
    """Ends a request at the deadline, or once only other nodes work."""

    core: Core
    endpoint: Optional[Endpoint]  #: None = there is no other node to ask
    deadline: float
    every: float = PATIENCE  #: how long a silence may be before the node is checked
    most: float = float("inf")  #: how long a silence may be

    def within(self, seconds: float) -> float:
        """Return a timeout that ends at the deadline at the latest."""
        return min(seconds, max(self.deadline - time.monotonic(), 0.001))

    def patience(self) -> float:
        return self.within(self.every)

    async def silent(self, seconds: float) -> None:
        if time.monotonic() >= self.deadline:
            raise Deadline("there was no answer in time")
        if seconds > self.most:
            raise ConnectionError("the stream was silent for too long")
        if self.endpoint and await self.core.better_than(self.endpoint, self):
            raise ConnectionError("the node no longer works, another does")


class Core:
    """What the clients of one cluster share: connections, and what is known about the nodes."""

    def __init__(
        self,
        net: Net,
        urls: List[str],
        api_key: Union[str, Callable[[], str]],
        tls: Optional[ssl.SSLContext],
        patient: bool = False,
    ) -> None:
        self.net = net
        self.nodes = Nodes(urls)
        self.skew = 0.0  #: how far the clock of the nodes is ahead
        self.closed = False
        self.patient = patient  #: calls wait for nodes; set once an endpoint has answered
        self.api_key = api_key
        self._tls = tls
        self._idle: Dict[Address, List[Connection]] = {}
        self._busy: Set[Connection] = set()
        self._survey_at = 0.0  # when the next one is due
        self._survey_until = 0.0  # one runs until then at most; 0 = none does
        self._survey_pause = SURVEY_SOON

    def close(self) -> None:
        self.closed = True
        self.net.close()
        for connection in list(self._busy):
            connection.wire.interrupt()
        for idle in list(self._idle.values()):  # a survey may go on in its thread
            while idle:
                idle.pop().wire.close()

    def credential(self) -> str:
        """Return the API key or token for the next request."""
        return self.api_key() if callable(self.api_key) else self.api_key

    # Connections

    async def _connect(self, e: Endpoint, fresh: bool, watch: Watch) -> Tuple[Connection, bool]:
        """Return a connection, and whether it was used before."""
        address = (e.host, e.port, e.encrypted)
        idle = [] if fresh else self._idle.get(address, [])
        with suppress(IndexError):  # there is none left
            while True:
                connection = idle.pop()
                if connection.wire.usable():
                    return connection, True
                connection.wire.close()
        if e.encrypted and self._tls is None:
            self._tls = ssl.create_default_context()
        wire = await self.net.connect(
            e.host, e.port, self._tls if e.encrypted else None, watch.within(CONNECT_TIMEOUT)
        )
        return Connection(wire, address), False

    def release(self, connection: Connection) -> None:
        """Keep a connection for the next request, if its answer was read to the end."""
        self._busy.discard(connection)
        idle = self._idle.setdefault(connection.address, [])
        if connection.idle and not self.closed and len(idle) < IDLE_CONNECTIONS:
            idle.append(connection)
        else:
            connection.wire.close()

    async def open(
        self, e: Endpoint, r: Request, headers: Mapping[str, str], watch: Watch
    ) -> Reply:
        """Send a request to a node, and return the answer to be read.

        Its connection must be released. An OSError means that there is no answer, not that the
        request had no effect; NotConnected does.
        """
        request = self._encode(e, r, headers)
        sent = False
        while True:
            if self.closed:
                raise NotConnected("the client is closed")
            try:
                connection, used = await self._connect(e, r.kind is Kind.MANAGE or sent, watch)
            except OSError as error:
                raise (ConnectionError if sent else NotConnected)(str(error)) from error
            self._busy.add(connection)
            try:
                reply = await connection.ask(request, watch)
                self.patient = True
                return reply
            except BaseException as error:
                self.release(connection)
                if not (used and isinstance(error, LOST)) or connection.heard:
                    raise
            sent = True  # and lost: the node closes idle connections

    def _encode(self, e: Endpoint, r: Request, headers: Mapping[str, str]) -> bytes:
        target = e.path + r.path + ("?" + urlencode(r.query) if r.query else "")
        lines = [f"{r.method} {target} HTTP/1.1", f"Host: {e.authority}"]
        # A learned URL may be that of another server: it must prove itself without the key.
        credential = self.credential() if r.credential is None else r.credential
        if credential and (e.configured or r.path != "/readyz"):
            lines.append(f"Authorization: Bearer {credential}")
        if r.strict:
            lines.append("Kiss-Strict: 1")
        if r.body is not None:
            lines.append("Content-Type: application/json")
        if r.method != "GET":
            lines.append(f"Content-Length: {len(r.body or b'')}")
        lines += [f"{name}: {value}" for name, value in {**r.headers, **headers}.items()]
        if any("\r" in line or "\n" in line for line in lines):
            raise ValueError("an API key or idempotency key contains a line end")
        return ("\r\n".join(lines) + "\r\n\r\n").encode() + (r.body or b"")

    async def exchange(
        self, e: Endpoint, r: Request, headers: Mapping[str, str], watch: Watch
    ) -> Answer:
        """Send a request to a node and read the whole answer."""
        reply = await self.open(e, r, headers, watch)
        try:
            return Answer(reply.status, reply.headers, await reply.read())
        finally:
            self.release(reply.connection)

    # Nodes

    async def ready(self, e: Endpoint, timeout: float = READY_TIMEOUT) -> bool:
        """Ask a node whether it should receive requests."""
        if time.monotonic() - e.ready_at < READY_FOR and e.ready_at:
            return True
        watch = Watch(self, None, time.monotonic() + timeout)
        try:
            answer = await self.exchange(e, Request("GET", "/readyz"), {}, watch)
        except (OSError, ValueError):
            return False
        if answer.status != 200 or not self.nodes.answered(e, answer.headers):
            return False
        e.ready_at = time.monotonic()
        return True

    async def better_than(self, e: Endpoint, watch: Watch) -> bool:
        """Report whether a node does not work, or not in time, and another does."""
        if await self.ready(e, min(watch.patience(), READY_TIMEOUT)):
            return False
        for other in self.nodes.others(e):
            if await self.ready(other, watch.within(READY_TIMEOUT)):
                return True
        return False

    def survey(self, now: bool = False) -> None:
        """Find out in the background which nodes work and who leads, if it is time for that."""
        at = time.monotonic()
        if now:
            self._survey_pause, self._survey_at = SURVEY_SOON, at
        if at >= max(self._survey_at, self._survey_until) and not self.closed:
            self._survey_until = at + SURVEY_MOST
            self.net.spawn(self._survey())

    async def _survey(self) -> None:
        try:
            await self._verify()
            whole = await self._learn()
            await self._verify()  # whom it has just learned about
        finally:
            self._survey_until = 0.0
        if whole and not self.nodes.unverified():
            self._survey_pause, pause = SURVEY_SOON, SURVEY_EVERY
        else:
            pause = self._survey_pause
            self._survey_pause = min(2 * pause, SURVEY_LATE)
        self._survey_at = time.monotonic() + pause

    async def _verify(self) -> None:
        for e in self.nodes.unverified():
            await self.ready(e)

    async def _learn(self) -> bool:
        """Ask a working node about the cluster, and report whether all of it works."""
        e, works = self.nodes.pick(False)
        if not works:
            return False
        watch = Watch(self, None, time.monotonic() + SURVEY_TIMEOUT)
        try:
            answer = await self.exchange(e, Request("GET", "/v1/cluster"), {}, watch)
            if answer.status != 200:
                return answer.status == 403  # for a token that may not learn about the cluster
            self.skew = clock(answer.headers) or self.skew
            view = json.loads(answer.body)
            self.nodes.learn(view)
            return bool(view["leader"]) and all(m["reachable"] for m in view["members"])
        except (OSError, ValueError, KeyError):
            return False


def clock(headers: Mapping[str, str]) -> Optional[float]:
    """Return how far the clock of the sender is ahead."""
    try:
        return parsedate_to_datetime(headers["date"]).timestamp() - time.time()
    except (KeyError, ValueError, TypeError):
        return None
