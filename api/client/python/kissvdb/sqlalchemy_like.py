"""A case-sensitive LIKE, written as a GLOB whose pattern the node computes from that of LIKE."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from .dbapi.parse import Statement, all_tokens, token_starts, unquote

# These tokens continue a pattern, because they bind more tightly than LIKE, or are part of a name.
_CONTINUING = {*"|&+-*/%~.", "COLLATE"}

# These tokens could continue a pattern in a way that _end_of_pattern does not follow.
_UNCLEAR = {"<", ">", "OVER", "FILTER"}

# Afterwards no digit follows an opening bracket, so such pairs can serve as placeholders.
_LITERALS = [("[", "[[]"), ("*", "[*]"), ("?", "[?]")]
_WILDCARDS = [("%", "*"), ("_", "?")]
_RESERVED = "[]*?1234"  # the characters that cannot be the escape character


def has_like(sql: str) -> bool:
    """Report whether a text uses LIKE, as an operator or as a function."""
    return "LIKE" in all_tokens(sql.upper()) or _calls_like(sql)


def with_glob(statement: Statement) -> Statement:
    """Return the statement with a GLOB for each LIKE, or raise NotSupportedError."""
    sql = statement.sql
    if "LIKE" not in sql.upper() or not has_like(sql):
        return statement
    if statement.verb in ("CREATE", "ALTER"):
        raise _refusal("a LIKE in the schema")
    if _calls_like(sql):
        raise _refusal("the function like")
    starts = token_starts(sql)
    tokens = [*all_tokens(sql), ""]
    gaps = [sql[a + len(t) : b] for t, a, b in zip(tokens, starts, [*starts[1:], len(sql)])]
    words = [token.upper() for token in tokens]
    for like in (i for i, word in enumerate(words) if word == "LIKE"):
        end = _end_of_pattern(words, like + 1)
        escape = None
        if words[end] == "ESCAPE":
            escape = _escape_character(tokens[end + 1 : _end_of_pattern(words, end + 1)])
            tokens[end : end + 2] = "", ""
        before, after = _conversion(escape)
        tokens[like] = f"GLOB {before}"
        tokens[end - 1] += after
    return replace(statement, sql="".join(token + gap for token, gap in zip(tokens, gaps)))


def _calls_like(sql: str) -> bool:
    """Report whether a parenthesis directly follows the name like, which may be quoted."""
    tokens = zip(all_tokens(sql), token_starts(sql))
    ends = [at + len(token) for token, at in tokens if unquote(token).upper() == "LIKE"]
    return any(sql.startswith("(", end) for end in ends)


def _end_of_pattern(words: list[str], start: int) -> int:
    """Return the position of the first word after the operand that begins at `start`."""
    depth, complete = 0, False
    for at in range(start, len(words)):
        word = words[at]
        if word in ("(", "CASE"):
            depth, complete = depth + 1, True
        elif depth:
            depth -= word in (")", "END")
        elif word in _UNCLEAR or word == "NOT" and not complete:
            break
        elif word in _CONTINUING:
            complete = False
        elif complete:
            return at
        else:
            complete = True
    raise _refusal("this pattern, unless it is in parentheses")


def _escape_character(tokens: list[str]) -> str:
    escape = unquote(tokens[0]) if len(tokens) == 1 and tokens[0].startswith("'") else ""
    if len(escape) != 1 or escape in _RESERVED:
        raise _refusal(f"an ESCAPE that is not a literal character, or is one of {_RESERVED}")
    return escape


def _conversion(escape: str | None) -> tuple[str, str]:
    """Return the SQL before and after a pattern of LIKE that converts it to a pattern of GLOB."""
    steps = _replacing(_LITERALS)
    if escape is None:
        steps += _replacing(_WILDCARDS)
    else:
        placeholders = [("[1", escape), ("[2", "%"), ("[3", "_")]
        steps += _replacing([(escape + character, pair) for pair, character in placeholders])
        # A pattern that ends in the escape character matches nothing, as does an open bracket.
        steps += [("(", " || '[4')"), *_replacing([(escape + "[4", "["), ("[4", "")])]
        steps += _replacing([(escape, ""), *_WILDCARDS, *placeholders])
    return "".join(before for before, _ in reversed(steps)), "".join(after for _, after in steps)


def _replacing(pairs: list[tuple[str, str]]) -> list[tuple[str, str]]:
    return [("replace(", f", {_quote(old)}, {_quote(new)})") for old, new in pairs]


def _quote(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _refusal(what: str) -> sqlite3.Error:
    return sqlite3.NotSupportedError(f"PRAGMA case_sensitive_like cannot apply to {what}")
