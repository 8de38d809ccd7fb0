"""A DB-API 2.0 (PEP 249) driver that takes the place of the module sqlite3.

    from kissvdb import dbapi

    connection = dbapi.connect(["http://a:9917", "http://b:9917"])
    with connection:
        connection.execute("INSERT INTO users (name) VALUES (?)", ["Ann"])

It shares its exception classes, adapters and converters with sqlite3. docs/PYTHON.md lists the
differences.
"""

from sqlite3.dbapi2 import (
    PARSE_COLNAMES,
    PARSE_DECLTYPES,
    Binary,
    DatabaseError,
    DataError,
    Date,
    DateFromTicks,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    Time,
    TimeFromTicks,
    Timestamp,
    TimestampFromTicks,
    Warning,
    register_adapter,
    register_converter,
)

from .connection import Connection
from .cursor import Cursor, Row
from .session import LEGACY_TRANSACTION_CONTROL

apilevel = "2.0"
paramstyle = "qmark"  # "named" works too
threadsafety = 2  # threads may share a connection, but not a cursor

sqlite_version_info = (3, 54, 0)  #: the nodes have at least this version
sqlite_version = ".".join(map(str, sqlite_version_info))

connect = Connection

__all__ = [
    "LEGACY_TRANSACTION_CONTROL",
    "PARSE_COLNAMES",
    "PARSE_DECLTYPES",
    "Binary",
    "Connection",
    "Cursor",
    "DataError",
    "DatabaseError",
    "Date",
    "DateFromTicks",
    "Error",
    "IntegrityError",
    "InterfaceError",
    "InternalError",
    "NotSupportedError",
    "OperationalError",
    "ProgrammingError",
    "Row",
    "Time",
    "TimeFromTicks",
    "Timestamp",
    "TimestampFromTicks",
    "Warning",
    "apilevel",
    "connect",
    "paramstyle",
    "register_adapter",
    "register_converter",
    "sqlite_version",
    "sqlite_version_info",
    "threadsafety",
]
