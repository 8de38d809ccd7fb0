"""A stray is a canceled write that may still take effect as part of a shared request."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import unquote

from .errors import Unavailable
from .request import Kind, Request, document_key
from .transport import Net, Signal


class Stray(NamedTuple):
    key: str
    settled: Signal  #: set when the shared request ends or will be retried without the write
    context: object  #: the process or event loop in which the group runs


class Target(NamedTuple):
    """A key that a request may write, or the prefix of such keys."""

    key: str
    is_prefix: bool = False

    def covers(self, key: str) -> bool:
        return key.startswith(self.key) if self.is_prefix else key == self.key


class Strays:
    """Tracks the canceled writes that may still take effect. It is thread-safe.

    A client shares it with all clients derived from it. A later write to the same key must wait, or
    the canceled write could overwrite it.
    """

    def __init__(self, net: Net) -> None:
        self._net = net
        self._all: set[Stray] = set()

    def add(self, request: Request, settled: Signal) -> None:
        """Record a canceled write, given its standalone request. Reads are ignored."""
        if request.kind is Kind.WRITE:
            self._all.add(Stray(_targets(request)[0].key, settled, self._net.context()))

    def before(self, request: Request) -> list[Stray]:
        """Return the canceled writes still in flight for keys that `request` may write."""
        if not self._all or request.kind is not Kind.WRITE:
            return []
        for stray in self._all.copy():
            if stray.settled.is_set() or stray.context != self._net.context():
                self._all.discard(stray)
        targets = _targets(request)
        return [stray for stray in self._all.copy() if any(t.covers(stray.key) for t in targets)]

    async def wait(self, request: Request, deadline: float) -> None:
        """Wait for canceled writes to the keys of `request`. Raise Unavailable at `deadline`."""
        for stray in self.before(request):
            if not await stray.settled.wait(deadline - time.monotonic()):
                raise Unavailable("timeout", f"an earlier write to {stray.key!r} has not ended")


def _targets(request: Request) -> list[Target]:
    """Return the keys that `request` may write. Parsing the request covers `Client.call` too."""
    path = request.path.partition("?")[0]
    posts = request.method == "POST"
    if posts and path in ("/v1/tx", "/v1/state/batch_put"):
        try:
            return [_target_of(op) for op in json.loads(request.body or b"")["operations"]]
        except (ValueError, LookupError, TypeError, AttributeError):
            return []  # A malformed request writes nothing.
    model, name, id, *_ = [*map(unquote, path.split("/")[2:]), "", "", ""]
    if model == "state":
        return [Target(name)]
    return [_document(name, "" if posts else id)] if model == "doc" else []


def _target_of(operation: Mapping[str, Any]) -> Target:
    if operation.get("op", "").startswith("doc."):
        return _document(operation["collection"], operation.get("id", ""))
    return Target(operation.get("key", ""))


def _document(collection: str, id: str) -> Target:
    """Return a target that covers one document, or the whole collection if `id` is empty."""
    return Target(document_key(collection, id), is_prefix=not id)
