"""The subset of HTTP/1.1 that nodes and proxies use.

The standard library has no HTTP client for asyncio, so both clients use this one.
"""

from __future__ import annotations

import re
import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Protocol, TypeVar

from .transport import RECEIVE_SIZE, IOTimeout, Transport

T = TypeVar("T")

SEND_SIZE = 1 << 18
MAX_HEAD = 1 << 18
VERSION = b"HTTP/1."  # the beginning of every response
HEAD_END = re.compile(b"\n\r?\n")

Address = tuple[str, int, bool]  # host, port, encrypted


class UnexpectedEOF(ConnectionError):
    """The connection was closed before the end of the response."""


def number(text: str | bytes, base: int = 10) -> int:
    with suppress(ValueError):
        if (value := int(text, base)) >= 0:
            return value
    raise ConnectionError(f"the answer is not HTTP: {text!r}")


class Watchdog(Protocol):
    """Decides how long to wait for the peer."""

    def timeout(self) -> float:
        """Return the timeout of the next send or receive, in seconds."""

    def on_progress(self, sent: bool) -> None:
        """Record that bytes have been sent, or else received."""

    async def on_idle(self, seconds: float) -> None:
        """Handle `seconds` without progress: raise an OSError to give up, or return to wait on."""


class Response:
    """A response whose body has not been read."""

    def __init__(self, connection: Connection, status: int, headers: dict[str, str]) -> None:
        self.connection = connection
        self.status = status
        self.headers = headers  #: the headers, with names in lower case
        self.resent = False  #: whether the request was first sent on a connection that broke
        self._chunked = headers.get("transfer-encoding", "").lower() == "chunked"
        # The unread bytes of the body or of the current chunk, or None if no size is known.
        self._left: int | None = None
        if not self._chunked and "content-length" in headers:
            self._left = number(headers["content-length"])

    async def parts(self) -> AsyncGenerator[bytes]:
        """Yield the body as it arrives."""
        while part := await self._next_part():
            yield part

    async def read(self) -> bytes:
        """Return the whole body. It uses no generator, so it works while an event loop ends."""
        parts = []
        while part := await self._next_part():
            parts.append(part)
        return b"".join(parts)

    async def _next_part(self) -> bytes:
        """Return the next bytes of the body, or none at its end."""
        if self._chunked and not self._left:
            await self._start_chunk()
        if self._left is None:
            with suppress(UnexpectedEOF):  # The body ends with the connection.
                return await self.connection.take(RECEIVE_SIZE)
            return b""
        if not self._left:
            self.connection.idle = self.headers.get("connection", "").lower() != "close"
            return b""
        part = await self.connection.take(self._left)
        self._left -= len(part)
        return part

    async def _start_chunk(self) -> None:
        if self._left == 0:
            await self.connection.line()  # the end of the previous chunk
        self._left = number((await self.connection.line()).split(b";")[0], 16)
        while not self._left and await self.connection.line():
            pass  # The last chunk may have trailers.


async def whole_lines(parts: AsyncGenerator[bytes]) -> AsyncGenerator[bytes]:
    """Yield a body in parts that end with a line. An incomplete last line is dropped."""
    buffer = bytearray()
    async for part in parts:
        end = part.rfind(b"\n") + 1
        if end:
            yield bytes(buffer) + part[:end]
            buffer.clear()
        buffer += part[end:]


class Connection:
    """A persistent connection that carries one request at a time."""

    def __init__(self, transport: Transport, address: Address) -> None:
        self.transport = transport
        self.address = address
        self.idle = False  #: whether the last response was read completely
        self.received = False  #: whether any bytes of the current response have arrived
        self.watchdog: Watchdog | None = None  #: the watchdog of the current request
        self._buffer = bytearray()

    async def round_trip(self, request: bytes, watchdog: Watchdog) -> Response:
        """Send a request, and return the response once its header has arrived."""
        self.idle, self.received, self.watchdog = False, False, watchdog
        rest = memoryview(request)
        # A node that refuses a body responds and then closes the connection.
        with suppress(BrokenPipeError, ConnectionResetError, ConnectionAbortedError):
            while rest:
                send = partial(self.transport.send, rest[:SEND_SIZE])
                sent = await self._watched(send, sends=True)
                rest = rest[sent:]
        while True:
            status_line, *fields = await self._head()
            status = status_line.partition(" ")[2]
            headers: dict[str, str] = {}
            for line in fields:
                name, _, value = line.partition(":")
                headers[name.lower()] = value.strip()
            if not status.startswith("1"):  # skip informational responses
                return Response(self, number(status[:3]), headers)

    async def _head(self) -> list[str]:
        """Return the status line and the header lines of the next response."""
        while VERSION.startswith(self._buffer[: len(VERSION)]):
            if end := HEAD_END.search(self._buffer):
                lines = self._buffer[: end.start()].decode("latin-1").split("\n")
                del self._buffer[: end.end()]
                return lines
            await self._extend_buffer()
        raise ConnectionError("the answer is not HTTP")

    async def line(self) -> bytes:
        """Return the next line without its terminator."""
        while True:
            end = self._buffer.find(b"\n")
            if end >= 0:
                line = bytes(self._buffer[:end])
                del self._buffer[: end + 1]
                return line.rstrip(b"\r")
            await self._extend_buffer()

    async def _extend_buffer(self) -> None:
        if len(self._buffer) > MAX_HEAD:
            raise ConnectionError("the head of the answer is too long")
        self._buffer += await self._receive()

    async def take(self, limit: int) -> bytes:
        """Return the next bytes: at least one, and at most `limit`."""
        if not self._buffer:
            self._buffer += await self._receive()
        part = bytes(self._buffer[:limit])
        del self._buffer[:limit]
        return part

    async def _receive(self) -> bytes:
        part = await self._watched(self.transport.receive, sends=False)
        if not part:
            raise UnexpectedEOF("the connection was closed before the end of the answer")
        self.received = True
        return part

    async def _watched(self, transfer: Callable[[float], Awaitable[T]], sends: bool) -> T:
        """Retry a send or receive after each timeout, until the watchdog gives up."""
        assert self.watchdog is not None
        since = time.monotonic()
        while True:
            try:
                result = await transfer(self.watchdog.timeout())
            except IOTimeout:
                await self.watchdog.on_idle(time.monotonic() - since)
            else:
                self.watchdog.on_progress(sends)
                return result
