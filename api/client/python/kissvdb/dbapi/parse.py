"""What a driver must know of SQL: where statements end, how they begin, and their parameters."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache

_TOKEN = re.compile(
    r"""
      [ \t\r\n\f\ufeff]+ | --[^\n]* | /\*.*?(?:\*/|\Z)
    | ( (?:'[^']*')+ | (?:"[^"]*")+ | (?:`[^`]*`)+ | \[[^\]]*\]
      | \?[0-9]* | [:@]?[\w$\x80-\U0010ffff]+ | . )
    """,
    re.VERBOSE | re.DOTALL,
)
_TRIGGER = re.compile(r"(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP |TEMPORARY )?TRIGGER\b")

# The number of leading tokens to keep, which is enough to parse pragmas and transaction control.
HEAD_TOKENS = 8
MAX_CACHED_LENGTH = 1 << 14
MAX_PARAMETERS = 32766


@dataclass(frozen=True)
class Statement:
    """A statement, which need not be valid."""

    sql: str
    tokens: tuple[str, ...]  #: the first HEAD_TOKENS tokens
    parameters: tuple[str | None, ...]  #: the parameter names in order, with None for a plain ?

    @property
    def head(self) -> tuple[str, ...]:
        """The first tokens, in upper case."""
        return tuple(token.upper() for token in self.tokens)

    @property
    def verb(self) -> str:
        return self.tokens[0].upper() if self.tokens else ""

    @property
    def is_dml(self) -> bool:
        return self.verb in ("INSERT", "UPDATE", "DELETE", "REPLACE")

    @property
    def drops_table(self) -> bool:
        return self.head[:2] == ("DROP", "TABLE")

    def pragma(self) -> tuple[str, str]:
        """Return the name of a pragma and the first token of its value, if it has one."""
        rest = self.head[3:] if self.head[2:3] == (".",) else self.head[1:]
        # SQLite also accepts == in place of =, and a plus sign before the value.
        values = (word for word in rest[2:] if word not in ("=", "+"))
        name, value = rest[0] if rest else "", next(values, "")
        if not value:
            return unquote(name), ""
        return unquote(name), unquote(value) or "0"  # SQLite takes an empty string for 0.


def unquote(token: str) -> str:
    if token.startswith(("'", '"', "`")):
        return token[1:-1].replace(token[0] * 2, token[0])
    return token[1:-1] if token.startswith("[") else token


def split(script: str) -> Iterator[Statement]:
    """Yield the statements of a script, except empty ones."""
    if "\0" in script:
        raise sqlite3.ProgrammingError("the query contains a null character")
    tokens: list[str] = []
    start = end = 0
    for match in _TOKEN.finditer(script):
        token = match[1]
        if token == ";" and not _in_trigger(tokens):
            if tokens:
                yield _statement(script[start:end], tokens)
            tokens = []
        elif token:
            start, end = start if tokens else match.start(), match.end()
            tokens.append(token)
    if tokens:
        yield _statement(script[start:end], tokens)


def all_tokens(sql: str) -> list[str]:
    return [token for token in _TOKEN.findall(sql) if token]


def token_starts(sql: str) -> list[int]:
    """Return the position of each token that `all_tokens` returns."""
    return [match.start() for match in _TOKEN.finditer(sql) if match[1]]


def _in_trigger(tokens: list[str]) -> bool:
    """Report whether the tokens begin a trigger, whose body ends with "; END"."""
    begins = _TRIGGER.match(" ".join(tokens[:6]).upper())
    return bool(begins) and " ".join(tokens[-2:]).upper() != "; END"


def _statement(sql: str, tokens: list[str]) -> Statement:
    names: list[str | None] = []
    seen: set[str] = set()
    for token in tokens:
        if token == "?":
            names.append(None)
        elif token[0] == "?":
            position = int(token[1:])
            if not 1 <= position <= MAX_PARAMETERS:
                message = f"variable number must be between ?1 and ?{MAX_PARAMETERS}"
                raise sqlite3.OperationalError(message)
            names += [None] * (position - len(names))
            names[position - 1] = names[position - 1] or token
        elif token[0] in ":@$" and len(token) > 1 and token not in seen:
            seen.add(token)
            names.append(token)
    return Statement(sql, tuple(tokens[:HEAD_TOKENS]), tuple(names))


def parse(sql: str) -> Statement:
    """Return the only statement of a text."""
    if not isinstance(sql, str):
        raise TypeError(f"the statement must be str, not {type(sql).__name__}")
    return _parse(sql) if len(sql) <= MAX_CACHED_LENGTH else _parse.__wrapped__(sql)


@lru_cache(maxsize=256)
def _parse(sql: str) -> Statement:
    statements = list(split(sql))
    if len(statements) > 1:
        raise sqlite3.ProgrammingError("You can only execute one statement at a time.")
    return statements[0] if statements else Statement("", (), ())
