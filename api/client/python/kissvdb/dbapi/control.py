"""Statements that begin or end a transaction or a savepoint."""

from __future__ import annotations

import re
import sqlite3
from typing import NamedTuple

from .parse import Statement, unquote

_KEYWORDS = ("BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE")

# Matches any word except TO, or a quoted name. It does not match an unclosed quotation mark, which
# is a token of one character.
_NAME = r"""(?!TO$)[0-9A-Z_\x80-\U0010ffff].*|["'`\[].+"""


class Control(NamedTuple):
    verb: str  #: begin, commit, rollback, savepoint, release or rollback_to
    mode: str = ""  #: deferred or immediate, if the verb is begin
    name: str = ""  #: the savepoint name, without quotes and with ASCII letters in lower case


def parse_control(statement: Statement) -> Control | None:
    """Return what a statement does to the transaction, or None if it is of another kind."""
    if statement.verb not in _KEYWORDS:
        return None
    rest = list(statement.tokens[1:])

    def accept(pattern: str) -> str:
        """Remove and return the next token, if it matches."""
        return rest.pop(0) if rest and re.fullmatch(pattern, rest[0].upper(), re.DOTALL) else ""

    verb = "commit" if statement.verb == "END" else statement.verb.lower()
    mode = name = ""
    if verb == "begin":
        immediate = not accept("DEFERRED") and accept("IMMEDIATE|EXCLUSIVE")
        mode = "immediate" if immediate else "deferred"
    if verb in ("begin", "commit", "rollback") and accept("TRANSACTION"):
        accept(_NAME)  # SQLite ignores the name of a transaction.
    if verb == "rollback" and accept("TO"):
        verb = "rollback_to"
    if verb in ("release", "rollback_to"):
        accept("SAVEPOINT")
    if verb in ("savepoint", "release", "rollback_to"):
        if not rest:
            raise sqlite3.OperationalError("incomplete input")
        name = re.sub("[A-Z]", lambda letter: letter[0].lower(), unquote(accept(_NAME)))
    if rest:
        raise sqlite3.OperationalError(f'near "{rest[0]}": syntax error')
    return Control(verb, mode, name)
