"""The steps by which a connection replaces a table. Decision 62 gives the reasons for the rules."""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from ..errors import Error
from .parse import Statement, all_tokens, unquote

# Alembic's batch mode gives the replacement of a table this prefix, and sends no pragma.
_ALEMBIC_PREFIX = "_ALEMBIC_TMP_"

_KEY_ERROR = re.compile("FOREIGN KEY constraint failed|foreign key mismatch")

# The tokens of a FROM clause that a table follows. A parenthesis after any other one holds values.
_BEFORE_TABLE = ("FROM", "JOIN", ",", "(")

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
    may_be_old: bool = False  # That CREATE TABLE has failed or had IF NOT EXISTS.
    copies: set[str] = field(default_factory=set)  # the younger tables that have received its rows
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
        self._tables: dict[str, _Table] = defaultdict(_Table)

    def note(self, sql: str, error: str | None, keys_off: bool) -> None:
        """Record a write that the connection has sent, and the message of its error."""
        upper = sql.upper()
        if "TABLE" not in upper and not (self._creations and "FROM" in upper):
            return
        ok, words = error is None, _words(sql)
        names = (_name_at(i + 1, words) for i, w in enumerate(words) if w in ("TABLE", "INTO"))
        name = next(names, "")
        table = self._tables[name]
        if words[0] == "CREATE" and "TABLE" in words[:3]:
            self._creations += 1
            table.creation, table.scratch = self._creations, keys_off and ok
            table.may_be_old = not ok or "IF" in words[:3]
        for source in (self._tables[source] for source in _sources(words)):
            detour = source.held_for not in ("", name) and self._tables[source.held_for].creation
            is_older = (0 if source.may_be_old else source.creation) < table.creation
            if name and is_older and source is not table and not detour:
                holds = keys_off and (not source.scratch or _KEY_ERROR.search(error or ""))
                source.copies = source.copies | {name} if ok else set()
                source.held_for = "" if ok else name if holds else source.held_for
                table.is_copy |= ok
        if ok and _renames(words):
            renamed = _Table(held_for=table.held_for, set_aside=self.legacy)
            renamed.former_name = "" if self._tables.pop(name).is_copy else name
            self._tables[unquote(words[-1])] = renamed
        elif ok and words[:2] == ["DROP", "TABLE"]:
            for copy in self._tables.pop(name).copies:
                self._tables[copy].scratch = False

    def check_drop(self, drop: Statement) -> bool:
        """Refuse once to drop a table whose copy has failed, or report whether it is set aside."""
        table = self._tables[_name_at(2, _words(drop.sql))]
        if table.held_for:
            table.held_for = ""
            raise sqlite3.OperationalError(
                f"{drop.sql} was not run, because copying the table's rows has failed: "
                "copy them first, or repeat the statement to discard them"
            )
        return table.set_aside

    def excuses(self, statement: Statement, error: Error, keys_on: bool | None) -> bool:
        """Report whether to repeat a refused statement unchecked, or add the remedy to `error`."""
        if not _KEY_ERROR.search(str(error)):
            return False
        if not statement.drops_table:
            # The keys that refer to the replacement are invalid until it has its unique indexes.
            changes_no_row = statement.verb in ("CREATE", "DROP") or _renames(_words(statement.sql))
            return keys_on is False and changes_no_row
        name = _name_at(2, _words(statement.sql))
        table = self._tables[name]
        # The references follow a rename, so they would miss a copy that has the former name.
        for copy in sorted(table.copies - {table.former_name}):
            keys_off = keys_on is False or keys_on is None and copy.startswith(_ALEMBIC_PREFIX)
            if keys_off and self._tables[copy].is_copy and not table.set_aside:
                if self._has_row(_FILLED.format(*(n.replace('"', '""') for n in (name, copy)))):
                    return True
        error.message += f": {_REMEDY}"
        return False


def _words(sql: str) -> list[str]:
    """Return the tokens with their ASCII letters in upper case. SQLite folds no other letters."""
    return all_tokens(re.sub("[a-z][ -~]*", lambda run: run[0].upper(), sql))


def _renames(words: list[str]) -> bool:
    return words[0] == "ALTER" and words[-3:-1] == ["RENAME", "TO"]


def _sources(words: list[str]) -> Iterator[str]:
    in_from = [False]  # for each open parenthesis, whether its current clause is FROM
    for i, word in enumerate(words):
        if word in ("FROM", "SELECT", "VALUES", "WHERE", "GROUP", "ORDER"):
            in_from[-1] = word == "FROM"
        elif word == "(":
            in_from.append(in_from[-1] and words[i - 1] in _BEFORE_TABLE)
        elif word == ")" and len(in_from) > 1:
            in_from.pop()
        if in_from[-1] and word in _BEFORE_TABLE:
            yield _name_at(i + 1, words)


def _name_at(start: int, words: list[str]) -> str:
    """Return the name that begins at an index, without its schema and without IF [NOT] EXISTS."""
    match words[start : start + 6]:
        case ["IF", "NOT", "EXISTS", *rest] | ["IF", "EXISTS", *rest] | [*rest]:
            first, mark, second, *_ = (*rest, "", "", "")
    return unquote(second if mark == "." else first)
