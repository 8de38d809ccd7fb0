"""Operations as HTTP requests."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from numbers import Integral
from typing import Any
from urllib.parse import quote
from uuid import UUID

from .arguments import Name
from .errors import Error, InvalidRequest

MAX_STATEMENT_TIMEOUT = 7 * 24 * 3600.0
# How long the nodes let a transaction last, unless it was begun with a statement timeout.
TRANSACTION_LIFETIME = 300.0
_RUNS_SQL = {"/v1/sql/exec", "/v1/sql/query", "/v1/sql/commit", "/v1/sql/redo"}
_UNRESERVED = re.compile(r"[A-Za-z0-9_.~-]*")


class Kind(Enum):
    """How a request that got no response may be retried."""

    READ = 1  # Retry on any node.
    WRITE = 2  # Retry with the same idempotency key.
    MANAGE = 3  # Retry only if the request certainly had no effect.


@dataclass
class SQLCall:
    """The SQL-specific state that a request keeps across its attempts."""

    busy_timeout: float | None = None  #: how many seconds it waits for the write lock
    after: str = ""  #: the position of the transaction's previous statement
    may_draft: bool = False
    redo: Callable[[], Awaitable[None]] | None = None  #: resends unreplicated statements
    answer: Mapping[str, str] = field(default_factory=dict)  #: the headers of the last response
    began: float = field(default_factory=time.monotonic)

    def headers(self, attempt: int) -> dict[str, str]:
        """Return the headers of an attempt.

        Only the first attempt may be answered as a draft, before replication. A retry must go
        through the Raft log, which decides which attempt counts.
        """
        headers = {"Kiss-Step": self.after} if self.after else {}
        if self.after and self.may_draft and attempt == 1:
            headers["Kiss-Drafts"] = "allow"
        if self.busy_timeout is not None:
            left = self.busy_timeout - (time.monotonic() - self.began)
            headers["Kiss-Busy-Timeout"] = str(max(round(left * 1000), 0))
        return headers

    def waited_enough(self, error: Error) -> bool:
        """Report whether `error` means the busy timeout has elapsed, allowing for clock drift."""
        if self.busy_timeout is None or error.sqlite_code != "SQLITE_BUSY":
            return False
        return time.monotonic() - self.began >= self.busy_timeout * 7 / 8


@dataclass
class Request:
    """An operation in HTTP form. It is the same for all attempts, and must not be changed.

    The class is not frozen, because a frozen instance takes several times as long to create.
    """

    method: str
    path: str  #: the URL-escaped path
    body: bytes | None = None
    query: Mapping[str, str] = field(default_factory=dict)
    kind: Kind = Kind.READ
    headers: Mapping[str, str] = field(default_factory=dict)
    media_type: str = "application/json"  #: the type of the body
    strict: bool = True  #: whether the node should refuse unknown parameters and fields
    #: Disables retries after `overloaded`, because the caller has a fallback.
    tentative: bool = False
    #: Whether an earlier call with the same idempotency key may have taken effect.
    in_doubt: bool = False
    credential: str = field(default="", repr=False)  #: the API key or token of one attempt
    sql: SQLCall | None = None
    #: If set, the call may be combined with other calls. The value is the key of a read, or the
    #: transaction operation of a write without its body.
    shares: str | Mapping[str, Any] | None = None

    def for_attempt(self, query: Mapping[str, str], credential: str) -> Request:
        """Return a copy with another query and credential, in less time than `replace` takes."""
        fields: dict[str, Any] = {**vars(self), "query": query, "credential": credential}
        return Request(**fields)

    def target(self) -> str:
        """Return the path with the query string."""
        query = query_values(self.query)
        pairs = [f"{escape(str(name))}={escape(text)}" for name, text in query.items()]
        at = as_text(self.path)
        return f"{at}?{'&'.join(pairs)}" if pairs else at

    def transfers_file(self) -> bool:
        """Report whether the request is an upload or a download, which stands for a CALL."""
        return self.path.startswith("/v1/file/")

    def has_sql_call(self) -> bool:
        """Report whether a statement is a CALL. Parsing the request covers `Client.call` too."""
        if self.transfers_file():
            return True
        if not self.path.startswith("/v1/sql/"):
            return False
        try:
            body = json.loads(self.body or b"")
            return any(s["sql"].startswith("CALL ") for s in body.get("statements") or [body])
        except (ValueError, LookupError, TypeError, AttributeError):
            return False

    def statement_timeout(self, wanted: float) -> float:
        """Return the timeout to send, or 0. It never shortens a transaction's lifetime."""
        extends = self.path == "/v1/sql/begin" and wanted > TRANSACTION_LIFETIME
        return wanted if extends or self.path in _RUNS_SQL else 0


def read_request(at: str, body: bytes | None = None, **query: Any) -> Request:
    """Return a read-only request. Parameters that are None are omitted."""
    return Request("GET" if body is None else "POST", at, body, query_values(query))


def write_request(method: str, at: str, body: bytes | None = None, **query: Any) -> Request:
    """Return a write request, which takes effect once."""
    return Request(method, at, body, query_values(query), Kind.WRITE)


def get_request(at: str, key: Name | None) -> Request:
    """Return a request that reads an item. It may be combined if `key` is given."""
    return Request("GET", at, shares=as_name(key))


def item_request(
    method: str, at: str, body: bytes | None, query: Mapping[str, Any], **operation: Any
) -> Request:
    """Return a put or delete request. If it is combined, it is sent as `operation`.

    A write with a precondition is never combined, because its refusal would fail the whole
    transaction.
    """
    shares = None if query.get("if_revision") is not None else {**with_names(operation), **query}
    return Request(method, at, body, query_values(query), Kind.WRITE, shares=shares)


def query_values(query: Mapping[str, Any]) -> dict[str, str]:
    return {name: as_text(value) for name, value in query.items() if value is not None}


def as_text(value: object) -> str:
    """Return an argument as it appears in a URL, a header or a key.

    As in JSON, a subclass of str or int stands for its value. `str` and f-strings would give the
    name of an enum's member.
    """
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    return int.__repr__(value) if isinstance(value, int) else str(value)


def as_name(value: Any) -> Any:
    """Return the text of a key, an id or a collection's name that is an integer or a UUID.

    Other types stay as they are, so that a node can say which item of a batch is wrong.
    """
    if isinstance(value, str):
        return value
    stands_for_text = isinstance(value, (Integral, UUID)) and not isinstance(value, bool)
    return as_text(value) if stands_for_text else value


def with_names(operation: Mapping[str, Any]) -> dict[str, Any]:
    """Return the members of an operation, with its key, id and collection as text."""
    return {k: as_name(v) if k in ("key", "id", "collection") else v for k, v in operation.items()}


def document_key(collection: Name, id: Name) -> str:
    """Return the key under which a document is stored."""
    return f"doc:{as_text(collection)}:{as_text(id)}"


def path(*segments: Name) -> str:
    """Return the escaped path below /v1 with these segments."""
    names = tuple(map(as_name, segments))
    for name in names:
        if not isinstance(name, str):
            rule = "a key, an id or a collection must be a string, an integer or a UUID"
            raise InvalidRequest("invalid_argument", f"{rule}, not {type(name).__name__}")
        if not name:
            raise InvalidRequest("invalid_argument", "a key, an id or a collection is empty")
    # Dot segments have a special meaning, so their dots are escaped.
    return "/v1/" + "/".join([escape(n) if n.strip(".") else n.replace(".", "%2E") for n in names])


def escape(text: str) -> str:
    """Escape a part of a URL. Most parts need no change, which `quote` is slow to find out."""
    return text if _UNRESERVED.fullmatch(text) else quote(text, safe="")
