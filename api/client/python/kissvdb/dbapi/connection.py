"""Connections."""

from __future__ import annotations

import sqlite3
import ssl
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from .. import errors
from ..credential import APIKey
from ..models import TTL
from ..sql import Statements
from ..sync.client import Client
from .cursor import Cursor, RowFactory
from .functions import Functions
from .limits import LIMITS
from .parse import Statement
from .runner import Runner
from .session import LEGACY_TRANSACTION_CONTROL, Session
from .values import translate


class Connection:
    """A connection to a cluster, with the methods of sqlite3.Connection."""

    Warning = sqlite3.Warning
    Error = sqlite3.Error
    InterfaceError = sqlite3.InterfaceError
    DatabaseError = sqlite3.DatabaseError
    DataError = sqlite3.DataError
    OperationalError = sqlite3.OperationalError
    IntegrityError = sqlite3.IntegrityError
    InternalError = sqlite3.InternalError
    ProgrammingError = sqlite3.ProgrammingError
    NotSupportedError = sqlite3.NotSupportedError

    _runner_class = Runner

    def __init__(
        self,
        endpoints: str | Sequence[str] | Client,
        api_key: str | Callable[[], str] = "",
        *,
        on_refused: Callable[[str], object] | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float | None = None,
        transaction_timeout: TTL | None = None,
        busy_timeout: int | None = None,
        statement_timeout: int | None = None,
        consistency: str = "linearizable",
        drafts: bool = True,
        detect_types: int = 0,
        isolation_level: str | None = "",
        autocommit: int = LEGACY_TRANSACTION_CONTROL,
        check_same_thread: bool = True,
        cached_statements: int = 0,
    ) -> None:
        """Create a connection. It does not contact a node until the first statement.

        `endpoints`, `api_key`, `tls`, `timeout` and `drafts` work as in `Client`. To share a client
        among connections, pass it as `endpoints`; `tls` is then ignored, and an `api_key` replaces
        the client's key for this connection. `transaction_timeout` is the `timeout` of
        `Client.sql_transaction`. `busy_timeout` limits the wait for the write lock, in
        milliseconds. `consistency` works as in `Client.using`; by default a query sees the commits
        of all connections. The other arguments work as in sqlite3, except that `check_same_thread`
        and `cached_statements` have no effect.

        `statement_timeout` works as in `Client.using`, but is in milliseconds. `on_refused` works
        as in `Client`.
        """
        if not isinstance(api_key, str) and not callable(api_key):
            raise TypeError("the second argument is the API key; pass the others by name")
        if timeout is not None and timeout <= 0:
            raise ValueError("timeout limits a whole statement, so it must be positive")
        if busy_timeout is not None and busy_timeout < 0:
            raise ValueError("busy_timeout is a number of milliseconds, and cannot be negative")
        client = self._client_for(endpoints, api_key, tls)
        shared = client is endpoints
        client = client.using(timeout=timeout, consistency=consistency, on_refused=on_refused)
        if statement_timeout is not None:
            client = client.using(statement_timeout=statement_timeout / 1000)
        if api_key:
            client = client.using(api_key=api_key)
        self.row_factory: RowFactory | None = None
        self._detect_types = detect_types
        options = replace(client._options, drafts=drafts and client._options.drafts)
        statements = Statements(client._core, options, infinity="numbers")
        statements.busy_timeout = None if busy_timeout is None else busy_timeout / 1000
        self._options, self._statements = options, statements
        self._runner = self._runner_class()
        self._session = Session(statements, self._runner, transaction_timeout)
        self._functions = Functions()
        self._closed = False
        self._release = None if shared else client.close
        if not shared:
            weakref.finalize(self, client._core.close_pool)
        self.isolation_level, self.autocommit = isolation_level, autocommit

    def _client_for(self, endpoints: Any, api_key: APIKey, tls: ssl.SSLContext | None) -> Any:
        """Return the given client or a new one, of the kind whose requests the runner can run."""
        return endpoints if isinstance(endpoints, Client) else Client(endpoints, api_key, tls=tls)

    def _check(self) -> None:
        if self._closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed database.")

    def _prepare(self, statement: Statement) -> Statement:
        """Return the statement to run for the program's statement, or raise a refusal."""
        self._functions.check(statement)
        return statement

    @contextmanager
    def _use(self) -> Iterator[Session]:
        """Yield the session to one caller at a time, and translate its errors."""
        with self._runner.turn():
            self._check()
            self._session.calls += 1
            try:
                yield self._session
            except errors.Error as error:
                raise translate(error) from error
            finally:
                self._session.calls -= 1

    @contextmanager
    def _use_for_one_user(self) -> Iterator[Session]:
        """Like `_use`, for a call that may take several requests. They act for the current user."""
        options = self._options.keep_user()
        with self._use() as session, self._statements.using(options):
            yield session

    @contextmanager
    def _patiently(self, seconds: float) -> Iterator[None]:
        """Let the transactions of a block idle, and its statements run for at least some time."""
        options, busy_timeout = self._options, self._statements.busy_timeout
        # Otherwise, the wait for the write lock would be as long as a statement may run.
        self._statements.busy_timeout = self._statements.lock_wait()
        self._options = replace(options, statement_timeout=max(options.statement_timeout, seconds))
        self._session.calls += 1
        try:
            yield
        finally:
            self._session.calls -= 1
            self._options, self._statements.busy_timeout = options, busy_timeout

    @property
    def isolation_level(self) -> str | None:
        """The mode of implicit transactions, or None if they are disabled."""
        return self._session.isolation_level

    @isolation_level.setter
    def isolation_level(self, level: str | None) -> None:
        if level is None:
            self.commit()
        elif level.upper() not in ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE"):
            raise ValueError(
                "isolation_level string must be '', 'DEFERRED', 'IMMEDIATE', or 'EXCLUSIVE'"
            )
        self._session.isolation_level = level and level.upper()

    @property
    def autocommit(self) -> int:
        """If False, every statement runs in a transaction. If True, none begins implicitly.

        With LEGACY_TRANSACTION_CONTROL, INSERT, UPDATE, DELETE and REPLACE begin a transaction.
        """
        return self._session.autocommit

    @autocommit.setter
    def autocommit(self, value: int) -> None:
        if value not in (True, False, LEGACY_TRANSACTION_CONTROL):
            raise ValueError("autocommit must be True, False, or LEGACY_TRANSACTION_CONTROL")
        with self._use() as session:
            if value is True:
                session.commit()
            session.autocommit = value

    @property
    def text_factory(self) -> type:
        """The type of text values, which is always str."""
        return str

    @text_factory.setter
    def text_factory(self, factory: type) -> None:
        if factory is not str:
            raise sqlite3.NotSupportedError("text_factory must be str")

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction awaits its commit or rollback."""
        return self._session.transaction is not None

    @property
    def total_changes(self) -> int:
        """The number of rows that statements have changed, not counting triggers."""
        return self._session.total_changes

    def commit(self) -> None:
        """Commit the transaction, if there is one. After an error, call `rollback`."""
        with self._use() as session:
            if session.autocommit is not True:
                session.commit()

    def rollback(self) -> None:
        """Roll back the transaction, if there is one."""
        with self._use() as session:
            if session.autocommit is not True:
                session.rollback()

    def close(self) -> None:
        """Roll back, and close the connection."""
        with self._runner.turn():
            self._closed = True
            self._session.rollback()
            if self._release:
                self._release()

    def __enter__(self) -> Connection:
        self._check()
        return self

    def __exit__(self, kind: type | None, *error: object) -> None:
        """Commit, or roll back after an exception. The connection stays open."""
        try:
            if kind is None:
                self.commit()
        finally:
            self.rollback()

    def cursor(self, factory: Callable[[Connection], Cursor] = Cursor) -> Cursor:
        self._check()
        cursor = factory(self)
        cursor.row_factory = self.row_factory or cursor.row_factory
        return cursor

    def execute(self, sql: str, parameters: Any = ()) -> Cursor:
        """Call `Cursor.execute` on a new cursor."""
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Iterable[Any]) -> Cursor:
        """Call `Cursor.executemany` on a new cursor."""
        return self.cursor().executemany(sql, parameters)

    def executescript(self, script: str) -> Cursor:
        """Call `Cursor.executescript` on a new cursor."""
        return self.cursor().executescript(script)

    def getlimit(self, category: int) -> int:
        """Return a limit of the nodes, such as that for sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER."""
        self._check()
        if category not in LIMITS:
            raise sqlite3.ProgrammingError("'category' is out of bounds")
        return LIMITS[category]

    def create_function(self, name: str, narg: int, func: object, **options: Any) -> None:
        """Register a function. The nodes cannot call it, so a statement that uses it fails."""
        self._functions.register(name, func)

    def create_aggregate(self, name: str, n_arg: int, aggregate_class: object) -> None:
        """See `create_function`."""
        self._functions.register(name, aggregate_class)

    create_window_function = create_aggregate

    def create_collation(self, name: str, callable: object) -> None:
        """See `create_function`."""
        self._functions.register(name, callable, collation=True)
