"""Cursors and rows."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from typing import TYPE_CHECKING, Any

from ..models import encode
from .parse import parse, split
from .session import LEGACY_TRANSACTION_CONTROL, Session
from .transaction import Body
from .values import bind, column_name, convert, converter

if TYPE_CHECKING:
    from .connection import Connection

BATCH_STATEMENTS = 1024  # the most statements that a node accepts in one request
BATCH_BYTES = 1 << 19  # the size limit of a batch, unless it has only one statement

Column = tuple[str, None, None, None, None, None, None]
RowFactory = Callable[[Any, tuple[Any, ...]], Any]


class Row(Sequence[Any]):
    """A `row_factory` whose rows are indexed by position or by name, like sqlite3.Row."""

    def __init__(self, cursor: Cursor, values: tuple[Any, ...]) -> None:
        self._description, self._values = cursor.description or (), values

    def keys(self) -> list[str]:
        """Return the names of the columns."""
        return [column[0] for column in self._description]

    def __getitem__(self, key: int | slice | str) -> Any:
        if not isinstance(key, str):
            return self._values[key]
        for column, value in zip(self._description, self._values):
            if column[0].lower() == key.lower():
                return value
        raise IndexError("No item with that key")

    def __len__(self) -> int:
        return len(self._values)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Row) and vars(self) == vars(other)

    def __hash__(self) -> int:
        return hash((self._description, self._values))


class _Batch:
    """Collects writes and sends them in batches. Leaving the `with` block sends the rest."""

    def __init__(self, session: Session) -> None:
        self.changes = 0
        self._session = session
        self._bodies: list[Body] = []
        self._bytes = 0

    def __enter__(self) -> _Batch:
        return self

    def __exit__(self, *error: object) -> None:
        self.flush()

    def add(self, body: Body) -> None:
        size = len(encode(body))
        if len(self._bodies) == BATCH_STATEMENTS or self._bytes + size > BATCH_BYTES:
            self.flush()
        self._bodies.append(body)
        self._bytes += size

    def flush(self) -> None:
        bodies, self._bodies, self._bytes = self._bodies, [], 0
        if bodies:
            self.changes += self._session.execute_batch(bodies)


class Cursor:
    """Runs statements, and holds all rows of the last one."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.row_factory: RowFactory | None = None
        self.arraysize = 1  #: the default of `fetchmany`
        self.description: tuple[Column, ...] | None = None
        self.rowcount = -1  #: rows changed by an INSERT, UPDATE, DELETE or REPLACE
        self.lastrowid: int | None = None
        self._rows: Iterator[tuple[Any, ...]] = iter(())
        self._closed = False

    def _check(self) -> None:
        if self._closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed cursor.")
        self.connection._check()

    @contextmanager
    def _start(self) -> Iterator[Session]:
        """Discard the last result, and yield the session."""
        self._check()
        self.description, self.rowcount, self._rows = None, -1, iter(())
        with self.connection._use_for_one_user() as session:
            yield session

    def execute(self, sql: str, parameters: Any = ()) -> Cursor:
        """Run a statement, with a sequence of parameters for ? or a mapping for :name."""
        with self._start() as session:
            statement = self.connection._prepare(parse(sql))
            result = session.execute(statement, bind(statement, parameters))
            if statement.verb:
                self.lastrowid = session.last_rowid
        if statement.is_dml:
            self.rowcount = result["rows_affected"]
        if result.get("columns"):
            self._set_rows(result)
        return self

    def _set_rows(self, result: Body) -> None:
        detect, columns = self.connection._detect_types, result["columns"]
        names = [column_name(column, detect) for column in columns]
        self.description = tuple((name, None, None, None, None, None, None) for name in names)
        rows: Iterable[Iterable[Any]] = result.get("rows", ())
        if detect:
            converters = [converter(*column, detect) for column in zip(columns, result["types"])]
            rows = (map(convert, row, converters) for row in rows)
        self._rows = map(tuple, rows)

    def executemany(self, sql: str, parameters: Iterable[Any]) -> Cursor:
        """Run a statement that writes once for each element of `parameters`."""
        with self._start() as session:
            statement = self.connection._prepare(parse(sql))
            if not statement.is_dml and statement.verb != "WITH":
                raise sqlite3.ProgrammingError("executemany() can only execute DML statements.")
            session.begin_implicitly(statement)
            with _Batch(session) as batch:
                for values in parameters:
                    batch.add(bind(statement, values))
        self.rowcount = batch.changes if statement.is_dml else -1
        return self

    def executescript(self, script: str) -> Cursor:
        """Commit, then run statements until one fails, without an implicit transaction."""
        with self._start() as session, _Batch(session) as batch:
            if session.autocommit == LEGACY_TRANSACTION_CONTROL:
                session.commit()
            for statement in map(self.connection._prepare, split(script)):
                body = {"sql": statement.sql}
                if statement.is_dml:
                    if not session.autocommit:
                        session.begin_implicitly(statement)
                    batch.add(body)
                else:
                    batch.flush()
                    session.execute(statement, body)
        return self

    def __iter__(self) -> Cursor:
        return self

    def __next__(self) -> Any:
        self._check()
        row, factory = next(self._rows), self.row_factory
        if factory is sqlite3.Row:  # sqlite3.Row accepts only sqlite3's own cursors.
            factory = Row
        return factory(self, row) if factory else row

    def _remaining(self) -> Iterator[Any]:
        """Return an iterator like the cursor itself, which is faster if nothing changes rows."""
        self._check()
        cls = type(self)
        inherited = cls.__next__ is Cursor.__next__ and cls.__iter__ is Cursor.__iter__
        return self._rows if inherited and not self.row_factory else self

    def fetchone(self) -> Any:
        """Return the next row, or None."""
        return next(self, None)

    def fetchmany(self, size: int | None = None) -> list[Any]:
        """Return up to `size` rows."""
        size = self.arraysize if size is None else size
        return list(islice(self._remaining(), size if size >= 0 else None))

    def fetchall(self) -> list[Any]:
        """Return the remaining rows."""
        return list(self._remaining())

    def close(self) -> None:
        self._closed, self._rows = True, iter(())

    def setinputsizes(self, sizes: Any) -> None:
        """Do nothing."""

    def setoutputsize(self, size: Any, column: Any = None) -> None:
        """Do nothing."""
