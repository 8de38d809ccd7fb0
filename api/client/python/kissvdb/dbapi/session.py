"""The transaction and pragmas of a connection, which the nodes do not track for it."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from ..errors import Conflict, Error, InvalidRequest
from ..models import TTL
from ..sql import Statements
from .control import Control, parse_control
from .parse import Statement, all_tokens
from .pragma import is_ignored, is_on
from .rebuild import Rebuilds
from .runner import Runner
from .transaction import Body, Transaction

LEGACY_TRANSACTION_CONTROL = -1

# The pragmas whose values are stored in the database.
_STORED = {"USER_VERSION", "APPLICATION_ID"}


class Session:
    """Runs statements as an SQLite connection would. It does not translate client errors."""

    def __init__(self, statements: Statements, runner: Runner, timeout: TTL | None) -> None:
        self.isolation_level: str | None = ""
        self.autocommit = LEGACY_TRANSACTION_CONTROL
        self.transaction: Transaction | None = None
        self.last_rowid = 0
        self.total_changes = 0
        self.calls = 0  #: the number of calls in progress on the connection
        self._statements, self._runner, self._timeout = statements, runner, timeout
        # The stack of savepoints. It is tracked only if a SAVEPOINT began the transaction.
        self._savepoints: list[str] = []
        self._foreign_keys: bool | None = None  # None until the program sets the pragma
        self._defer_foreign_keys = False
        self._rebuilds = Rebuilds(self._has_row)

    # Transactions

    def begin(self, mode: str, lock_requested: bool = False) -> None:
        """Begin a transaction. If the program has requested the write lock, it may rely on it."""
        if self.transaction:
            raise sqlite3.OperationalError("cannot start a transaction within a transaction")
        self.transaction = self._new_transaction(mode)
        self.transaction.replaceable = not lock_requested

    def _new_transaction(self, mode: str) -> Transaction:
        return Transaction(
            self._statements, self._runner, mode, self._timeout, lambda: self.calls > 0
        )

    def begin_implicitly(self, statement: Statement) -> None:
        """Begin a transaction if sqlite3 would run the statement in one."""
        legacy = self.autocommit == LEGACY_TRANSACTION_CONTROL
        wanted = statement.is_dml and self.isolation_level is not None
        if not self.transaction and (wanted if legacy else not self.autocommit):
            lock_requested = self.isolation_level in ("IMMEDIATE", "EXCLUSIVE")
            mode = "immediate" if statement.is_dml or lock_requested else "deferred"
            self.begin(mode, lock_requested)

    def commit(self) -> None:
        """Commit. After a failure, keep the transaction, so later statements do not commit."""
        if self.transaction:
            self.transaction.commit()
            self._ended()

    def rollback(self) -> None:
        if self.transaction:
            transaction = self.transaction
            self._ended()
            transaction.rollback()

    @contextmanager
    def _outlasting_size_limit(self) -> Iterator[None]:
        """Begin again if a statement ends a replaceable transaction by being too large.

        In sqlite3, such a statement ends no transaction, so some programs never roll back after it.
        """
        fresh = self.transaction if self.transaction and self.transaction.replaceable else None
        try:
            yield
        except Error as error:
            if fresh and error.sqlite_code == "SQLITE_TOOBIG":
                fresh.rollback()
                with suppress(Error):  # Later statements then report the end of the transaction.
                    self.transaction = self._new_transaction(fresh.mode)
            raise

    def _ended(self) -> None:
        self.transaction, self._savepoints, self._defer_foreign_keys = None, [], False

    def _control(self, control: Control) -> None:
        if control.verb == "begin":
            self.begin(control.mode, lock_requested=control.mode != "deferred")
        elif not self.transaction:
            raise sqlite3.OperationalError(f"cannot {control.verb} - no transaction is active")
        elif control.verb == "rollback":
            self.rollback()
        else:
            self.commit()

    def _savepoint(self, control: Control, body: Body) -> None:
        name, names = control.name, self._savepoints
        outermost = not self.transaction and control.verb == "savepoint"
        if outermost:
            self.begin("deferred")
        if not self.transaction:
            raise sqlite3.OperationalError(f"no such savepoint: {name}")
        try:
            self.transaction.execute(body)
        except BaseException:
            if outermost:
                self.rollback()
            raise
        if control.verb == "savepoint":
            names += [name] if outermost or names else []
        elif name in names:
            depth = len(names) - 1 - names[::-1].index(name)
            del names[depth + (control.verb == "rollback_to") :]
            if not names:
                self.commit()

    # Statements

    def execute(self, statement: Statement, body: Body) -> Body:
        """Run any statement, and return its result."""
        verb = statement.verb
        control = parse_control(statement)
        if control and control.verb in ("begin", "commit", "rollback"):
            self._control(control)
        elif verb == "PRAGMA":
            return self._pragma(statement, body)
        # VACUUM is skipped, because each node maintains its own file.
        elif verb == "VACUUM" and "INTO" not in statement.head:
            if self.transaction:
                raise sqlite3.OperationalError("cannot VACUUM from within a transaction")
        elif verb:
            self.begin_implicitly(statement)
            if control:
                self._savepoint(control, body)
            elif verb in ("SELECT", "VALUES", "EXPLAIN", "WITH"):
                return self._read(statement, body)
            else:
                return self._write_one(statement, body)
        return {}

    def execute_batch(self, bodies: list[Body]) -> int:
        """Run writes in one request, and return the number of rows changed.

        If a write is refused, the earlier writes take effect, as if they had been sent one by one.
        """
        try:
            with self._noting(dict.fromkeys(body["sql"] for body in bodies)):
                results = self._write({"statements": bodies})["results"]
        except InvalidRequest as error:
            if error.operation:
                with suppress(Conflict):  # The refusal may have ended the transaction.
                    self.execute_batch(bodies[: error.operation])
            raise
        changes: int = sum(result["rows_affected"] for result in results)
        self.total_changes += changes
        self.last_rowid = results[-1]["last_insert_id"] or self.last_rowid
        return changes

    def _read(self, statement: Statement, body: Body) -> Body:
        try:
            if self.transaction:
                with self._outlasting_size_limit():
                    return self.transaction.query(body)
            return self._runner.run(self._statements.query(body))
        except Error as error:
            if statement.verb != "WITH" or error.sqlite_code != "SQLITE_READONLY":
                self._rebuilds.note(statement.sql, str(error), self._foreign_keys is False)
                raise
        return self._write_one(statement, body)

    def _write_one(self, statement: Statement, body: Body) -> Body:
        with self._noting([statement.sql]):
            result = self._write_step(statement, body)
        self.total_changes += result["rows_affected"]
        inserted = statement.verb in ("INSERT", "REPLACE") and result["rows_affected"]
        # A last_insert_id of 0 usually means that no row was inserted, but 0 is also a valid rowid.
        if result["last_insert_id"] or inserted and not _is_upsert(statement):
            self.last_rowid = result["last_insert_id"]
        return result

    @contextmanager
    def _noting(self, writes: Iterable[str]) -> Iterator[None]:
        """Record the outcome of the writes that the block sends."""
        failure: str | None = None
        try:
            yield
        except BaseException as error:
            failure = str(error)
            raise
        finally:
            for sql in writes:
                self._rebuilds.note(sql, failure, self._foreign_keys is False)

    def _write_step(self, statement: Statement, body: Body) -> Body:
        """Send a write that may be a step of a rebuild.

        Programs for sqlite3 expect foreign keys to be off by default, and rebuild a table by
        dropping it. That must not cascade to the rows that refer to it.
        """
        set_aside = statement.drops_table and self._rebuilds.check_drop(statement)
        try:
            return self._write(body, set_aside or statement.drops_table and not self._foreign_keys)
        except Error as error:
            if self.transaction or not self._rebuilds.excuses(statement, error, self._foreign_keys):
                raise
        with self._atomically() as transaction:
            transaction.execute({"sql": "PRAGMA foreign_keys=UNCHECKED"})
            return transaction.execute(body)

    def _has_row(self, query: str) -> bool:
        with suppress(InvalidRequest):
            return bool(self._runner.run(self._statements.query({"sql": query}))["rows"])
        return False

    def _write(self, body: Body, guarded: bool = False) -> Body:
        """Send a write under the pragmas of the connection, or if guarded, without foreign keys."""
        enforce = self._foreign_keys is not False and not guarded
        if enforce and not self.transaction:
            return dict(self._runner.run(self._statements.execute(body)))
        defer = self._defer_foreign_keys
        with self._outlasting_size_limit(), self._atomically() as transaction:
            transaction.set_pragmas(foreign_keys=enforce, defer_foreign_keys=defer)
            return transaction.execute(body)

    @contextmanager
    def _atomically(self) -> Iterator[Transaction]:
        """Yield the open transaction, or one that lasts for the block."""
        if self.transaction:
            yield self.transaction
            return
        self.begin("immediate")
        try:
            assert self.transaction
            yield self.transaction
            self.commit()
        finally:
            self.rollback()

    def _pragma(self, statement: Statement, body: Body) -> Body:
        name, value = statement.pragma()
        on = is_on(value)
        if name == "LEGACY_ALTER_TABLE" and value:
            self._rebuilds.legacy = on
        if name in ("FOREIGN_KEYS", "DEFER_FOREIGN_KEYS") and not value:
            enforced = self._foreign_keys is not False
            on = enforced if name == "FOREIGN_KEYS" else self._defer_foreign_keys
            return {"columns": [name.lower()], "types": [None], "rows": [[int(on)]]}
        if name == "BUSY_TIMEOUT":
            return self._busy_timeout(value)
        if name == "FOREIGN_KEYS":
            self._set_foreign_keys(on)
        elif name == "DEFER_FOREIGN_KEYS":
            self._defer_foreign_keys = on
        elif name == "JOURNAL_MODE":
            return self._runner.run(self._statements.query({"sql": "PRAGMA journal_mode"}))
        elif name in _STORED and value:
            self.begin_implicitly(statement)
            self._write(body)
        elif not is_ignored(name, value):
            return self._read(statement, body)
        return {}

    def _set_foreign_keys(self, on: bool) -> None:
        if self.transaction:
            return  # SQLite ignores this pragma within a transaction.
        was_off = self._foreign_keys is False
        # Without autocommit, sqlite3 is always in a transaction, so its drops still do not cascade.
        self._foreign_keys = None if on and was_off and not self.autocommit else on

    def _busy_timeout(self, value: str) -> Body:
        if value:  # As in SQLite, anything but a positive number means 0.
            self._statements.busy_timeout = int(value) / 1000 if value.isdecimal() else 0
            if self.transaction:
                self.transaction.statements.busy_timeout = self._statements.busy_timeout
        timeout = round(self._statements.lock_wait() * 1000)
        return {"columns": ["timeout"], "types": [None], "rows": [[timeout]]}


def _is_upsert(statement: Statement) -> bool:
    return "CONFLICT" in all_tokens(statement.sql.upper())
