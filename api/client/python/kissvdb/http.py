"""HTTP/1.1 over a wire, as much of it as nodes and proxies speak.

The standard library has no HTTP client for asyncio, so both clients use this one.
"""

from __future__ import annotations

import time
from contextlib import suppress
from functools import partial
from typing import (
    AsyncGenerator,
    Awaitable,
    Callable,
    Dict,
    Optional,
    Protocol,
    Tuple,
    TypeVar,
    Union,
)

from .wire import Silent, Wire

T = TypeVar("T")

SEND_SIZE = 1 << 18
MAX_HEAD = 1 << 18

Address = Tuple[str, int, bool]  # host, port, encrypted


class Ended(ConnectionError):
    """The connection was closed before the end of the answer."""


def number(text: Union[str, bytes], base: int = 10) -> int:
    try:
        return int(text, base)
    except ValueError:
        raise ConnectionError(f"the answer is not HTTP: {text!r}") from None


class Watch(Protocol):
    """Decides how long to wait for the other end."""

    def patience(self) -> float:
        """Return after how many seconds of silence to look at the matter."""

    async def silent(self, seconds: float) -> None:
        """Raise an OSError to give up after this silence; else go on waiting."""


class Reply:
    """An answer, whose body is still to be read."""

    def __init__(self, connection: Connection, status: int, headers: Dict[str, str]) -> None:
        self.connection = connection
        self.status = status
        self.headers = headers  #: names in lower case

    async def parts(self) -> AsyncGenerator[bytes, None]:
        """Yield the body as it arrives."""
        connection = self.connection
        if self.headers.get("transfer-encoding", "").lower() == "chunked":
            while True:
                size = number((await connection.line()).split(b";")[0], 16)
                async for part in connection.exactly(size):
                    yield part
                while await connection.line():
                    pass  # the last chunk may have trailers
                if size == 0:
                    break
        elif "content-length" in self.headers:
            async for part in connection.exactly(number(self.headers["content-length"])):
                yield part
        else:
            async for part in connection.rest():
                yield part
            return
        connection.idle = self.headers.get("connection", "").lower() != "close"

    async def read(self) -> bytes:
        """Return the whole body."""
        return b"".join([part async for part in self.parts()])


async def split(parts: AsyncGenerator[bytes, None]) -> AsyncGenerator[bytes, None]:
    """Yield the lines of a body without their ends. An incomplete last one is dropped."""
    begun = bytearray()
    async for part in parts:
        begun += part
        if b"\n" in part:
            *lines, last = bytes(begun).split(b"\n")
            begun = bytearray(last)
            for line in lines:
                yield line.rstrip(b"\r")


class Connection:
    """A connection that takes one request after the other."""

    def __init__(self, wire: Wire, address: Address) -> None:
        self.wire = wire
        self.address = address
        self.idle = False  #: the last answer was read to its end
        self.heard = False  #: there was an answer to this request, or a part of it
        self.watch: Optional[Watch] = None  #: over the answer
        self._buffer = bytearray()

    async def ask(self, request: bytes, watch: Watch) -> Reply:
        """Send a request, and return the answer once its head is there."""
        self.idle, self.heard, self.watch = False, False, watch
        rest = memoryview(request)
        # A node that refuses a body closes the connection, after its answer.
        with suppress(BrokenPipeError, ConnectionResetError, ConnectionAbortedError):
            while rest:
                sent = await self._watched(partial(self.wire.send, rest[:SEND_SIZE]))
                rest = rest[sent:]
        while True:
            version, _, status = (await self.line()).decode("latin-1").partition(" ")
            if not version.startswith("HTTP/1."):
                raise ConnectionError("the answer is not HTTP")
            headers: Dict[str, str] = {}
            while True:
                line = (await self.line()).decode("latin-1")
                if not line:
                    break
                name, _, value = line.partition(":")
                headers[name.lower()] = value.strip()
            if not status.startswith("1"):  # which announces the answer
                return Reply(self, number(status[:3]), headers)

    async def line(self) -> bytes:
        """Return a line without its end."""
        while True:
            end = self._buffer.find(b"\n")
            if end >= 0:
                line = bytes(self._buffer[:end])
                del self._buffer[: end + 1]
                return line.rstrip(b"\r")
            if len(self._buffer) > MAX_HEAD:
                raise ConnectionError("the head of the answer is too long")
            self._buffer += await self._more()

    async def exactly(self, size: int) -> AsyncGenerator[bytes, None]:
        """Yield the next bytes, of which there are size."""
        while size > 0:
            if not self._buffer:
                self._buffer += await self._more()
            part = bytes(self._buffer[:size])
            del self._buffer[:size]
            size -= len(part)
            yield part

    async def rest(self) -> AsyncGenerator[bytes, None]:
        """Yield all bytes up to the end of the connection."""
        if self._buffer:
            yield bytes(self._buffer)
        while True:
            try:
                part = await self._more()
            except Ended:
                return
            yield part

    async def _more(self) -> bytes:
        part = await self._watched(self.wire.receive)
        if not part:
            raise Ended("the connection was closed before the end of the answer")
        self.heard = True
        return part

    async def _watched(self, transfer: Callable[[float], Awaitable[T]]) -> T:
        """Repeat a transfer while it times out, until the watch gives up."""
        assert self.watch is not None
        since = time.monotonic()
        while True:
            try:
                return await transfer(self.watch.patience())
            except Silent:
                await self.watch.silent(time.monotonic() - since)
