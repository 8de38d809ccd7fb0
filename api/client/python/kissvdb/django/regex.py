"""Python's regular expressions, in the smaller syntax of the nodes."""

import re
import sys
from functools import cache, lru_cache
from importlib import import_module
from typing import Any

from ..dbapi import NotSupportedError

_parser = import_module("re._parser")
_compiler = import_module("re._compiler")

# The classes of all letters and of all digits are too large for a pattern on the nodes. A pattern
# that has one of them therefore fails on a text with one of these characters.
_UNKNOWN = {"": "(?!)", r"\d": r"(?![0-9])\d", r"\w or \b": r"[^\0-\x7f]"}


def failure(message: str) -> str:
    """Return an SQL expression that fails with a message. RAISE works only in triggers."""
    return f"json_extract('0','{message}')"


def unless_nul(text: str, result: str) -> str:
    """Return a result, or fail on a NUL, which SQLite's functions take for the end of a text."""
    return f"iif(instr({text},char(0)),{failure('KissVDB cannot process a NUL here')},{result})"


def search(pattern: str | None, ignore_case: bool) -> str:
    """Return an SQL expression that tells what re.search would about the text $0."""
    if pattern is None:
        return "NULL"
    parsed = _parser.parse(str(pattern), re.IGNORECASE if ignore_case else 0)
    nodes = "" if parsed.state.flags & re.ASCII else repr(parsed)
    large = r"\w or \b" if re.search("_WORD|_BOUND", nodes) else r"\d" if "_DIGIT" in nodes else ""
    found = unless_nul("$0", f"[regexp]('{_sequence(parsed, parsed.state.flags, large, True)}',$0)")
    unknown = _ranges(re.compile(f"(?:{_UNKNOWN[large]})+"), "")
    cause = f"KissVDB cannot match {large} beyond ASCII: begin with (?a), or list the characters"
    return f"iif($0 GLOB '*[{unknown}]*',{failure(cause)},{found})" if large else found


def _sequence(nodes: Any, flags: int, large: str, last: bool) -> str:
    """Translate parsed nodes. `last` tells whether nothing follows them in the pattern."""
    end = len(nodes) - 1
    parts = (_node(c, v, flags, large, last and i == end) for i, (c, v) in enumerate(nodes))
    return f"({''.join(parts)})"


def _node(code: Any, value: Any, flags: int, large: str, last: bool) -> str:
    kind = str(value if str(code) == "AT" else code)
    if kind == "LITERAL" and value and not flags & re.IGNORECASE:
        return _escape(chr(value))
    if kind in ("LITERAL", "NOT_LITERAL", "ANY", "IN"):
        state = _parser.State()
        state.flags = flags
        atom = _parser.SubPattern(state, [(code, value)])
        run = (_parser.MAX_REPEAT, (1, _parser.MAXREPEAT, atom))
        ranges = _ranges(_compiler.compile(_parser.SubPattern(state, [run])), large)
        return ranges if len(ranges) == 1 else f"[{ranges}]" if ranges else "(.^)"
    if kind == "BRANCH":
        return f"({'|'.join(_sequence(branch, flags, large, last) for branch in value[1])})"
    if kind == "SUBPATTERN" and not value[1] & (re.ASCII | re.UNICODE):
        return _sequence(value[3], (flags | value[1]) & ~value[2], large, last)
    if kind in ("MAX_REPEAT", "MIN_REPEAT"):
        least, most, body = value
        item = _sequence(body, flags, large, last and most == 1)
        required = f"{item}{{{least}}}" if least else ""
        if most == _parser.MAXREPEAT:
            return f"{item}+" if least == 1 else f"{required}{item}*"
        return required + (f"({item}?){{{most - least}}}" if most > least else "")
    anchors = {"AT_BEGINNING_STRING": "^", "AT_BOUNDARY": r"\b", "AT_END_STRING": last and "$"}
    if not flags & re.MULTILINE:
        anchors |= {"AT_BEGINNING": "^", "AT_END": last and r"\n?$"}
    if not anchors.get(kind):
        raise NotSupportedError(
            f"KissVDB cannot match this regular expression ({kind}): it has no backreferences, "
            r"lookarounds, atomic groups, \B, (?a:...) or anchors of lines, and $ must come last"
        )
    return str(anchors[kind])


@lru_cache(maxsize=1024)
def _ranges(run: re.Pattern[str], large: str) -> str:
    """Return the ranges of the characters that Python matches, for a class on the nodes."""
    ends = ((_escape(found[0]), _escape(found[-1])) for found in run.findall(_alphabet(large)))
    return "".join(first if first == last else f"{first}-{last}" for first, last in ends)


@cache
def _alphabet(large: str) -> str:
    codes = (*range(1, 0xD800), *range(0xE000, sys.maxunicode + 1))
    return re.sub(_UNKNOWN[large], "", "".join(map(chr, codes)))


def _escape(char: str) -> str:
    return char if char.isalnum() or not char.isascii() else f"\\x{ord(char):02x}"
