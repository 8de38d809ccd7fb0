"""The connection pool, health probes and node discovery."""

from __future__ import annotations

import json
import ssl
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from weakref import WeakSet

from .budget import RetryBudget
from .credential import APIKey, try_current
from .http import Address, Connection, Response, UnexpectedEOF
from .latency import PINGS_PER_ROUND, UNANSWERED
from .nodes import Destination, Endpoint, Nodes, is_stale
from .process import CannotStart, ForkSafe
from .request import Kind, Request, as_text
from .strays import Strays
from .transport import Net, Signal

CONNECT_TIMEOUT = 5.0
IDLE_CONNECTIONS = 64  # the maximum number of idle connections to each node

CHECK_INTERVAL = 0.5  # how often the node of a pending request is probed
LONG_CHECK_INTERVAL = 5.0  # the probe interval for streams and calls that cannot be retried

DISCOVERY_INTERVAL = 30.0  # the time between rounds of discovery while all nodes are healthy
# While a node is down or there is no leader, the time between rounds doubles within these bounds.
DISCOVERY_MIN_BACKOFF, DISCOVERY_MAX_BACKOFF = 0.1, 5.0
DISCOVERY_TIMEOUT = 5.0  # This allows for the node querying its peers before it responds.
# A round of discovery that has not finished after this time is considered lost, for example because
# its event loop was closed.
DISCOVERY_LEASE = 25.0
PROBE_TIMEOUT = 3.0  # This allows for connecting to a distant node, which consults its peers.
PROBE_TTL = 0.25  # how long a successful probe is reused
PROBE_PAUSE = 0.02  # how often a call looks for the result of a shared probe

# These headers make a request the last one on its connection. A proxy that balances connections
# rather than requests can then choose another node.
DROP_CONNECTION = {"Connection": "close"}

# Errors of a request on an idle connection that the node has closed.
STALE_CONNECTION = (UnexpectedEOF, ConnectionResetError, ConnectionAbortedError, BrokenPipeError)


@dataclass
class BufferedResponse:
    """A response whose body has been read."""

    status: int
    headers: dict[str, str]
    body: bytes


class NotConnected(ConnectionError):
    """The request was certainly not sent."""


class DeadlineExceeded(ConnectionError):
    """The deadline of the call has passed."""


@dataclass
class Watchdog:
    """Aborts a request at its deadline, or when its node is unhealthy and another is healthy."""

    core: Core
    endpoint: Endpoint | None  #: the node to probe, or None to disable failover
    deadline: float
    interval: float = CHECK_INTERVAL  #: idle time after which the node is probed
    max_idle: float = float("inf")  #: idle time after which the request fails
    #: Whether the request is a local read, for which any node that responds beats a silent one.
    local: bool = False

    def capped(self, seconds: float) -> float:
        """Return `seconds`, capped at the time left until the deadline."""
        return min(seconds, max(self.deadline - time.monotonic(), 0.001))

    def timeout(self) -> float:
        return self.capped(self.interval)

    def on_progress(self, sent: bool) -> None:
        pass  # Only the deadline of a transfer depends on its progress.

    async def on_idle(self, seconds: float) -> None:
        if time.monotonic() >= self.deadline:
            raise DeadlineExceeded("there was no answer in time")
        if seconds > self.max_idle:
            raise ConnectionError("the stream was silent for too long")
        if self.endpoint and await self.core.should_fail_over(self.endpoint, self):
            raise ConnectionError("the node is unhealthy and another node is ready")
        if self.endpoint and self.local and self.core.nodes.silent_among_others(self.endpoint):
            raise ConnectionError("the node is silent and another node responds")


class Core(ForkSafe):
    """The connections and endpoints that a client shares with all clients derived from it."""

    def __init__(
        self,
        net: Net,
        urls: list[str],
        api_key: APIKey,
        tls: ssl.SSLContext | None,
        wait_for_nodes: bool = False,
    ) -> None:
        super().__init__()
        self.net = net
        self.nodes = Nodes(urls)
        self.strays = Strays(net)
        self.budget = RetryBudget()
        self.skew = 0.0  #: how far the nodes' clock is ahead of the local one
        self.closed = False
        #: Whether to keep retrying when all endpoints fail. The first response also sets it.
        self.wait_for_nodes = wait_for_nodes
        # This key is for probes and discovery. Calls use the key in their options.
        self._api_key = api_key
        self._tls = tls
        self._idle: dict[Address, list[Connection]] = {}
        self._busy: set[Connection] = set()
        self._max_idle = IDLE_CONNECTIONS
        self._discovery_at = 0.0  # when the next round is due
        self._discovery_backoff = DISCOVERY_MIN_BACKOFF
        self._hides_members = False  # whether a node has refused the membership for lack of a key

    def _reset(self) -> None:
        super()._reset()
        self._signals: WeakSet[Signal] = WeakSet()
        self._discovery_until = 0.0  # when the running round counts as lost, or 0 if none runs

    def close(self) -> None:
        self.closed = True
        self.net.close()
        for connection in list(self._busy):
            connection.transport.interrupt()
        self.close_pool()
        with self._lock:
            for signal in self._signals:
                signal.set()

    def signal(self) -> Signal:
        """Return a signal that is also set when the client is closed."""
        signal = self.net.signal()
        with self._lock:
            self._signals.add(signal)
        return signal

    # Connections

    def close_pool(self) -> None:
        """Close the idle connections, and keep none in the future.

        Finalizers call this instead of `close`, because a `__del__` method or an exit handler that
        runs after them may still make calls.
        """
        self._max_idle = 0
        self.close_idle()

    def close_idle(self) -> None:
        """Close the idle connections."""
        # Iterate over a copy, because discovery may change the pool from another thread.
        for idle in list(self._idle.values()):
            with suppress(IndexError):  # An IndexError means that the pool is empty.
                while True:
                    idle.pop().transport.close()

    async def _connect(
        self, e: Endpoint, fresh: bool, watchdog: Watchdog
    ) -> tuple[Connection, bool]:
        """Return a connection, and whether it comes from the pool."""
        address = (e.host, e.port, e.encrypted)
        idle = [] if fresh else self._idle.get(address, [])
        with suppress(IndexError):  # An IndexError means that the pool is empty.
            while True:
                connection = idle.pop()
                if connection.transport.usable():
                    return connection, True
                connection.transport.close()
        if e.encrypted and self._tls is None:
            self._tls = ssl.create_default_context()
        transport = await self.net.connect(
            e.host, e.port, self._tls if e.encrypted else None, watchdog.capped(CONNECT_TIMEOUT)
        )
        return Connection(transport, address), False

    def release(self, connection: Connection) -> None:
        """Return a connection to the pool if its response was read completely, or close it."""
        self._busy.discard(connection)
        idle = self._idle.setdefault(connection.address, [])
        if connection.idle and len(idle) < self._max_idle:
            idle.append(connection)
        else:
            connection.transport.close()

    async def open(
        self, e: Endpoint, r: Request, headers: Mapping[str, str], watchdog: Watchdog
    ) -> Response:
        """Send a request to a node, and return the response with its body unread.

        The caller must release its connection. NotConnected means that the request had no effect;
        any other OSError means only that there is no response.
        """
        request = self._encode(e, r, headers)
        sent = False
        while True:
            if self.closed:
                raise NotConnected("the client is closed")
            try:
                connection, reused = await self._connect(e, r.kind is Kind.MANAGE or sent, watchdog)
            except OSError as error:
                raise (ConnectionError if sent else NotConnected)(str(error)) from error
            self._busy.add(connection)
            try:
                response = await connection.round_trip(request, watchdog)
                response.resent = sent
                self.wait_for_nodes = True
                self.nodes.observe(e, response.headers)
                return response
            except BaseException as error:
                self.release(connection)
                if not (reused and isinstance(error, STALE_CONNECTION)) or connection.received:
                    raise
            sent = True  # The node had closed the idle connection. Retry on a new connection.

    def _encode(self, e: Endpoint, r: Request, headers: Mapping[str, str]) -> bytes:
        lines = [f"{as_text(r.method)} {e.path}{r.target()} HTTP/1.1", f"Host: {e.authority}"]
        if r.credential:
            lines.append(f"Authorization: Bearer {as_text(r.credential)}")
        if r.strict:
            lines.append("Kiss-Strict: 1")
        if r.body is not None:
            lines.append(f"Content-Type: {r.media_type}")
        if r.body is not None or r.method != "GET":
            lines.append(f"Content-Length: {len(r.body or b'')}")
        lines += [f"{name}: {as_text(value)}" for name, value in {**r.headers, **headers}.items()]
        content = "".join(lines)
        if "\r" in content or "\n" in content:
            raise ValueError("an API key or idempotency key contains a line end")
        return ("\r\n".join(lines) + "\r\n\r\n").encode() + (r.body or b"")

    async def exchange(
        self, e: Endpoint, r: Request, headers: Mapping[str, str], watchdog: Watchdog
    ) -> BufferedResponse:
        """Send a request to a node and read the whole response."""
        response = await self.open(e, r, headers, watchdog)
        try:
            return BufferedResponse(response.status, response.headers, await response.read())
        finally:
            self.release(response.connection)

    # Nodes

    async def probe(self, e: Endpoint, timeout: float = PROBE_TIMEOUT) -> bool:
        """Report whether a node is ready for requests."""
        if time.monotonic() - e.ready_at < PROBE_TTL and e.ready_at:
            return True
        # A discovered URL may lead to some other server, so its probe carries no credential.
        api_key = self._api_key if e.configured else ""
        response, took = await self._ask(e, "/readyz", timeout, api_key)
        if not response or response.status != 200 or not self.nodes.mark_up(e, response.headers):
            return False
        e.ready_at, e.distance.probe_took = time.monotonic(), took
        return True

    async def _ask(
        self, e: Endpoint, path: str, timeout: float, api_key: APIKey = ""
    ) -> tuple[BufferedResponse | None, float]:
        """Return the response to a health check, if there is one, and how long it has taken."""
        # An error of the token function says nothing about the node, so the check goes on without.
        request, start = Request("GET", path, credential=try_current(api_key)), time.monotonic()
        try:
            response = await self.exchange(e, request, {}, Watchdog(self, None, start + timeout))
        except (OSError, ValueError):
            if timeout >= PROBE_TIMEOUT:  # After a shorter wait, the node may just be slow.
                e.silent = True
            return None, UNANSWERED
        return response, time.monotonic() - start

    def measure(self) -> None:
        """Start the rounds of pings that are due, in the background."""
        if not self.closed:
            for e in self.nodes.start_rounds(time.monotonic(), PINGS_PER_ROUND * PROBE_TIMEOUT):
                with suppress(CannotStart):
                    self.net.spawn(self._ping(e))

    async def _ping(self, e: Endpoint) -> None:
        try:
            for _ in range(PINGS_PER_ROUND):
                response, took = await self._ask(e, "/v1/health", PROBE_TIMEOUT)
                from_node = response and "kiss-node" in response.headers
                e.distance.note_ping(took if from_node else UNANSWERED)
        finally:
            e.distance.end_round(time.monotonic())

    async def should_fail_over(self, e: Endpoint, watchdog: Watchdog) -> bool:
        """Report whether a node fails a probe, or is slow to answer it, while another is ready."""
        patience = min(watchdog.interval + self.nodes.travel_time(e), PROBE_TIMEOUT)
        if await self._shared_probe(e, patience, watchdog) or time.monotonic() >= watchdog.deadline:
            return False
        return await self._any_other_ready(e, watchdog)

    async def _shared_probe(self, e: Endpoint, timeout: float, watchdog: Watchdog) -> bool:
        """Like `probe`, but all calls that wait for the node share one request."""
        start = time.monotonic()
        if start - e.ready_at < PROBE_TTL and e.ready_at:
            return True

        async def probe() -> None:
            await self.probe(e, timeout)
            e.probed_until = 0.0

        if start >= e.probed_until:
            e.probed_until = start + timeout
            try:
                self.net.spawn(probe())  # The probe must not end with the call that has started it.
            except CannotStart:
                await probe()
        until = e.probed_until
        while e.probed_until == until and time.monotonic() < min(until, watchdog.deadline):
            await self.net.sleep(watchdog.capped(PROBE_PAUSE))
        return e.ready_at > max(start - PROBE_TTL, 0)

    async def _any_other_ready(self, e: Endpoint, watchdog: Watchdog) -> bool:
        self.measure()  # If no node is ready, the pings show which of them still respond.
        others = self.nodes.others(e)
        for asked, other in enumerate(others):
            # A member that does not answer must leave time for the remaining members.
            share = watchdog.capped(float("inf")) / (len(others) - asked)
            if await self.probe(other, min(share, PROBE_TIMEOUT)):
                return True
        return False

    async def find_ready(self, e: Endpoint, api_key: APIKey, deadline: float) -> None:
        """Probe the members other than the one at `e`, until one is ready or `deadline` passes."""
        watchdog = Watchdog(self, None, deadline)
        if not self.nodes.knows_members():
            timeout = watchdog.capped(DISCOVERY_TIMEOUT)
            await self._refresh_members(self._api_key or api_key, timeout)
        await self._any_other_ready(e, watchdog)

    async def ready_others(self, e: Endpoint, api_key: APIKey) -> list[Endpoint]:
        """Return the endpoints other than `e` that are ready, after discovering them if need be."""
        if not self.nodes.knows_members():
            await self._refresh_members(self._api_key or api_key)
        return [other for other in self.nodes.others(e) if await self.probe(other)]

    def discover(self, api_key: APIKey, now: bool = False) -> None:
        """Start a round of discovery in the background, if one is due or `now` is set.

        It uses the caller's `api_key` if the client was created without a key.
        """
        at = time.monotonic()
        if now:
            self._discovery_backoff, self._discovery_at = DISCOVERY_MIN_BACKOFF, at
        if at >= max(self._discovery_at, self._discovery_until) and not self.closed:
            self._discovery_until = at + DISCOVERY_LEASE
            with suppress(CannotStart):
                self.net.spawn(self._discover(self._api_key or api_key))

    async def _discover(self, api_key: APIKey) -> None:
        try:
            await self._probe_unverified()
            healthy = await self._refresh_members(api_key)
            await self._probe_unverified()  # Probe the members that were just discovered.
        finally:
            self._discovery_until = 0.0
        if healthy and not self.nodes.unverified():
            self._discovery_backoff, delay = DISCOVERY_MIN_BACKOFF, DISCOVERY_INTERVAL
        else:
            delay = self._discovery_backoff
            self._discovery_backoff = min(2 * delay, DISCOVERY_MAX_BACKOFF)
        self._discovery_at = time.monotonic() + delay

    async def _probe_unverified(self) -> None:
        for e in self.nodes.unverified():
            await self.probe(e)

    async def _refresh_members(self, api_key: APIKey, timeout: float = DISCOVERY_TIMEOUT) -> bool:
        """Fetch the membership from a healthy or stale node, and report whether all is well.

        Once a request without a credential has been refused, none is sent until there is one.
        """
        credential = try_current(api_key)
        if not credential and self._hides_members:
            return False
        e, healthy = self.nodes.pick(Destination.NEAR)
        if not healthy and not e.responds_stale():
            return False
        headers = DROP_CONNECTION if e.responds_stale() else {}
        request = Request("GET", "/v1/cluster", credential=credential)
        watchdog = Watchdog(self, None, time.monotonic() + timeout)
        try:
            response = await self.exchange(e, request, headers, watchdog)
            if not credential and response.status == 401:
                self._hides_members = True
            stale = is_stale(response.headers)
            if response.status != 200:
                # If the token may not read the membership, retrying sooner would not help.
                return response.status == 403 and not stale
            self.skew = clock_skew(response.headers) or self.skew
            view = json.loads(response.body)
            self.nodes.update(view, stale)
            reachable = all(m["reachable"] for m in view["members"])
            return bool(view["leader"]) and reachable and not stale
        except (OSError, ValueError, KeyError):
            return False


def clock_skew(headers: Mapping[str, str]) -> float | None:
    """Return how far the sender's clock is ahead, according to the Date header."""
    try:
        return parsedate_to_datetime(headers["date"]).timestamp() - time.time()
    except (KeyError, ValueError, TypeError):
        return None
