"""The documents that locks consist of. docs/RECIPES.md describes the layout."""

from __future__ import annotations

import json
import os
import socket
import time
from dataclasses import replace
from typing import Any, Protocol

from .call import Call, log
from .core import Core
from .errors import AccessDenied, Error, InvalidRequest, NotFound
from .models import View, encode, milliseconds
from .options import Options
from .request import Request, document_key, path, read_request, write_request
from .stream import selection
from .watch import Watch

LOCKS = "locks"  # the collection with the holders and waiters of all locks
MIN_TTL = 0.1
RENEWALS = 3  # how often a lease is renewed within one TTL
# The fraction of a TTL that a holder can rely on, because the store's clock may run 10% fast.
TRUSTED = 0.9


class Lease:
    """The document of a holder or waiter, which is renewed in the background until its release."""

    def __init__(self, core: Core, options: Options, name: str, ttl: float) -> None:
        self._core, self._options, self._name, self._ttl = core, options, name, ttl
        self.id, self.revision, self.token = "", 0, 0
        self.refusal: Error | None = None  #: a permanent error, which a new lease would get too
        self._renewed = 0.0  # when the last successful write was sent
        self._over = False
        self._ended = core.signal()  # set when the lease ends
        self._wake = core.signal()  # set when the lease ends or the line of waiters changes

    @property
    def key(self) -> str:
        return document_key(LOCKS, self.id)

    def remaining(self) -> float:
        """Return how many more seconds the lease is certainly valid. A result of 0 is final."""
        left = self._renewed + TRUSTED * self._ttl - time.monotonic()
        if left <= 0 or self._core.closed:
            self._end()
        return 0 if self._over else left

    def _end(self) -> None:
        self._over = True
        self._ended.set()
        self._wake.set()

    async def _send(self, request: Request, timeout: float) -> Any:
        options = replace(self._options, timeout=timeout)
        return json.loads(await Call(self._core, options, request).read())

    async def create(self) -> None:
        """Join the waiters of the lock."""
        body = encode({"name": self._name, "owner": f"{socket.gethostname()}:{os.getpid()}"})
        request = write_request("POST", path("doc", LOCKS), body, ttl_ms=milliseconds(self._ttl))
        call, self._renewed = Call(self._core, self._options, request), time.monotonic()
        created = json.loads(await call.read())
        self.id, self.revision, self.token = created["id"], created["revision"], call.offset
        # Later reads must see the new document, even if the client uses local reads.
        self._options = replace(self._options, consistency="session")
        if "doc" in created:
            self._core.net.spawn(self._renew())
        else:
            self.refusal = AccessDenied("forbidden", f"the token may not read doc/{LOCKS}")
            self._end()

    async def _renew(self) -> None:
        body = encode({"ttl_ms": milliseconds(self._ttl)})
        request, sent = write_request("POST", path("state", self.key, "touch"), body), self._renewed
        while not await self.wait_ended(sent + self._ttl / RENEWALS):
            sent = time.monotonic()
            try:
                await self._send(request, self.remaining())
                self._renewed = sent
            except NotFound:
                self._end()
            except Exception as error:  # The token function may raise anything.
                log.info("lock %r was not renewed: %s", self._name, error)
                self.refusal = error if isinstance(error, (AccessDenied, InvalidRequest)) else None

    async def wait_ended(self, deadline: float) -> bool:
        """Wait until the lease is lost or released. Return False if `deadline` comes first."""
        while self.remaining():
            if time.monotonic() >= deadline:
                return False
            await self._ended.wait(min(self.remaining(), deadline - time.monotonic()))
        return True

    async def wait_first(self, deadline: float) -> bool:
        """Wait until this lease is first in line. Return False if it ends or time runs out."""
        mine = {"name": self._name}
        request = read_request(path("doc", LOCKS, "find"), encode({"filter": mine, "limit": 1}))
        found = (await self._send(request, self._options.timeout))["documents"]
        first = bool(found) and found[0]["id"] == self.id
        if first or time.monotonic() >= deadline:
            return first and self.remaining() > 0

        def changed(_: Watch, state: View | None) -> None:
            nonlocal first
            if state and self.key not in state.items:
                self._end()
            first = bool(state and min(state.items, default="") == self.key)
            self._wake.set()

        wanted = selection(collection=LOCKS, filter=mine)
        watch = Watch(self._core, self._options, wanted, changed)
        try:
            while True:
                self._wake.clear()
                watch.check()
                if first or not self.remaining() or time.monotonic() >= deadline:
                    return first and self.remaining() > 0
                await self._wake.wait(deadline - time.monotonic())
        finally:
            watch.stop()

    async def release(self) -> bool:
        """Delete the document, and report whether the lease has lasted until now.

        It does not fail, because a document that is left behind expires.
        """
        lasted = self.remaining() > 0
        self._end()
        request = write_request("DELETE", path("doc", LOCKS, self.id))
        try:
            response = await self._send(request, min(self._ttl, self._options.timeout))
        except Error as error:
            log.warning("lock %r is left to expire: %s", self._name, error)
            return lasted
        return lasted and bool(response["deleted"])


class Holder(Protocol):
    """A lock of the blocking client or the asyncio client."""

    @property
    def lease(self) -> Lease: ...
