"""The functions and collations that a program has registered, which the nodes cannot call."""

from __future__ import annotations

import sqlite3
from typing import Set

from .parse import Statement, all_tokens, unquote

_OPERATORS = {"GLOB", "LIKE", "MATCH", "REGEXP"}  # they call the function of their name

# After these, a name before a parenthesis is that of a table.
_BEFORE_TABLE = {".", "EXISTS", "INTO", "REFERENCES", "TABLE", "VIEW"}


class Functions:
    """Refuses the statements that use them, even if SQLite has a function of the same name."""

    def __init__(self) -> None:
        self._functions: Set[str] = set()
        self._collations: Set[str] = set()

    def register(self, name: str, function: object, collation: bool = False) -> None:
        """Add a name, or remove it if `function` is None."""
        names = self._collations if collation else self._functions
        if function is None:
            names.discard(name.upper())
        else:
            names.add(name.upper())

    def check(self, statement: Statement) -> None:
        """Raise NotSupportedError if a statement uses one of them."""
        text = statement.sql.upper()
        if not any(name in text for name in self._functions | self._collations):
            return
        tokens = ["", *all_tokens(text), ""]
        for before, token, after in zip(tokens, tokens[1:], tokens[2:]):
            name = unquote(token)
            table = before in _BEFORE_TABLE or before == "ON" and statement.verb == "CREATE"
            called = after == "(" and not table or token in _OPERATORS
            collates = before == "COLLATE" and name in self._collations
            if called and name in self._functions or collates:
                raise _refusal(name.lower())


def _refusal(name: str) -> sqlite3.Error:
    return _Refusal(f"{name} is defined in Python, which the nodes that run statements cannot call")


class _Refusal(sqlite3.NotSupportedError, sqlite3.OperationalError):
    """sqlite3 raises the latter for a function that fails or is missing."""
