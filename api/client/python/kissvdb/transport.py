"""Blocking sockets and asyncio streams behind one interface.

The code above this module is written once, with async and await. Over `BlockingNet` its
coroutines never suspend, so that `run` can call them like functions.
"""

from __future__ import annotations

import asyncio
import codecs
import os
import socket
import ssl
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterator
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Generic, Protocol, TypeVar

from .process import CannotStart, start_thread
from .scope import Scopes, call_in

T = TypeVar("T")
R = TypeVar("R", covariant=True)

RECEIVE_SIZE = 1 << 16  # A larger buffer would be mapped and unmapped for each receive.

codecs.lookup("idna")  # Connecting needs this codec, and cannot load it while Python exits.


class IOTimeout(Exception):
    """A send or receive timed out. The connection remains usable."""


class Transport(Protocol):
    """A connection to a node."""

    async def send(self, data: memoryview, timeout: float) -> int:
        """Send some of the bytes, and return how many. May raise IOTimeout."""

    async def receive(self, timeout: float) -> bytes:
        """Return the next bytes, or none at the end of the stream. May raise IOTimeout."""

    def usable(self) -> bool:
        """Report whether an idle connection can be reused in this process and event loop."""

    def interrupt(self) -> None:
        """Abort a pending receive, possibly in another thread."""

    def close(self) -> None: ...


class Signal(Protocol):
    """Wakes threads or tasks. It stays set until it is cleared."""

    def set(self) -> None: ...

    def clear(self) -> None: ...

    def is_set(self) -> bool: ...

    async def wait(self, seconds: float) -> bool:
        """Wait at most `seconds` for the signal to be set, and report whether it is set."""


class Job(Protocol[R]):
    """Work in the background, for whose result several threads or tasks wait."""

    async def result(self) -> R:
        """Wait for the result. If the caller is cancelled, the job goes on."""

    def cancel(self) -> None:
        """End the job early, if that is possible."""


class Net(Protocol):
    """Connections, timers and background jobs: blocking, or on an asyncio event loop."""

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Transport: ...

    async def sleep(self, seconds: float) -> None: ...

    def signal(self) -> Signal: ...

    def mutex(self) -> AbstractAsyncContextManager[Any]:
        """Return a lock for threads or tasks."""

    def spawn(self, job: Coroutine[Any, Any, None]) -> None:
        """Run a job in the background, or raise CannotStart."""

    def start(self, work: Coroutine[Any, Any, T]) -> Job[T]:
        """Run work in the background. Unlike a spawned job, it is not cancelled by `close`."""

    def context(self) -> object:
        """Return the process or event loop in which jobs run."""

    def close(self) -> None:
        """Cancel the background jobs."""


def run(coroutine: Awaitable[T]) -> T:
    """Run a coroutine that does its I/O through a BlockingNet, and return its result."""
    try:
        coroutine.__await__().send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    raise RuntimeError("a blocking client has suspended")


def iterate(items: AsyncGenerator[T]) -> Iterator[T]:
    """Iterate over an async generator that does its I/O through a BlockingNet."""
    try:
        while True:
            try:
                item = run(items.__anext__())
            except StopAsyncIteration:
                return
            yield item
    finally:
        run(items.aclose())


class BlockingTransport:
    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock
        self._pid = os.getpid()

    async def send(self, data: memoryview, timeout: float) -> int:
        self._sock.settimeout(timeout)
        try:
            return self._sock.send(data)
        except TimeoutError:
            raise IOTimeout from None

    async def receive(self, timeout: float) -> bytes:
        self._sock.settimeout(timeout)
        try:
            return self._sock.recv(RECEIVE_SIZE)
        except TimeoutError:
            raise IOTimeout from None

    def usable(self) -> bool:
        if self._pid != os.getpid():
            return False  # The socket was inherited from the parent process.
        try:
            self._sock.settimeout(0)
            self._sock.recv(1)
        except (BlockingIOError, ssl.SSLWantReadError):
            return True
        except OSError:
            pass
        return False

    def interrupt(self) -> None:
        if self._pid == os.getpid():
            with suppress(OSError):  # The socket may already be closed.
                self._sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._sock.close()


class BlockingSignal:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    def clear(self) -> None:
        self._event.clear()

    def is_set(self) -> bool:
        return self._event.is_set()

    async def wait(self, seconds: float) -> bool:
        return self._event.wait(min(max(seconds, 0), threading.TIMEOUT_MAX))


class BlockingMutex:
    def __init__(self) -> None:
        self._lock = threading.Lock()

    async def __aenter__(self) -> None:
        self._lock.acquire()

    async def __aexit__(self, *error: object) -> None:
        self._lock.release()


def _run_in_thread(runner: Callable[[Any], object], work: Coroutine[Any, Any, Any]) -> None:
    try:
        start_thread(lambda: runner(work))
    except CannotStart:
        work.close()
        raise


class BlockingJob(Generic[T]):
    def __init__(self, work: Coroutine[Any, Any, T]) -> None:
        self._future: Future[T] = Future()
        _run_in_thread(self._run, work)

    def _run(self, work: Coroutine[Any, Any, T]) -> None:
        try:
            self._future.set_result(run(work))
        except BaseException as error:
            self._future.set_exception(error)

    async def result(self) -> T:
        return self._future.result()

    def cancel(self) -> None:
        pass  # a thread cannot be cancelled


class BlockingNet:
    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Transport:
        sock = socket.create_connection((host, port), timeout)
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return BlockingTransport(tls.wrap_socket(sock, server_hostname=host) if tls else sock)
        except BaseException:
            sock.close()
            raise

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def signal(self) -> Signal:
        return BlockingSignal()

    def mutex(self) -> AbstractAsyncContextManager[Any]:
        return BlockingMutex()

    def spawn(self, job: Coroutine[Any, Any, None]) -> None:
        _run_in_thread(run, job)

    def start(self, work: Coroutine[Any, Any, T]) -> Job[T]:
        return BlockingJob(work)

    def context(self) -> object:
        return os.getpid()

    def close(self) -> None:
        pass  # The background threads end by themselves.


async def with_timeout(timeout: float, work: Awaitable[T]) -> T:
    """Return the result of `work`, or cancel it and raise a TimeoutError that names the limit."""
    with suppress(TimeoutError):
        return await asyncio.wait_for(work, timeout)
    raise TimeoutError(f"no answer within {timeout:.3g} s")


class AsyncReader(asyncio.StreamReader):
    """Keeps the bytes that have arrived before an error, such as the refusal of a large body."""

    failure: BaseException | None = None  #: the error that has ended the stream

    def set_exception(self, exc: BaseException) -> None:
        self.failure = exc
        self.feed_eof()


class AsyncTransport:
    def __init__(self, reader: AsyncReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._loop = asyncio.get_running_loop()

    async def send(self, data: memoryview, timeout: float) -> int:
        try:
            if self._writer.is_closing() or self._writer.transport.get_write_buffer_size():
                await with_timeout(timeout, self._writer.drain())
        except TimeoutError:
            raise IOTimeout from None
        self._writer.write(data)
        return len(data)

    async def receive(self, timeout: float) -> bytes:
        try:
            part = await with_timeout(timeout, self._reader.read(RECEIVE_SIZE))
        except TimeoutError:
            raise IOTimeout from None
        if not part and self._reader.failure:
            raise self._reader.failure
        return part

    def usable(self) -> bool:
        return (
            self._loop is asyncio.get_running_loop()
            and not self._reader.at_eof()
            and not self._writer.is_closing()
        )

    def interrupt(self) -> None:
        self.close()

    def close(self) -> None:
        # The callback keeps the writer alive. In the child of a fork, the writer's finalizer would
        # remove the socket from the selector that the parent's loop shares.
        call_in(self._loop, self._abort)

    def _abort(self) -> None:
        self._writer.transport.abort()  # close() would keep sending an abandoned request.


class AsyncSignal:
    def __init__(self) -> None:
        self._set = False
        self._waiters: set[asyncio.Future[None]] = set()

    def set(self) -> None:
        self._set = True
        for waiter in self._waiters:
            waiter.cancel()

    def clear(self) -> None:
        self._set = False

    def is_set(self) -> bool:
        return self._set

    async def wait(self, seconds: float) -> bool:
        if self._set:
            return True
        waiter = asyncio.get_running_loop().create_future()
        self._waiters.add(waiter)
        try:
            await asyncio.wait([waiter], timeout=min(seconds, threading.TIMEOUT_MAX))
        finally:
            self._waiters.discard(waiter)
        return self._set


class AsyncJob(Generic[T]):
    def __init__(self, work: Coroutine[Any, Any, T]) -> None:
        self._task = asyncio.get_running_loop().create_task(work)

    async def result(self) -> T:
        return await asyncio.shield(self._task)

    def cancel(self) -> None:
        self._task.cancel()


class AsyncNet:
    def __init__(self) -> None:
        self._scopes = Scopes()

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Transport:
        async def open() -> Transport:
            loop, reader = asyncio.get_running_loop(), AsyncReader()
            protocol = asyncio.StreamReaderProtocol(reader)
            stream, _ = await loop.create_connection(
                lambda: protocol, host, port, ssl=tls, server_hostname=host if tls else None
            )
            transport = AsyncTransport(reader, asyncio.StreamWriter(stream, protocol, reader, loop))
            self._scopes.current().transports.add(transport)
            return transport

        return await with_timeout(timeout, open())

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def signal(self) -> Signal:
        return AsyncSignal()

    def mutex(self) -> AbstractAsyncContextManager[Any]:
        return asyncio.Lock()

    def spawn(self, job: Coroutine[Any, Any, None]) -> None:
        self._scopes.current().spawn(job)

    def start(self, work: Coroutine[Any, Any, T]) -> Job[T]:
        return AsyncJob(work)

    def context(self) -> object:
        return asyncio.get_running_loop()

    def close(self) -> None:
        self._scopes.cancel_jobs()
