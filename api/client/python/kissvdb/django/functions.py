"""Django's functions as SQL. $0, $1 and $2 are the arguments that are not constants."""

from typing import Callable, Union

from ..dbapi import OperationalError
from .regex import failure, search, unless_nul
from .zones import shift

_PARTS = dict(year="Y", month="m", day="d", hour="H", minute="M", second="S")
_PARTS |= dict(iso_year="G", week="V", iso_week_day="u")
_NUMBERS = {part: f"strftime('%{code}',@)+0" for part, code in _PARTS.items()}
_NUMBERS |= dict(quarter="(strftime('%m',@)+2)/3", week_day="strftime('%w',@)+1")
_DATES = {
    "year": "date(@,'start of year')",
    "quarter": "date(@,'start of year',((strftime('%m',@)-1)/3*3)||' months')",
    "month": "date(@,'start of month')",
    "week": "date(@,'-6 days','weekday 1')",
    "day": "date(@)",
}
_CLOCKS = dict(hour="%H:00:00", minute="%H:%M:00", second="%H:%M:%S")
_TIMES = {part: f"strftime('{clock}',@)" for part, clock in _CLOCKS.items()}
_DATETIMES = {part: f"strftime('%F {clock}',@)" for part, clock in _CLOCKS.items()}
_DATETIMES |= {part: f"{date}||' 00:00:00'" for part, date in _DATES.items()}


def _local(templates: dict[str, str], kind: str, zone: str = "", stored: str = "") -> str:
    """Put $0 in place of a template's @: in another zone, and without its fraction."""
    if kind not in templates:
        raise OperationalError(f"Unsupported lookup type: {kind!r}")
    time = "substr($0,1,19)"
    if zone and stored and zone != stored:
        moved = _in_range(f"datetime({time},{shift('$0', zone, stored)}||' seconds')")
        time = f"iif(date({time}) NOTNULL,{moved},NULL)"
    return templates[kind].replace("@", time)


def _in_range(time: str) -> str:
    """Return a time, or fail outside the years 1 to 9999, as Python does."""
    return f"coalesce(nullif(max({time},'0001'),'0001'),{failure('date value out of range')})"


def _fraction(time: str) -> str:
    return f"CAST(round(('0'||substr({time},20,7))*1e6) AS INT)"


def _decimals(microseconds: str) -> str:
    return f"replace(printf('.%06d',{microseconds}),'.000000','')"


def _add(time: str, sign: str, duration: str) -> str:
    """Return a date or a time, moved as Python does: a date moves only by the whole days."""
    days = f"{sign}({duration}/86400000000-({duration}%86400000000<0))"
    date = _in_range(f"date({time},({days})||' days')")
    micros = f"({_fraction(time)}{sign}{duration})"
    seconds = f"{micros}/1000000-({micros}%1000000<0)"
    moved = _in_range(f"datetime(substr({time},1,19),({seconds})||' seconds')")
    decimals = _decimals(f"({micros}%1000000+1000000)%1000000")
    return f"iif({time} GLOB '* *',{moved}||{decimals},iif({time} GLOB '*-*',{date},NULL))"


def _variance(lost_degrees: int) -> str:
    """Return a variance. Its sums are exact, because their difference may be tiny."""
    total = "decimal_sum(decimal($0))$1"
    squares = "decimal_sum(decimal_mul(decimal($0),decimal($0)))$1"
    spread = f"decimal_sub(decimal_mul(count($0)$1,{squares}),decimal_mul({total},{total}))"
    return f"CAST({spread} AS REAL)/count($0)$1/(count($0)$1-{lost_degrees})"


_BITWISE = dict(BIT_AND="min", BIT_OR="max", BIT_XOR="sum")  # what each applies to a bit
_BITS = "|".join(f"((@($0>>{bit}&1)$1&1)<<{bit})" for bit in range(64))
_BY_ZERO = failure("division by zero")
_ARITHMETIC = {  # The types of the values tell times, which are text, from microseconds.
    "+": f"CASE typeof($0)||typeof($1) WHEN 'textinteger' THEN {_add('$0', '+', '$1')} "
    f"WHEN 'integertext' THEN {_add('$1', '+', '$0')} WHEN 'integerinteger' THEN $0+$1 END",
    "-": f"CASE typeof($0)||typeof($1) WHEN 'textinteger' THEN {_add('$0', '-', '$1')} "
    "WHEN 'integerinteger' THEN $0-$1 END",
    "*": "$0*$1",
    "/": f"CAST($0 AS REAL)/iif($1=0 AND $0 NOTNULL,{_BY_ZERO},$1)",
}
_NUMBERS["microsecond"] = _fraction("$0")
_EXACT_TIME = {"": f"time(@)||{_decimals(_fraction('$0'))}"}
_MICROSECONDS = f"(unixepoch(substr($0,1,19))*1000000+{_fraction('$0')})"
_DIFFERENCE = f"{_MICROSECONDS}-{_MICROSECONDS.replace('$0', '$1')}"
_DATED = "('2000-01-01 '||$0)"
_PADDING = "substr(replace(hex(zeroblob($1)),'00',$2),1,max($1-length($0),0))"
_KEPT = "iif($1<0,max(length($0)+$1,0),$1)"
_REVERSAL = "SELECT $0||'','' UNION ALL SELECT substr(_a,2),substr(_a,1,1)||_b FROM _r WHERE _a>''"
_HEX = "substr(hex(randomblob(8)),1,%d)"

#: A template, or a function that returns one. The parameter _ of such a function is no constant.
FUNCTIONS: dict[str, Union[str, Callable[..., str]]] = {
    "DJANGO_DATE_EXTRACT": lambda kind, _: _local(_NUMBERS, kind),
    "DJANGO_DATETIME_EXTRACT": lambda kind, _, zone, stored: _local(_NUMBERS, kind, zone, stored),
    "DJANGO_TIME_EXTRACT": lambda kind, _: _local(_NUMBERS, kind).replace("$0", _DATED),
    "DJANGO_DATE_TRUNC": lambda kind, _, zone, stored: _local(_DATES, kind, zone, stored),
    "DJANGO_DATETIME_TRUNC": lambda kind, _, zone, stored: _local(_DATETIMES, kind, zone, stored),
    "DJANGO_TIME_TRUNC": lambda kind, _, zone, stored: _local(_TIMES, kind, zone, stored),
    "DJANGO_DATETIME_CAST_DATE": lambda _, zone, stored: _local(_DATES, "day", zone, stored),
    "DJANGO_DATETIME_CAST_TIME": lambda _, zone, stored: _local(_EXACT_TIME, "", zone, stored),
    "DJANGO_TIMESTAMP_DIFF": _DIFFERENCE,
    "DJANGO_TIME_DIFF": _DIFFERENCE.replace("$0", _DATED).replace("$1", _DATED.replace("$0", "$1")),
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
