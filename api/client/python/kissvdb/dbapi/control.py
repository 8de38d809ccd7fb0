"""Statements that begin or end a transaction or a savepoint."""

from __future__ import annotations

import re
import sqlite3
from typing import NamedTuple, Optional

from .parse import Statement, unquote

_KEYWORDS = ("BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE")

# Matches a word but TO, or a quoted token. A quotation mark that is not closed is a token alone.
_NAME = r"""(?!TO$)[0-9A-Z_\x80-\U0010ffff].*|["'`\[].+"""


class Control(NamedTuple):
    verb: str  #: begin, commit, rollback, savepoint, release or rollback_to
    mode: str = ""  #: of begin: deferred or immediate
    name: str = ""  #: of the savepoint, without quotes and with ASCII letters in lower case


def parse_control(statement: Statement) -> Optional[Control]:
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
        accept(_NAME)  # SQLite ignores it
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
