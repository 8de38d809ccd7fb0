"""The SQLAlchemy dialect: SQLite's, over `kissvdb.dbapi`.

    create_engine("kissvdb://:API_KEY@a:9917?host=b:9917,c:9917&tls=true")

`create_async_engine` takes the same URLs. The scheme may also be sqlite+kissvdb://.
"""

from __future__ import annotations

import re
import ssl
import weakref
from collections.abc import Callable
from importlib import metadata
from types import ModuleType
from typing import Any

from sqlalchemy import __version__, exc, util
from sqlalchemy.dialects.sqlite.base import SQLiteCompiler, SQLiteDialect, SQLiteExecutionContext
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite

from . import dbapi
from .sqlalchemy_connection import Connection
from .sqlalchemy_pages import page_size
from .sync.client import Client

DEFAULT_PORT = 9917
RESERVED_TABLE = "_kissvdb"  # an internal table that nodes of version 0.3 do not hide

_USAGE = "the URL must be like kissvdb://:API_KEY@a:9917?host=b:9917,c:9917"
_PAGE_SIZE = "insertmanyvalues_page_size"
_REGISTERS_FLOOR = not __version__.startswith("1.")

# The parameters of a URL that are arguments of connect.
_ARGUMENTS: dict[str, Callable[[str], Any]] = {
    "timeout": float,
    "transaction_timeout": float,
    "busy_timeout": int,
    "statement_timeout": int,
    "consistency": str,
    "drafts": util.asbool,
    "detect_types": int,
    "check_same_thread": util.asbool,
}

# Maps each isolation level to its values of Connection.autocommit and Connection.isolation_level.
_LEVELS = {
    "READ COMMITTED": (dbapi.LEGACY_TRANSACTION_CONTROL, "IMMEDIATE"),
    "READ UNCOMMITTED": (dbapi.LEGACY_TRANSACTION_CONTROL, "IMMEDIATE"),
    "SERIALIZABLE": (False, "IMMEDIATE"),
    "AUTOCOMMIT": (dbapi.LEGACY_TRANSACTION_CONTROL, None),
}


class Compiler(SQLiteCompiler):
    """Marks the statements that need the write lock: SELECT FOR UPDATE and SAVEPOINT.

    It also makes floor return an integer, like the function that SQLite's dialect registers.
    """

    locks = False

    def for_update_clause(self, select: Any, **options: Any) -> str:
        self.locks = True
        return ""

    def visit_savepoint(self, savepoint: Any, **options: Any) -> Any:
        self.locks = True  # Outside a transaction, releasing the savepoint would commit.
        return super().visit_savepoint(savepoint, **options)

    def visit_floor_func(self, function: Any, **options: Any) -> str:
        call = f"floor{self.function_argspec(function, **options)}"
        return _as_integer(call) if _REGISTERS_FLOOR else call

    def visit_floordiv_binary(self, binary: Any, operator: Any, **options: Any) -> str:
        text: str = super().visit_floordiv_binary(binary, operator, **options)
        return _as_integer(text) if text.startswith("FLOOR(") else text


class ExecutionContext(SQLiteExecutionContext):
    """Prepares a statement: takes the write lock if it needs that, and sizes its batches."""

    # SQLAlchemy's types for these attributes cover all kinds of statements, not only inserts.
    compiled: Any
    parameters: Any
    execution_options: Any

    def pre_exec(self) -> None:
        self._lock()
        self._limit_batches()

    def _limit_batches(self) -> None:
        style = getattr(self, "execute_style", None)  # SQLAlchemy 1.4 has no such batches.
        if style is None or style.name != "INSERTMANYVALUES":
            return
        wanted = self.execution_options.get(_PAGE_SIZE, self.dialect.insertmanyvalues_page_size)
        rows, names = self.parameters, self.compiled.positiontup
        if names is None:  # The parameters are named.
            rows = [list(row.values()) for row in rows]
            names = list(self.compiled_parameters[0])
        # Beyond this size, SQLAlchemy would move the boundaries of the pages.
        wanted = min(wanted, self.dialect.insertmanyvalues_max_parameters // max(len(names), 1))
        size = page_size(rows, wanted, self._returned_among(names))
        if size < wanted:
            self.execution_options = self.execution_options.union({_PAGE_SIZE: size})

    def _returned_among(self, names: list[str]) -> list[int]:
        """Return the positions of the parameters whose columns the statement returns."""
        columns = self.compiled.effective_returning or ()
        keys = {base.key for column in columns for base in column.base_columns}
        return [i for i, name in enumerate(names) if name in keys]

    def _lock(self) -> None:
        connection = self.cursor.connection
        implicit = not self.dialect.detect_autocommit_setting(connection)
        if getattr(self.compiled, "locks", False) and implicit and not connection.in_transaction:
            connection.execute("BEGIN IMMEDIATE")


class Dialect(SQLiteDialect):
    """The dialect of kissvdb:// URLs.

    Its name remains "sqlite", by which Alembic, type variants and sqlite_* options select it.
    """

    driver = "kissvdb"
    supports_statement_cache = True
    description_encoding = None
    returns_native_bytes = True
    colspecs = SQLiteDialect_pysqlite.colspecs  # These types obey native_datetime.
    statement_compiler = Compiler
    execution_ctx_cls = ExecutionContext

    _client_class: Callable[..., Any] = Client
    _connection_class = Connection

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._clients: dict[tuple[Any, ...], Any] = {}
        # The connections at READ UNCOMMITTED, which differs from READ COMMITTED only in its name.
        self._uncommitted: weakref.WeakSet[Any] = weakref.WeakSet()

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        return dbapi

    dbapi = import_dbapi  # the name of this method before SQLAlchemy 2

    @classmethod
    def get_async_dialect_cls(cls, url: Any) -> type:
        from .sqlalchemy_aio import AsyncDialect  # Only it needs SQLAlchemy 2 and greenlet.

        return AsyncDialect

    def create_connect_args(self, url: Any) -> tuple[list[Any], dict[str, Any]]:
        query = dict(url.query)
        hosts = [_authority(url.host, url.port)] if url.host else []
        for others in util.to_list(query.pop("host", [])):
            hosts += map(_parse_host, others.split(","))
        if not hosts or url.database not in (None, "", "main") or url.username and not url.password:
            raise exc.ArgumentError(_USAGE)
        ca = query.pop("ca", None)
        scheme = "https" if util.asbool(query.pop("tls", bool(ca))) else "http"
        unknown = sorted(query.keys() - _ARGUMENTS.keys())
        if unknown:
            known = ", ".join(["host", "tls", "ca", *_ARGUMENTS])
            raise exc.ArgumentError(f"the URL has the parameter {unknown[0]}; known are {known}")
        options = {name: _ARGUMENTS[name](value) for name, value in query.items()}
        options["api_key"] = url.password or ""
        options["tls"] = ssl.create_default_context(cafile=ca) if ca else None
        return [[f"{scheme}://{host}" for host in hosts]], options

    def connect(self, endpoints: list[str], api_key: Any, tls: Any, **options: Any) -> Any:
        """Return a connection. An engine's connections share a client, which knows all nodes."""
        key = (*endpoints, api_key, tls)
        if key not in self._clients:
            client = self._clients.setdefault(key, self._client_class(endpoints, api_key, tls=tls))
            weakref.finalize(self, client._core.close_pool)
        return self._connection_class(self._clients[key], **options)

    def _get_server_version_info(self, connection: Any) -> tuple[int, ...]:
        version = connection.exec_driver_sql("SELECT sqlite_version()").scalar()
        return tuple(map(int, version.split(".")))

    def retrieve_dbapi_version(self, dbapi: ModuleType) -> Any:
        return util.parse_version_string(metadata.version("kissvdb"))

    def do_ping(self, connection: Any) -> bool:
        return True  # A connection is not tied to a socket or node, so it cannot go stale.

    def is_disconnect(self, error: Exception, connection: Any, cursor: Any) -> bool:
        return isinstance(error, dbapi.ProgrammingError) and "closed database" in str(error)

    def do_commit(self, connection: Any) -> None:
        try:
            connection.commit()
        except Exception:  # After an interruption, SQLAlchemy closes the connection.
            connection.rollback()  # SQLAlchemy assumes that a failed commit ends the transaction.
            raise

    def detect_autocommit_setting(self, connection: Any) -> bool:
        if connection.autocommit == dbapi.LEGACY_TRANSACTION_CONTROL:
            return connection.isolation_level is None
        return bool(connection.autocommit)

    def get_isolation_level_values(self, connection: Any) -> list[str]:
        return list(_LEVELS)

    def get_isolation_level(self, connection: Any) -> str:
        if self.detect_autocommit_setting(connection):
            return "AUTOCOMMIT"
        if not connection.autocommit:
            return "SERIALIZABLE"
        return "READ UNCOMMITTED" if _unwrap(connection) in self._uncommitted else "READ COMMITTED"

    def set_isolation_level(self, connection: Any, level: str) -> None:
        level = level.replace("_", " ")
        if level not in _LEVELS:
            raise exc.ArgumentError(f"isolation_level is {level!r}; known are {', '.join(_LEVELS)}")
        connection = _unwrap(connection)
        connection.autocommit, connection.isolation_level = _LEVELS[level]
        if level == "READ UNCOMMITTED":
            self._uncommitted.add(connection)
        else:
            self._uncommitted.discard(connection)

    def get_schema_names(self, connection: Any, **options: Any) -> list[str]:
        return ["main"]

    def get_table_names(self, connection: Any, *args: Any, **options: Any) -> list[str]:
        names = super().get_table_names(connection, *args, **options)
        return [name for name in names if name != RESERVED_TABLE]


def _as_integer(whole: str) -> str:
    """Convert a whole number. Unlike a cast to INTEGER, this keeps one that is too large."""
    return f"+CAST(nullif(quote({whole}), 'NULL') AS NUMERIC)"  # The plus removes the affinity.


def _unwrap(connection: Any) -> Any:
    """Return the driver's connection, which SQLAlchemy may pass within a proxy of its pool."""
    return getattr(connection, "dbapi_connection", connection)


def _parse_host(text: str) -> str:
    match = re.fullmatch(r"(?:\[([0-9a-fA-F:.]+)\]|([\w.-]+))(?::(\d+))?", text)
    if not match:
        raise exc.ArgumentError(_USAGE)
    return _authority(match[1] or match[2], int(match[3] or 0))


def _authority(host: str, port: int | None) -> str:
    return f"{f'[{host}]' if ':' in host else host}:{port or DEFAULT_PORT}"
