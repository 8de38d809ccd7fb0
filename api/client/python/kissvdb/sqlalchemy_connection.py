"""The connection of the SQLAlchemy dialect."""

from __future__ import annotations

import sqlite3
from typing import Any

from . import dbapi
from .dbapi.parse import Statement, parse
from .dbapi.pragma import is_on
from .sqlalchemy_like import has_like, with_glob

_MENTION_LIKE = parse("SELECT name, sql FROM sqlite_master WHERE instr(upper(sql), 'LIKE')")

# A pattern, a text, and whether the nodes' REGEXP matches them.
_SEARCHES = [("b+", "abc", True), ("B", "abc", False), ("^b", "a\nb", False)]


class Connection(dbapi.Connection):
    """Accepts two settings that applications make for SQLite, and that the nodes do not have.

    `PRAGMA case_sensitive_like` turns each LIKE into a GLOB. A function `regexp` that searches like
    `re.search` stands for the nodes' REGEXP, which the dialect also uses for `regexp_match`.
    """

    _case_sensitive_like = False

    def create_function(self, name: str, narg: int, func: Any, **options: Any) -> None:
        built_in = name.lower() == "regexp" and _searches(func)
        super().create_function(name, narg, None if built_in else func, **options)

    def _prepare(self, statement: Statement) -> Statement:
        statement = super()._prepare(statement)
        name, value = statement.pragma() if statement.verb == "PRAGMA" else ("", "")
        if name == "CASE_SENSITIVE_LIKE" and value:
            if is_on(value):
                self._check_schema()
            self._case_sensitive_like = is_on(value)
            return parse("")
        return with_glob(statement) if self._case_sensitive_like else statement

    def _check_schema(self) -> None:
        """Refuse the pragma if it would apply to a view, trigger, index or table."""
        for name, sql in self._session._read(_MENTION_LIKE, {"sql": _MENTION_LIKE.sql})["rows"]:
            if has_like(sql):
                raise sqlite3.NotSupportedError(
                    f"PRAGMA case_sensitive_like cannot apply to the LIKE in {name}; use GLOB there"
                )


def _searches(function: Any) -> bool:
    """Report whether a function agrees with REGEXP about where and in which case it matches."""
    try:
        return all(bool(function(pattern, text)) == found for pattern, text, found in _SEARCHES)
    except Exception:
        return False
