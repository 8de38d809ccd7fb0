"""The steps by which a connection replaces a table. Decision 62 gives the reasons for the rules."""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from dataclasses import dataclass
from typing import Callable, Dict, List, Optional

from ..errors import Error
from .parse import Statement, all_tokens, unquote

# Alembic's batch mode gives the replacement of a table this prefix, and sends no pragma.
_ALEMBIC_PREFIX = "_ALEMBIC_TMP_"

_KEY_ERROR = re.compile("FOREIGN KEY constraint failed|foreign key mismatch")

_FILLED = 'SELECT 1 WHERE EXISTS (SELECT 1 FROM "{}") <= EXISTS (SELECT 1 FROM "{}")'
_REMEDY = (
    "to rebuild the table, run PRAGMA foreign_keys=OFF, create its replacement and fill it with "
    "INSERT ... SELECT, or use one transaction; to drop it for good, first drop or delete what "
    "refers to it"
)


@dataclass
class _Table:
    """What a connection has done to a table."""

    creation: int = 0  # the number of its CREATE TABLE
    copy: str = ""  # the younger table that has received its rows
    former_name: str = ""  # its name before it was renamed, unless it is a copy
    is_copy: bool = False  # It has received an older table's rows.
    scratch: bool = False  # It was created with keys off, and is no copy of a table that is gone.
    held_for: str = ""  # the target of its failed copy, if its next drop is refused
    set_aside: bool = False  # It got its name while the program asked for legacy_alter_table.


class Rebuilds:
    """Follows the writes of one connection."""

    def __init__(self, has_row: Callable[[str], bool]) -> None:
        self.legacy = False  #: whether the program has asked for legacy_alter_table
        self._has_row = has_row
        self._creations = 0
        self._tables: Dict[str, _Table] = defaultdict(_Table)

    def note(self, sql: str, error: Optional[str], keys_off: bool) -> None:
        """Record a write that the connection has sent, and the message of its error."""
        upper = sql.upper()
        if "TABLE" not in upper and not (self._creations and "FROM" in upper):
            return
        ok, words = error is None, _words(sql)
        creates = words[0] == "CREATE" and "TABLE" in words[:3]
        name = _name_after("TABLE" if creates or words[1:2] == ["TABLE"] else "INTO", words)
        table = self._tables[name]
        if creates:
            self._creations += 1
            table.creation, table.scratch = self._creations, keys_off and ok
        for start in (i + 1 for i, word in enumerate(words) if word in ("FROM", "JOIN")):
            original = self._tables[_name_at(start, words)]
            detour = ok and original.held_for != name and self._tables[original.held_for].creation
            if name and original.creation < table.creation and not detour:
                needed = not original.scratch or bool(_KEY_ERROR.search(error or ""))
                original.copy = name if ok else ""
                original.held_for = name if not ok and keys_off and needed else ""
                table.is_copy |= ok
        if ok and _renames(words):
            former = "" if self._tables.pop(name).is_copy else name
            self._tables[unquote(words[-1])] = _Table(former_name=former, set_aside=self.legacy)
        elif ok and words[:2] == ["DROP", "TABLE"]:
            self._tables[self._tables.pop(name).copy].scratch = False

    def check_drop(self, drop: Statement) -> None:
        """Refuse, once for each failure, to drop a table whose copy has failed."""
        if self._tables[_table(drop)].held_for:
            self._tables[_table(drop)].held_for = ""
            raise sqlite3.OperationalError(
                f"{drop.sql} was not run, because copying the table's rows has failed: "
                "copy them first, or repeat the statement to discard them"
            )

    def is_set_aside(self, drop: Statement) -> bool:
        """Report whether others refer to the table only because legacy_alter_table was refused."""
        return self._tables[_table(drop)].set_aside

    def excuses(self, statement: Statement, error: Error, keys_on: Optional[bool]) -> bool:
        """Report whether to repeat a refused statement unchecked, or add the remedy to `error`."""
        if not _KEY_ERROR.search(str(error)):
            return False
        if not statement.drops_table:
            # The keys that refer to the replacement are invalid until it has its unique indexes.
            changes_no_row = statement.verb in ("CREATE", "DROP") or _renames(_words(statement.sql))
            return keys_on is False and changes_no_row
        name = _table(statement)
        table = self._tables[name]
        # The references follow a rename, so they would miss a copy that has the former name.
        copied = self._tables[table.copy].is_copy and table.copy != table.former_name
        keys_off = keys_on is False or keys_on is None and table.copy.startswith(_ALEMBIC_PREFIX)
        if keys_off and copied and not table.set_aside:
            if self._has_row(_FILLED.format(*(n.replace('"', '""') for n in (name, table.copy)))):
                return True
        error.message += f": {_REMEDY}"
        return False


def _words(sql: str) -> List[str]:
    """Return the tokens with their ASCII letters in upper case. SQLite folds no other letters."""
    return all_tokens(re.sub("[a-z]+", lambda letters: letters[0].upper(), sql))


def _renames(words: List[str]) -> bool:
    return words[0] == "ALTER" and words[-3:-1] == ["RENAME", "TO"]


def _table(drop: Statement) -> str:
    return _name_after("TABLE", _words(drop.sql))


def _name_after(keyword: str, words: List[str]) -> str:
    return _name_at(words.index(keyword) + 1, words) if keyword in words else ""


def _name_at(start: int, words: List[str]) -> str:
    """Return the name that begins at an index, without its schema and without IF [NOT] EXISTS."""
    rest = (word for word in words[start : start + 6] if word not in ("IF", "NOT", "EXISTS"))
    first, mark, second, *_ = (*rest, "", "", "")
    return unquote(second if mark == "." else first)
