"""Exceptions."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager


class Error(Exception):
    """The base class of the client's errors. Subclasses group the codes by how to handle them."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(code, message)
        self.code = code  #: one of the codes in docs/HTTP.md
        self.message = message
        self.sqlite_code = ""  #: SQLite's result code, if any, such as SQLITE_CONSTRAINT_UNIQUE
        self.status = 0  #: the HTTP status, or 0 if there was no response
        #: index of the refused operation of a transaction or batch
        self.operation: int | None = None
        self.offset = 0  #: the offset that the error reflects, if it depends on the data
        self.node = ""  #: id of the node that responded
        self.leader = ""  #: URL of the leader, if relevant and known
        self.request_id = ""  #: id of the request in the node's log
        #: the results of the items that `upsert_many` or `delete_many` completed before it failed
        self.results: list[Error | None] = []

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class InvalidRequest(Error):
    """The request is invalid, and retrying it unchanged cannot succeed."""


class AccessDenied(Error):
    """The API key or token is missing, wrong or expired, or does not grant this access."""


class NotFound(Error):
    """The item or collection does not exist."""


class Conflict(Error):
    """The data is not as expected, the name or id is in use, or the SQL transaction is over.

    A transaction that has ended, or whose reads are outdated, can be run again. The client itself
    raises this error with the codes `locked`, `lock_lost`, `claim_lost` and `switch_held`.
    """


class Unavailable(Error):
    """No node could serve the request in time. Nothing was written."""


class UnknownOutcome(Error):
    """A write got no response and may have taken effect.

    If it was made with `using(key=...)`, repeat it with the same key to learn the outcome. It never
    takes effect twice.
    """


_CLASSES: dict[str, type[Error]] = {
    "invalid_argument": InvalidRequest,
    "dim_mismatch": InvalidRequest,
    "sqlite_error": InvalidRequest,
    "payload_too_large": InvalidRequest,
    "unsupported_media_type": InvalidRequest,
    "unprocessable": InvalidRequest,
    "idempotency_mismatch": InvalidRequest,
    "unauthorized": AccessDenied,
    "forbidden": AccessDenied,
    "not_found": NotFound,
    "revision_mismatch": Conflict,
    "already_exists": Conflict,
    "rows_mismatch": Conflict,
    "documents_mismatch": Conflict,
    "out_of_range": Conflict,
    "wrong_type": Conflict,
    "transaction_ended": Conflict,
    "switch_held": Conflict,
    "SQLITE_BUSY_SNAPSHOT": Conflict,
    "request_timeout": Unavailable,
    "no_leader": Unavailable,
    "stale_read": Unavailable,
    "overloaded": Unavailable,
    "rate_limited": Unavailable,
    "timeout": Unavailable,
    "insufficient_storage": Unavailable,
    "unavailable": Unavailable,
    "unreachable": Unavailable,
    "unknown_outcome": UnknownOutcome,
}

# Maps the messages with which a node recommends another route to messages that recommend a method.
_WRONG_METHOD = {
    "the statement only reads: send it to /v1/sql/query": (
        "the statement only reads: run it with db.query"
    ),
    "the statement writes: queries only read, /v1/sql/exec writes": (
        "the statement writes: run it with db.execute"
    ),
}


def new_error(code: str, message: str, sqlite_code: str | None = None) -> Error:
    """Return an error of the class for its code."""
    message = _WRONG_METHOD.get(message, message)
    error = _CLASSES.get(sqlite_code or "", _CLASSES.get(code, Error))(code, message)
    error.sqlite_code = sqlite_code or ""
    return error


@contextmanager
def explain_missing_route(action: str) -> Iterator[None]:
    """Replace the NotFound of an older node that lacks the route for an action.

    Callers would mistake it for a missing collection.
    """
    try:
        yield
    except NotFound as error:
        if error.message.startswith("no such route"):
            message = f"the node cannot {action} until it is upgraded"
            raise Error("method_not_allowed", message) from error
        raise
