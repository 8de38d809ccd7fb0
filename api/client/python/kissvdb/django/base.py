"""The classes of the backend. Django loads them from the module with this name."""

import sqlite3
import sys
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack, closing
from typing import Any

from django.conf import settings
from django.db.backends.sqlite3 import base, client, features, introspection, operations, schema
from django.utils.asyncio import async_unsafe

from .. import dbapi
from ..dbapi.parse import Statement
from ..sqlalchemy_pages import page_size
from .creation import CONFIGURED, DatabaseCreation
from .expand import MENTION, expand, outline
from .settings import DRIVER_OPTIONS, Settings, cluster_of, test_cluster

PATIENCE = 24 * 3600  # the seconds that a migration or a test may take

_REFERRERS = """WITH found(name) AS (SELECT %s UNION
    SELECT s.name FROM found, sqlite_master s, pragma_foreign_key_list(s.name) k
    WHERE s.type = 'table' AND k."table" = found.name COLLATE NOCASE) SELECT name FROM found"""


class DatabaseFeatures(features.DatabaseFeatures):
    # Django derives these from Python's own SQLite, or probes them with the write lock.
    can_alter_table_drop_column = can_return_columns_from_insert = True
    supports_aggregate_order_by_clause = supports_json_field = True
    supports_uuid7_function = False
    max_query_params = 999  # It limits only batches, whose work in bulk_update is quadratic.


class DatabaseClient(client.DatabaseClient):
    executable_name = "kissvdb"

    @classmethod
    def settings_to_cmd_args_env(cls, settings_dict: Settings, parameters: list[str]) -> Any:
        return [cls.executable_name, "sql", *parameters], cluster_of(settings_dict).environment()


class DatabaseIntrospection(introspection.DatabaseIntrospection):
    """Gives sqlparse only outlines, because a few time zones exceed its limit on tokens."""

    def _parse_table_constraints(self, sql: str, columns: Any) -> Any:
        return super()._parse_table_constraints(outline(sql), columns)

    def _get_index_columns_orders(self, sql: str) -> Any:
        return super()._get_index_columns_orders(outline(sql))

    def _get_column_collations(self, _: Any, table_name: str) -> Any:
        cursor = self.connection.create_cursor()
        cursor.row_factory = lambda _, row: [outline(row[0])]
        return super()._get_column_collations(cursor, table_name)


class DatabaseOperations(operations.DatabaseOperations):
    def bulk_batch_size(self, fields: Sequence[Any], objs: Sequence[Any]) -> int:
        """Return a number of objects whose values fit into one request."""
        names = [getattr(field, "attname", field) for field in fields]
        rows = [[_content(obj, name) for name in names] for obj in objs]
        size: int = super().bulk_batch_size(fields, objs)
        return page_size(rows, size, ()) if rows and size else size

    def regex_lookup(self, lookup_type: str) -> str:
        return f"django_regexp(%s, %s, '{lookup_type}')"

    def _references_graph(self, table: str) -> list[str]:
        return [name for name, in self.connection.cursor().execute(_REFERRERS, [table])]

    def _quote_params_for_last_executed_query(self, params: Sequence[Any]) -> Any:
        """Quote parameters for the log in Python's own SQLite, which saves a request."""
        with closing(sqlite3.connect(":memory:")) as local:
            return tuple(local.execute("SELECT quote(?)", [p]).fetchone()[0] for p in params)


def _content(obj: object, name: str) -> object:
    """Return a text or blob of about the size of a field's value, without loading anything."""
    value = getattr(obj, "__dict__", {}).get(name)
    value = ascii(value) if isinstance(value, (dict, list)) else value
    return value if isinstance(value, (str, bytes, bytearray, memoryview)) else None


class DatabaseSchemaEditor(schema.DatabaseSchemaEditor):
    def __enter__(self) -> Any:
        self.connection.ensure_connection()
        with ExitStack() as stack:
            stack.enter_context(self.connection.connection._patiently(PATIENCE))
            stack.callback(self.connection.enable_constraint_checking)
            super().__enter__()
            if self.atomic_migration:
                stack.push(self.atomic)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> Any:
        """End the transaction in any case. Django leaves it open if one of its last steps fails."""
        if kind:
            return self._stack.__exit__(kind, error, traceback)
        with self._stack:
            self.connection.check_constraints()
            for sql in self.deferred_sql:
                self.execute(sql, None)

    def execute(self, sql: Any, params: Any = ()) -> None:
        super().execute(sql, params)
        if self.collect_sql:
            self.collected_sql[-1] = expand(self.collected_sql[-1])[0]


class Connection(dbapi.Connection):
    is_guarded = False

    def _prepare(self, statement: Statement) -> Statement:
        """In a test run, refuse to write to the configured cluster."""
        state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
        swaps = [s for s in settings.DATABASES.values() if test_cluster(s) and CONFIGURED in s]
        is_test_run = swaps or hasattr(state, "saved_data") or sys.argv[1:2] == ["testserver"]
        if is_test_run and self.is_guarded and statement.verb != "SELECT":
            remedy = "derive it from django.test.TestCase, and list the alias in its databases"
            raise dbapi.ProgrammingError(f"a test must not change the cluster in NAME: {remedy}")
        return super()._prepare(statement)


class Cursor(dbapi.Cursor):
    """Takes Django's placeholders and functions."""

    def execute(self, sql: str, parameters: Any = None) -> dbapi.Cursor:
        sql = self._convert(sql, parameters)
        return super().execute(*expand(sql, () if parameters is None else parameters))

    def executemany(self, sql: str, parameters: Iterable[Any]) -> dbapi.Cursor:
        rows = list(parameters)
        if not MENTION.search(sql):
            return super().executemany(self._convert(sql, rows[0] if rows else ()), rows)
        self.rowcount = sum(self.execute(sql, row).rowcount for row in rows)
        return self

    def executescript(self, script: str) -> dbapi.Cursor:
        return super().executescript(expand(script)[0])

    def _convert(self, sql: str, parameters: Any) -> str:
        names = list(parameters) if isinstance(parameters, Mapping) else None
        convert = base.SQLiteCursorWrapper.convert_query
        return sql if parameters is None else str(convert(None, sql, param_names=names))


class DatabaseWrapper(base.DatabaseWrapper):
    """Its vendor stays "sqlite", so that Django and other packages write SQL for SQLite."""

    display_name = "KissVDB"
    operators = {k: v for k, v in base.DatabaseWrapper.operators.items() if "regex" not in k}

    Database = dbapi
    SchemaEditorClass = DatabaseSchemaEditor
    client_class = DatabaseClient
    creation_class = DatabaseCreation
    features_class = DatabaseFeatures
    introspection_class = DatabaseIntrospection
    ops_class = DatabaseOperations

    def get_connection_params(self) -> Settings:
        cluster, params = cluster_of(self.settings_dict), super().get_connection_params()
        # A deferred transaction fails at its first write if another one has written meanwhile.
        self.transaction_mode = self.settings_dict["OPTIONS"].get("transaction_mode") or "IMMEDIATE"
        options = {name: params[name] for name in params.keys() & {"detect_types", *DRIVER_OPTIONS}}
        return {"endpoints": cluster.client(), **options}

    @async_unsafe
    def get_new_connection(self, conn_params: Settings) -> dbapi.Connection:
        connection, self._patience = Connection(**conn_params), ExitStack()
        for statement in ("PRAGMA foreign_keys = ON", *self.init_commands):
            connection.execute(statement)
        connection.is_guarded = not test_cluster(self.settings_dict)
        if not connection.is_guarded:  # A TestCase is one transaction, even in a debugger.
            self._patience.enter_context(connection._patiently(PATIENCE))
        return connection

    def create_cursor(self, name: str | None = None) -> Cursor:
        return Cursor(self.connection)

    def is_in_memory_db(self) -> bool:
        return False  # Even a node in memory outlasts its connections.
