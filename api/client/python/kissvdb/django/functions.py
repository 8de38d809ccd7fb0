"""Django's functions as SQL. $0, $1 and $2 are the arguments that are not constants."""

from collections.abc import Callable
from functools import partial
from typing import Any

from ..dbapi import OperationalError
from .regex import failure, search, unless_nul
from .zones import shift

_FRACTION = "CAST(round(('0'||substr($0,20,7))*1e6) AS INT)"
_DECIMALS = "replace(printf('.%06d',@),'.000000','')"
_CODES = dict(year="Y", month="m", day="d", iso_year="G", week="V", iso_week_day="u")
_DATE_PARTS = {part: f"strftime('%{code}',@)+0" for part, code in _CODES.items()}
_DATE_PARTS |= dict(quarter="(strftime('%m',@)+2)/3", week_day="strftime('%w',@)+1")
_TIME_PARTS = {part: f"strftime('%{part[0].upper()}',@)+0" for part in ("hour", "minute", "second")}
_TIME_PARTS["microsecond"] = _FRACTION
_DATES = {part: f"date(@,'start of {part}')" for part in ("year", "month", "day")}
_DATES["quarter"] = "date(@,'start of year',((strftime('%m',@)-1)/3*3)||' months')"
_DATES["week"] = "date(@,'-6 days','weekday 1')"
_CLOCKS = dict(hour="%H:00:00", minute="%H:%M:00", second="%H:%M:%S")
_TIMES = {part: f"strftime('{clock}',@)" for part, clock in _CLOCKS.items()}
_DATETIMES = {part: f"strftime('%F {clock}',@)" for part, clock in _CLOCKS.items()}
_DATETIMES |= {part: f"{date}||' 00:00:00'" for part, date in _DATES.items()}
_CASTS = dict(date="date(@)", time=f"time(@)||{_DECIMALS.replace('@', _FRACTION)}")

# SQLite and Django agree only on these forms. SQLite also takes numbers, "now" and February 30.
_CLOCK = r"([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d*)?"
_MATCHES = "printf('%s',$0)=$0 AND [regexp]('^@$',$0)"  # A blob or a text with a NUL does not.
_IS_DATE = "date($0,'+0 days')=$0 AND date($0)>'0001'"
_IS_TIME = _MATCHES.replace("@", _CLOCK)
_IS_DATETIME = _MATCHES.replace("@", rf".{{10}} {_CLOCK}((\+|-)[0-9:]*)?")
_IS_DATETIME += " AND " + _IS_DATE.replace("$0", "substr($0,1,10)")
_MALFORMED = failure("KissVDB needs a valid date or time of the right type here")
_IN_RANGE = f"coalesce(nullif(max(@,'0001'),'0001'),{failure('date value out of range')})"
_SECONDS = "substr($0,1,19)"
_DATED = "('2000-01-01 '||$0)"


def _by_form(results: dict[str, str]) -> str:
    """Return the result for the form that $0 has. Fail if it has none and is not NULL."""
    cases = " ".join(f"WHEN {form} THEN {result}" for form, result in results.items())
    return f"CASE {cases} WHEN $0 NOTNULL THEN {_MALFORMED} END"


def _local(templates: dict[str, str], kind: str, _: Any, zone: str = "", stored: str = "") -> str:
    """Put $0 in place of a template's @: in another zone, and without its fraction."""
    if kind not in templates:
        raise OperationalError(f"Unsupported lookup type: {kind!r}")
    result = local = templates[kind].replace("@", _SECONDS)
    if zone and stored and zone != stored:
        moved = f"datetime({_SECONDS},{shift('$0', zone, stored)}||' seconds')"
        local = templates[kind].replace("@", _IN_RANGE.replace("@", moved))
    results = {_IS_DATE: result} if kind in _DATE_PARTS and not stored else {}
    results[_IS_DATETIME] = "NULL" if templates is _TIME_PARTS else local
    takes_times = templates in (_TIMES, _TIME_PARTS)
    return _by_form(results | {_IS_TIME: result.replace("$0", _DATED) if takes_times else "NULL"})


def _add(sign: str) -> str:
    """Move $0 by $1 microseconds as Python does: a date moves only by the whole days."""
    date = _IN_RANGE.replace("@", f"date($0,({sign}($1/86400000000-($1%86400000000<0)))||' days')")
    micros = f"({_FRACTION}{sign}$1)"
    seconds = f"{micros}/1000000-({micros}%1000000<0)"
    moved = _IN_RANGE.replace("@", f"datetime({_SECONDS},({seconds})||' seconds')")
    decimals = _DECIMALS.replace("@", f"({micros}%1000000+1000000)%1000000")
    return _by_form({_IS_DATETIME: f"{moved}||{decimals}", _IS_DATE: date, _IS_TIME: "NULL"})


def _difference(time: str, *forms: str) -> str:
    """Return the microseconds from $1 to $0, which must have the same form."""
    micros = f"(unixepoch({_SECONDS})*1000000+{_FRACTION})".replace("$0", time)
    results = {f"{form} AND {_swap(form)}": f"{micros}-{_swap(micros)}" for form in forms}
    return _by_form(results | {"$1 ISNULL": "NULL"})


def _swap(template: str) -> str:
    return "$1".join(part.replace("$1", "$0") for part in template.split("$0"))


def _variance(lost_degrees: int) -> str:
    """Return a variance. Its sums are exact, because their difference may be tiny."""
    total = "decimal_sum(decimal($0))$1"
    squares = "decimal_sum(decimal_mul(decimal($0),decimal($0)))$1"
    spread = f"decimal_sub(decimal_mul(count($0)$1,{squares}),decimal_mul({total},{total}))"
    return f"CAST({spread} AS REAL)/count($0)$1/(count($0)$1-{lost_degrees})"


_BITWISE = dict(BIT_AND="min", BIT_OR="max", BIT_XOR="sum")  # what each applies to a bit
_BITS = "|".join(f"((@($0>>{bit}&1)$1&1)<<{bit})" for bit in range(64))
_BY_ZERO = failure("division by zero")
_IS_VOID = "$0+$1 ISNULL OR 'real' IN (typeof($0),typeof($1)) AND 0 NOT IN ($0,$1)"
_MOVES = "typeof($1)='integer'"  # The types of the values tell times from microseconds.
_ARITHMETIC = {
    "+": _by_form({_IS_VOID: "NULL", _MOVES: _add("+"), _swap(_MOVES): _swap(_add("+"))}),
    "-": _by_form({_IS_VOID: "NULL", _MOVES: _add("-")}),
    "*": "$0*$1",
    "/": f"CAST($0 AS REAL)/iif($1=0 AND $0 NOTNULL,{_BY_ZERO},$1)",
}
_PADDING = "substr(replace(hex(zeroblob($1)),'00',$2),1,max($1-length($0),0))"
_KEPT = "iif($1<0,max(length($0)+$1,0),$1)"
_REVERSAL = "SELECT $0||'','' UNION ALL SELECT substr(_a,2),substr(_a,1,1)||_b FROM _r WHERE _a>''"
_HEX = "substr(hex(randomblob(8)),1,%d)"

#: A template, or a function that returns one. The parameter _ of such a function is no constant.
FUNCTIONS: dict[str, str | Callable[..., str]] = {
    "DJANGO_DATE_EXTRACT": partial(_local, _DATE_PARTS | _TIME_PARTS),
    "DJANGO_DATETIME_EXTRACT": partial(_local, _DATE_PARTS | _TIME_PARTS),
    "DJANGO_TIME_EXTRACT": partial(_local, _TIME_PARTS),
    "DJANGO_DATE_TRUNC": partial(_local, _DATES),
    "DJANGO_DATETIME_TRUNC": partial(_local, _DATETIMES),
    "DJANGO_TIME_TRUNC": partial(_local, _TIMES),
    "DJANGO_DATETIME_CAST_DATE": partial(_local, _CASTS, "date"),
    "DJANGO_DATETIME_CAST_TIME": partial(_local, _CASTS, "time"),
    "DJANGO_TIMESTAMP_DIFF": _difference("$0", _IS_DATETIME, _IS_DATE),
    "DJANGO_TIME_DIFF": _difference(_DATED, _IS_TIME),
    "DJANGO_FORMAT_DTDELTA": lambda operator, _, __: _ARITHMETIC[operator],
    "DJANGO_REGEXP": lambda _, pattern, lookup: search(pattern, ignore_case=lookup == "iregex"),
    "BITXOR": "($0|$1)-($0&$1)",
    "COT": f"iif($0=0,{_BY_ZERO},1/tan($0))",
    "LPAD": unless_nul("$0||$2", f"substr({_PADDING}||$0,1,{_KEPT})"),
    "RPAD": unless_nul("$0||$2", f"substr($0||{_PADDING},1,{_KEPT})"),
    "RAND": f"(random()&{2**53 - 1})/{2**53}.0",
    "REPEAT": "iif($1 NOTNULL,replace(hex(zeroblob($1)),'00',$0),NULL)",
    "REVERSE": unless_nul("$0", f"(WITH _r(_a,_b) AS ({_REVERSAL}) SELECT _b FROM _r WHERE _a='')"),
    "UUIDV4": f"lower({_HEX % 12}||4||{_HEX % 3}||substr('89ab',(random()&3)+1,1)||{_HEX % 15})",
}

#: In these templates, $1 stands for the clauses FILTER and OVER.
AGGREGATES = {k: _BITS.replace("@", f) for k, f in _BITWISE.items()}
AGGREGATES |= {"VAR_POP": _variance(0), "VAR_SAMP": _variance(1), "ANY_VALUE": "min($0)$1"}
AGGREGATES |= {"STDDEV_POP": f"sqrt({_variance(0)})", "STDDEV_SAMP": f"sqrt({_variance(1)})"}

MISSING = {"MD5", "SHA1", "SHA224", "SHA256", "SHA384", "SHA512", "UUIDV7"}
