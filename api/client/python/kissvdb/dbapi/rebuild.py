"""The steps by which a connection replaces a table. Decision 62 gives the reasons for the rules."""

from __future__ import annotations

import re
import sqlite3
from typing import Dict, List, Optional, Set

from ..errors import Error
from .parse import Statement, all_tokens, unquote

# Alembic's batch mode gives the replacement of a table this prefix, and sends no pragma.
_ALEMBIC_PREFIX = "_ALEMBIC_TMP_"

_KEY_ERROR = re.compile("FOREIGN KEY constraint failed|foreign key mismatch")


class Rebuilds:
    """Follows the writes of one connection. All names of tables are in upper case."""

    def __init__(self) -> None:
        self.legacy = False  #: whether the program has asked for legacy_alter_table
        self._creations = 0
        self._order: Dict[str, int] = {}  # the number of each table's CREATE TABLE
        self._copies: Dict[str, str] = {}  # the younger table that has received each table's rows
        self._filled: Set[str] = set()  # the tables that have received an older table's rows
        self._former_names: Dict[str, str] = {}  # of the renamed tables that are not such copies
        self._held: Set[str] = set()  # the tables whose next drop is refused
        self._set_aside: Set[str] = set()  # the names that tables got while `legacy` was set
        self._dropped = False  # A replaced table has been dropped since the keys were turned off.

    def keys_turned_off(self) -> None:
        self._dropped = False

    def note(self, sql: str, error: Optional[str], keys_off: bool) -> None:
        """Record a write that the connection has sent, and the message of its error."""
        sql = sql.upper()
        if "TABLE" not in sql and not (self._order and "FROM" in sql):
            return
        ok = error is None
        hold = keys_off and bool(_KEY_ERROR.search(error or ""))  # SQLite would have run it.
        words = all_tokens(sql)
        table = _name_after("TABLE", words)
        if words[0] == "CREATE" and "TABLE" in words[:3]:
            self._creations += 1
            self._order[table] = self._creations
            self._note_copy(words, table, ok, hold)
        elif ok and words[:2] == ["DROP", "TABLE"]:
            self._dropped |= self._is_replaced(table)
            self._forget(table)
        elif ok and words[0] == "ALTER" and words[-3:-1] == ["RENAME", "TO"]:
            self._note_rename(table, unquote(words[-1]))
        else:
            self._note_copy(words, _name_after("INTO", words), ok, hold)

    def _note_rename(self, old: str, new: str) -> None:
        if old not in self._filled:
            self._former_names[new] = old
        if self.legacy:
            self._set_aside.add(new)
        self._forget(old)

    def _note_copy(self, words: List[str], target: str, ok: bool, hold: bool) -> None:
        for source in (_name_at(i + 1, words) for i, word in enumerate(words) if word == "FROM"):
            if self._order.get(source, 0) >= self._order.get(target, 0):
                continue
            if ok:
                self._copies[source] = target
                self._filled.add(target)
                self._held.discard(source)
            else:
                self._copies.pop(source, None)
            if hold:
                self._held.add(source)

    def _forget(self, table: str) -> None:
        self._order.pop(table, None)
        self._copies.pop(table, None)
        self._former_names.pop(table, None)
        self._filled.discard(table)
        self._held.discard(table)
        self._set_aside.discard(table)

    def check_drop(self, drop: Statement) -> None:
        """Refuse, once for each failure, to drop a table whose copy a foreign key has prevented."""
        if _table(drop) in self._held:
            self._held.remove(_table(drop))
            raise sqlite3.OperationalError(
                f"{drop.sql} was not run, because copying the table's rows has failed: "
                "copy them first, or repeat the statement to discard them"
            )

    def is_set_aside(self, drop: Statement) -> bool:
        """Report whether others refer to the table only because legacy_alter_table was refused."""
        return _table(drop) in self._set_aside

    def excuses(self, statement: Statement, error: Error, keys_off: bool) -> bool:
        """Report whether a refused statement must be repeated without the check of foreign keys."""
        if not _KEY_ERROR.search(str(error)):
            return False
        if not statement.drops_table:
            # The keys that refer to the replacement are invalid until it has its unique indexes.
            return keys_off and self._dropped and statement.verb in ("ALTER", "CREATE")
        if keys_off:
            return self._is_replaced(_table(statement))
        return self._copies.get(_table(statement), "").startswith(_ALEMBIC_PREFIX)

    def _is_replaced(self, table: str) -> bool:
        """Report whether a copy can take the place of a table."""
        copy = self._copies.get(table)
        if copy == self._former_names.get(table) or table in self._set_aside:
            return False  # The references have followed the rename, so they would miss the copy.
        return copy in self._filled


def _table(drop: Statement) -> str:
    return _name_after("TABLE", list(drop.head))


def _name_after(keyword: str, words: List[str]) -> str:
    return _name_at(words.index(keyword) + 1, words) if keyword in words else ""


def _name_at(start: int, words: List[str]) -> str:
    """Return the name that begins at an index, without its schema and without IF [NOT] EXISTS."""
    rest = (word for word in words[start : start + 6] if word not in ("IF", "NOT", "EXISTS"))
    first, mark, second, *_ = (*rest, "", "", "")
    return unquote(second if mark == "." else first)
