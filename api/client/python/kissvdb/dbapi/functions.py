"""The functions and collations that a program has registered, which the nodes cannot call."""

from __future__ import annotations

import sqlite3

from .parse import Statement, all_tokens, unquote

# Each of these operators calls the function with the same name.
_OPERATORS = {"GLOB", "LIKE", "MATCH", "REGEXP"}

# After these tokens, a name followed by a parenthesis is a table, not a function call.
_BEFORE_TABLE = {".", "EXISTS", "INTO", "REFERENCES", "TABLE", "VIEW"}


class Functions:
    """Refuses statements that use a registered name, even if SQLite has such a function too."""

    def __init__(self) -> None:
        self._functions: set[str] = set()
        self._collations: set[str] = set()

    def register(self, name: str, function: object, collation: bool = False) -> None:
        """Add a name, or remove it if `function` is None."""
        names = self._collations if collation else self._functions
        if function is None:
            names.discard(name.upper())
        else:
            names.add(name.upper())

    def check(self, statement: Statement) -> None:
        """Raise NotSupportedError if `statement` uses a registered function or collation."""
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
    """Also an OperationalError, which sqlite3 raises for a function that fails or is missing."""
