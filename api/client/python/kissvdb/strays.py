"""Writes whose calls have returned while their groups may still apply them."""

from __future__ import annotations

import json
import time
from typing import Any, List, Mapping, NamedTuple, Set
from urllib.parse import unquote

from .errors import Unavailable
from .request import Kind, Request, document_key
from .transport import Net, Signal


class Stray(NamedTuple):
    key: str
    settled: Signal  #: is set when the group has ended, or goes on without the write
    context: object  #: the process or event loop in which the group runs


class Target(NamedTuple):
    """A key that a request may write, or the prefix of such keys."""

    key: str
    is_prefix: bool = False

    def covers(self, key: str) -> bool:
        return key.startswith(self.key) if self.is_prefix else key == self.key


class Strays:
    """Holds the strays of a client and of those derived from it. Several threads may use it.

    A later write to the key of a stray waits, because the group could otherwise overwrite it.
    """

    def __init__(self, net: Net) -> None:
        self._net = net
        self._all: Set[Stray] = set()

    def add(self, request: Request, settled: Signal) -> None:
        """Record the write that a request would have made alone. Reads are ignored."""
        if request.kind is Kind.WRITE:
            self._all.add(Stray(_targets(request)[0].key, settled, self._net.context()))

    def before(self, request: Request) -> List[Stray]:
        """Return the unsettled strays of the keys that a request may write."""
        if not self._all or request.kind is not Kind.WRITE:
            return []
        for stray in self._all.copy():
            if stray.settled.is_set() or stray.context != self._net.context():
                self._all.discard(stray)
        targets = _targets(request)
        return [stray for stray in self._all.copy() if any(t.covers(stray.key) for t in targets)]

    async def wait(self, request: Request, deadline: float) -> None:
        """Wait until the strays before a request are settled, or raise Unavailable."""
        for stray in self.before(request):
            if not await stray.settled.wait(deadline - time.monotonic()):
                raise Unavailable("timeout", f"an earlier write to {stray.key!r} has not ended")


def _targets(request: Request) -> List[Target]:
    """Return the targets of a write. They come from the request, to cover `Client.call` too."""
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
    """Return the target of a document, or that of the whole collection if `id` is empty."""
    return Target(document_key(collection, id), is_prefix=not id)
