"""Replaces the calls of Django's Python functions, which the nodes cannot run, by plain SQL."""

import re
from collections.abc import Mapping
from inspect import signature
from typing import Any

from ..dbapi import NotSupportedError, OperationalError
from ..dbapi.parse import _TOKEN, all_tokens, parse, unquote
from .functions import AGGREGATES, FUNCTIONS, MISSING

_NAMES = {*FUNCTIONS, *AGGREGATES, *MISSING}
MENTION = re.compile(rf"\b({'|'.join(_NAMES)}|REGEXP)\b(?!\")", re.IGNORECASE)
_AGGREGATION = "|".join([*AGGREGATES, r"AVG|COUNT|MIN|MAX|\w*SUM|TOTAL|\w*GROUP_\w+|\w+_AGG|OVER"])
_BEFORE_TABLES = {".", "EXISTS", "INTO", "RECURSIVE", "REFERENCES", "TABLE", "VIEW", "WITH"}
_SIMPLE = re.compile(r'\(([?:]?[\w.]+|("[^"]*"\.?)+)\)')


def expand(sql: str, params: Any = ()) -> tuple[str, Any]:
    """Return a statement that the nodes can run, and its parameters."""
    if not MENTION.search(sql):
        return sql, params
    expansion = _Expansion(sql, params)
    sql = expansion.until()
    if isinstance(params, Mapping) or len(params) != expansion.count:
        return sql, params
    return sql, params[: len(parse(sql).parameters)]  # The last ones may have been constants.


def outline(sql: str) -> str:
    """Reduce each expansion in a statement to the quoted names in it."""
    parts, matches = [], _TOKEN.finditer(sql)
    for match in matches:
        names, depth = [], int(sql.startswith("(+(", match.start()))
        while depth:
            token = next(matches)[0]
            depth += (token == "(") - (token == ")")
            names.append(token if token.startswith('"') else "0")
        parts.append(f"({','.join(dict.fromkeys(names))})" if names else match[0])
    return "".join(parts)


class _Expansion:
    """Reads a statement once. Its parameters get numbers, so that they can be repeated."""

    def __init__(self, sql: str, params: Any) -> None:
        matches = [match for match in _TOKEN.finditer(sql) if match[1]]
        starts = [0, *(match.end() for match in matches)]
        self._spaces = [sql[start : match.start()] for start, match in zip(starts, matches)]
        self._tokens = [*(match[1] for match in matches), ""]
        self._words = [token.upper() for token in self._tokens]
        self._params, self._at, self.count = params, 0, 0

    def until(self, *ends: str) -> str:
        """Return the expanded text up to one of some tokens, outside of any parentheses."""
        parts = []
        while self._tokens[self._at] not in ("", *ends):
            parts += [self._spaces[self._at], self._item()]
        return "".join(parts)

    def _take(self) -> str:
        token = self._tokens[self._at]
        self._at += bool(token)
        return token

    def _item(self) -> str:
        before, name, token = self._words[self._at - 1], self._words[self._at], self._take()
        if token == "(":
            return f"({self.until(')')}{self._take()}"
        if token == "?":
            self.count += 1
            return f"?{self.count}"
        if name == "REGEXP":  # An expansion has this name in brackets.
            raise NotSupportedError("REGEXP differs from Python's on KissVDB: use the lookup regex")
        if name not in _NAMES or self._tokens[self._at] != "(" or before in _BEFORE_TABLES:
            return token
        if name in MISSING:
            raise NotSupportedError(f"KissVDB has no function {name}: compute the value in Python")
        return f"(+({self._call(name)}))"  # Like a function's result, this has no affinity.

    def _call(self, name: str) -> str:
        start, values, template = self._at - 1, [], AGGREGATES.get(name) or FUNCTIONS[name]
        while self._take() in ("(", ","):
            values.append(f"({self.until(',', ')').strip()})")
        values += [""] if name in AGGREGATES else []
        while name in AGGREGATES and self._words[self._at] in ("FILTER", "OVER"):
            values[-1] += f" {self._take()} {self._item()}"
        if not isinstance(template, str):
            given = signature(template).bind(*values).arguments.items()
            template = template(*(k[0] == "_" or self._constant(k, sql) for k, sql in given))
            values = [sql for key, sql in given if key[0] == "_"]
        elif sum(sql != "()" for sql in values) != len({*re.findall(r"\$\d", template)}):
            raise OperationalError(f"wrong number of arguments to function {name}()")
        # A subquery evaluates an argument once, but cannot aggregate or be part of the schema.
        aggregates = any(re.fullmatch(_AGGREGATION, word) for word in self._words[start : self._at])
        nest, columns = not aggregates and self._words[0] not in ("CREATE", "ALTER"), []
        for i, sql in enumerate(values):
            repeated = template.count(f"${i}") > 1 and not _SIMPLE.fullmatch(sql)
            if repeated and {"RANDOM", "RANDOMBLOB"} & {*all_tokens(sql.upper())}:
                raise NotSupportedError(f"KissVDB cannot pass a random value to {name}")
            if repeated and nest:
                columns.append(f"{sql} AS _{i}")
                values[i] = f"_{i}"
        body = re.sub(r"\$(\d)", lambda match: values[int(match[1])], template)
        return f"SELECT {body} FROM (SELECT {','.join(columns)})" if columns else body

    def _constant(self, name: str, sql: str) -> Any:
        match = re.fullmatch(r"\(*(?:\?(\d+)|:(\w+)|((?:'[^']*')+)|NULL)\)*", sql)
        if not match:
            raise NotSupportedError(f"KissVDB needs a constant as the {name}, not an expression")
        if match[1] or match[2]:
            return self._params[match[2] or int(match[1]) - 1]
        return match[3] and unquote(match[3])
