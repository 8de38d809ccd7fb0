"""The dialect of `create_async_engine`.

SQLAlchemy calls a driver in a greenlet, from which `await_only` hands a coroutine to the calling
task. The blocking driver therefore runs unchanged on the asyncio client, without threads.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from types import ModuleType
from typing import Any, TypeVar
from weakref import WeakSet

from greenlet import getcurrent
from sqlalchemy import exc, pool
from sqlalchemy.util import await_only, greenlet_spawn

from . import dbapi, sqlalchemy_connection
from .aio.client import AsyncClient
from .dbapi.runner import Runner
from .scope import call_in
from .sqlalchemy import Dialect, ExecutionContext
from .transport import with_timeout

T = TypeVar("T")

# How long a canceled task waits for its rollback, which then continues in the background.
TERMINATE_WAIT = 1.0


class TaskRunner(Runner):
    """Suspends the calling task instead of blocking its thread."""

    def __init__(self) -> None:
        #: The event loop of the last call. A pooled connection can outlive its loop.
        self.loop: asyncio.AbstractEventLoop | None = None
        self._owner: object = None  # the greenlet whose turn it is

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        result: T = await_only(work)
        return result

    @contextmanager
    def turn(self) -> Iterator[None]:
        if self._owner is getcurrent():
            yield
            return
        self.run(self._acquire())
        self._owner = getcurrent()
        try:
            yield
        finally:
            self._owner = None
            self._mutex.release()

    async def _acquire(self) -> None:
        if self.loop is not asyncio.get_running_loop():
            self.loop, self._mutex = asyncio.get_running_loop(), asyncio.Lock()
        await self._mutex.acquire()


class Cursor(dbapi.Cursor):
    """Holds all rows of a result, even for `stream`, which therefore outlasts a node's failure."""

    server_side = False  #: whether the cursor serves a streamed result

    async def _async_soft_close(self) -> None:
        """Do nothing, because the rows are in memory. SQLAlchemy requires this method."""


class Connection(sqlalchemy_connection.Connection):
    """A connection whose methods must be called in one of SQLAlchemy's greenlets."""

    _runner: TaskRunner
    _runner_class = TaskRunner

    def _client_for(self, endpoints: Any, api_key: Any, tls: Any) -> Any:
        return endpoints  # The dialect passes its client.

    def cursor(self, factory: Callable[[Any], dbapi.Cursor] = Cursor) -> dbapi.Cursor:
        return super().cursor(factory)

    def terminate(self) -> None:
        """Close the connection, even for a canceled task or for the garbage collector."""
        canceled = isinstance(sys.exc_info()[1], asyncio.CancelledError)
        try:
            self._runner.run(self._close_shielded())
        except asyncio.CancelledError:
            if not canceled:  # Otherwise SQLAlchemy discards the connection and raises the first.
                raise
        except exc.MissingGreenlet:
            if self._runner.loop:
                call_in(self._runner.loop, self._close_later)

    async def _close_shielded(self) -> None:
        closing = self._statements.net.start(greenlet_spawn(self.close))
        with suppress(TimeoutError):
            await with_timeout(TERMINATE_WAIT, closing.result())

    def _close_later(self) -> None:
        self._statements.net.spawn(greenlet_spawn(self.close))


class AsyncExecutionContext(ExecutionContext):
    def create_server_side_cursor(self) -> Any:
        cursor: Any = self.create_default_cursor()
        cursor.server_side = True
        return cursor


class AsyncDialect(Dialect):
    """The dialect of kissvdb:// URLs for asyncio."""

    is_async = True
    has_terminate = True
    supports_statement_cache = True
    supports_server_side_cursors = True
    poolclass = pool.AsyncAdaptedQueuePool
    execution_ctx_cls = AsyncExecutionContext

    _client_class = AsyncClient
    _connection_class = Connection

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._open: WeakSet[Connection] = WeakSet()

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        return dbapi  # SQLAlchemy warns if a dialect inherits this method.

    def connect(self, *args: Any, **options: Any) -> Any:
        connection = super().connect(*args, **options)
        self._open.add(connection)
        return connection

    def do_close(self, connection: Any) -> None:
        """Close a connection. The last one closes the sockets, while their event loop runs."""
        self._open.discard(connection)
        connection.close()
        if not self._open:
            for client in list(self._clients.values()):
                client._core.close_idle()

    def do_terminate(self, connection: Any) -> None:
        self._open.discard(connection)
        connection.terminate()
