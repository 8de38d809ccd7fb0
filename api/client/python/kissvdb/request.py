"""Operations as HTTP requests."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Dict, Mapping, Optional
from urllib.parse import quote

from .errors import InvalidRequest


class Kind(Enum):
    """How a request that got no response may be retried."""

    READ = 1  # on any node
    WRITE = 2  # with the same idempotency key
    MANAGE = 3  # only if it certainly had no effect


@dataclass(frozen=True)
class Request:
    """An operation in HTTP form. It is the same for all attempts."""

    method: str
    path: str  #: escaped
    body: Optional[bytes] = None
    query: Mapping[str, str] = field(default_factory=dict)
    kind: Kind = Kind.READ
    headers: Mapping[str, str] = field(default_factory=dict)
    strict: bool = True  #: the node refuses unknown parameters and members
    tentative: bool = False  #: the caller has a fallback, so `overloaded` is final
    grace: float = 0  #: how long after the deadline a pending attempt may go on
    credential: Optional[str] = None  #: None = the client's current one


def read_request(at: str, body: Optional[bytes] = None, **query: Any) -> Request:
    """Return a read-only request. Parameters that are None are omitted."""
    return Request("GET" if body is None else "POST", at, body, query_values(query))


def write_request(method: str, at: str, body: Optional[bytes] = None, **query: Any) -> Request:
    """Return a write request, which takes effect once."""
    return Request(method, at, body, query_values(query), Kind.WRITE)


def query_values(query: Mapping[str, Any]) -> Dict[str, str]:
    return {
        name: "true" if value is True else str(value)
        for name, value in query.items()
        if value is not None
    }


def path(*names: str) -> str:
    """Return the escaped path below /v1 with these segments."""
    for name in names:
        if not name:
            raise InvalidRequest("invalid_argument", "a key, an id or a collection is empty")
    # Dot segments have a special meaning, so their dots are escaped.
    return "/v1/" + "/".join(
        quote(n, safe="") if n.strip(".") else n.replace(".", "%2E") for n in names
    )
