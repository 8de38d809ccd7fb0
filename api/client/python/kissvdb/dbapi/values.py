"""Parameters, results and errors, converted as the module sqlite3 does."""

from __future__ import annotations

import math
import re
import sqlite3
from collections.abc import Callable, Mapping
from datetime import time
from decimal import Decimal
from typing import Any
from uuid import UUID

from ..errors import Error, new_error
from ..models import param
from .limits import MAX_VALUE_BYTES
from .parse import Statement

Converter = Callable[[bytes], Any]

_INFINITY = Decimal("9e999")  # JSON has no infinity, so use SQLite's notation.

# The exception class for each primary result code of SQLite. The default is OperationalError.
_CLASSES: dict[str, type[sqlite3.Error]] = {
    "CONSTRAINT": sqlite3.IntegrityError,
    "MISMATCH": sqlite3.IntegrityError,
    "TOOBIG": sqlite3.DataError,
    "INTERNAL": sqlite3.InternalError,
    "CORRUPT": sqlite3.DatabaseError,
    "AUTH": sqlite3.DatabaseError,
    "MISUSE": sqlite3.InterfaceError,
    "RANGE": sqlite3.InterfaceError,
}


def bind(statement: Statement, parameters: Any) -> dict[str, Any]:
    """Return the body of a request, given a sequence or a mapping of parameters."""
    names = statement.parameters
    if isinstance(parameters, Mapping):
        values = [_lookup(parameters, name, i) for i, name in enumerate(names, 1)]
    elif not hasattr(parameters, "__getitem__"):
        raise sqlite3.ProgrammingError("parameters are of unsupported type")
    elif len(parameters) != len(names):
        raise sqlite3.ProgrammingError(
            f"Incorrect number of bindings supplied. The current statement uses {len(names)}, "
            f"and there are {len(parameters)} supplied."
        )
    else:
        values = [parameters[i] for i in range(len(names))]
    return {"sql": statement.sql, "params": [_adapt(v, i) for i, v in enumerate(values, 1)]}


def _lookup(parameters: Mapping[str, Any], name: str | None, position: int) -> Any:
    if name is None:
        raise sqlite3.ProgrammingError(
            f"Binding {position} has no name, but you supplied a dictionary (which has only names)."
        )
    try:
        return parameters[name[1:]]
    except LookupError:
        message = f"You did not supply a value for binding parameter {name}."
        raise sqlite3.ProgrammingError(message) from None


def _adapt(value: Any, position: int) -> Any:
    value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
    if isinstance(value, int) and not -(1 << 63) <= value < 1 << 63:
        raise OverflowError("Python int too large to convert to SQLite INTEGER")
    if isinstance(value, float) and not math.isfinite(value):
        return None if math.isnan(value) else _INFINITY if value > 0 else -_INFINITY
    if value is None or isinstance(value, (int, float, time, Decimal, UUID)):
        return param(value)
    try:
        value = value if isinstance(value, str) else memoryview(value)
    except TypeError:
        raise sqlite3.ProgrammingError(
            f"Error binding parameter {position}: type '{type(value).__name__}' is not supported"
        ) from None
    # A node would refuse the value too, but would end the transaction.
    if size_of(value) > MAX_VALUE_BYTES:
        excess = f"parameter {position} has {size_of(value)} bytes, and the limit is 8 MiB"
        raise new_error("sqlite_error", f"string or blob too big: {excess}", "SQLITE_TOOBIG")
    return param(value)


def size_of(value: object) -> int:
    """Return the number of bytes of a text or blob, or 0 for any other value."""
    if isinstance(value, str):
        return len(value if value.isascii() else value.encode(errors="surrogatepass"))
    return memoryview(value).nbytes if isinstance(value, (bytes, bytearray, memoryview)) else 0


def column_name(column: str, detect_types: int) -> str:
    """Return the name of a column without the type in "name [type]"."""
    return re.split(r" ?\[", column)[0] if detect_types & sqlite3.PARSE_COLNAMES else column


def converter(column: str, declared: str | None, detect_types: int) -> Converter | None:
    """Return the registered converter for the values of a column, if any."""
    names: list[str] = []
    if detect_types & sqlite3.PARSE_COLNAMES:
        names += re.findall(r"\[([^\[\]]*)\]", column)[:1]
    if detect_types & sqlite3.PARSE_DECLTYPES and declared:
        names += re.split(r"[ (]", declared)[:1]
    return next(filter(None, (sqlite3.converters.get(name.upper()) for name in names)), None)


def convert(value: Any, to: Converter | None) -> Any:
    if to is None or value is None:
        return value
    data = value if isinstance(value, bytes) else str(value).encode()
    return to(data) if data else None


def translate(error: Error) -> sqlite3.Error:
    """Return the exception of sqlite3 for an error of the client."""
    name, message = error.sqlite_code, error.message if error.sqlite_code else str(error)
    if error.code == "payload_too_large":
        name = "SQLITE_TOOBIG"
    if error.code == "transaction_ended":
        message += "; call rollback()"
    name = name or "SQLITE_ERROR"
    translated = _CLASSES.get(name.split("_")[1], sqlite3.OperationalError)(message)
    vars(translated).update(sqlite_errorname=name, sqlite_errorcode=getattr(sqlite3, name, None))
    return translated
