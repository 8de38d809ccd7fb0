"""Operations as HTTP requests."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Dict, Mapping, Optional
from urllib.parse import quote

from .errors import InvalidRequest


class Kind(Enum):
    """How a request without an answer may be repeated."""

    READ = 1  # with any node
    WRITE = 2  # with the same key
    MANAGE = 3  # not at all


@dataclass(frozen=True)
class Request:
    """An operation as an HTTP request. It is the same for all attempts."""

    method: str
    path: str  #: escaped
    body: Optional[bytes] = None
    query: Mapping[str, str] = field(default_factory=dict)
    kind: Kind = Kind.READ
    headers: Mapping[str, str] = field(default_factory=dict)
    strict: bool = True  #: the node refuses names that it does not know
    tentative: bool = False  #: the caller has a fallback, so `overloaded` is final
    credential: Optional[str] = None  #: None = the current one of the client


def reading(at: str, body: Optional[bytes] = None, **query: Any) -> Request:
    """Return a request that changes nothing. Parameters that are None are not sent."""
    return Request("GET" if body is None else "POST", at, body, texts(query))


def writing(method: str, at: str, body: Optional[bytes] = None, **query: Any) -> Request:
    """Return a request that takes effect once."""
    return Request(method, at, body, texts(query), Kind.WRITE)


def texts(query: Mapping[str, Any]) -> Dict[str, str]:
    return {
        name: "true" if value is True else str(value)
        for name, value in query.items()
        if value is not None
    }


def path(*names: str) -> str:
    """Return the escaped path below /v1 for these names."""
    for name in names:
        if not name:
            raise InvalidRequest("invalid_argument", "a key, an id or a collection is empty")
    # Dot segments have a special meaning, so their dots are escaped.
    return "/v1/" + "/".join(
        quote(n, safe="") if n.strip(".") else n.replace(".", "%2E") for n in names
    )
