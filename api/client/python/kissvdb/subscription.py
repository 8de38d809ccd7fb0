"""Subscriptions to server-sent events, which streams and live queries are built on."""

from __future__ import annotations

import json
import threading
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Mapping
from dataclasses import replace
from typing import Any, Generic, TypeVar

from .call import FOREVER
from .core import LONG_CHECK_INTERVAL, Core, DeadlineExceeded, Watchdog
from .errors import AccessDenied, Error
from .http import Connection
from .nodes import Destination
from .options import Options
from .reconnect import StreamCall
from .request import Request
from .sse import frames

T = TypeVar("T")

IDLE_TIMEOUT = 25.0  # nodes send a keepalive every 15 s


class Reopen(Exception):
    """Ends a connection without marking its node as failed."""


class Stop:
    """Ends a stream, also from another thread."""

    def __init__(self) -> None:
        self.requested = False
        self._connection: Connection | None = None
        self._lock = threading.Lock()

    def request(self) -> None:
        with self._lock:
            self.requested = True
            if self._connection:
                self._connection.transport.interrupt()

    def attach(self, connection: Connection | None) -> None:
        """Set the connection that the stream reads."""
        with self._lock:
            self._connection = connection
        if self.requested:
            self.request()


class Feed(ABC, Generic[T]):
    """The state that a stream or a live query keeps across its connections."""

    at: object  #: the position, which changes when a connection makes progress

    @abstractmethod
    def next_request(self) -> Request:
        """Prepare for a connection, and return its request."""

    @abstractmethod
    def opened(self, headers: Mapping[str, str], credential: str) -> None:
        """Record that a node has accepted the request."""

    @abstractmethod
    def advance(self, kind: str, id: int | None, data: dict[str, Any]) -> T | None:
        """Advance past a frame and return its item, or None if it is to be skipped."""

    def consumed(self) -> None:
        """Record that the consumer has asked for the next item."""

    def deadline(self) -> float:
        """Return when to open the connection again, unless another frame has arrived."""
        return FOREVER


async def subscribe(
    core: Core, options: Options, feed: Feed[T], stop: Stop | None = None
) -> AsyncGenerator[T]:
    """Yield the items of a feed, failing over from node to node, until the client is closed."""
    call, stop = StreamCall(core, options, feed.next_request()), stop or Stop()
    while not stop.requested and not core.closed:
        credential = await call.credential()
        if credential is None:
            continue
        e, healthy = call.pick(Destination.NEAR)
        start, probed = feed.at, None if options.only else e
        watchdog = Watchdog(core, probed, FOREVER, LONG_CHECK_INTERVAL, IDLE_TIMEOUT, local=True)
        try:
            attempt = replace(feed.next_request(), credential=credential)
            response = await core.open(e, attempt, call.insistence.headers(e), watchdog)
            try:
                stop.attach(response.connection)
                await call.check(e, response)
                feed.opened(response.headers, credential)
                async for kind, id, data in frames(response.parts()):
                    if kind == "expired" and callable(options.api_key):
                        raise Reopen
                    if kind == "expired":
                        raise AccessDenied("unauthorized", "the token has expired")
                    if id is None and not data.lstrip().startswith(b"{"):
                        continue  # No node sends such an event, but a proxy may, as a keepalive.
                    item = feed.advance(kind, id, json.loads(data))
                    if item is not None:
                        yield item
                        feed.consumed()
                    watchdog.deadline = feed.deadline()
            finally:
                stop.attach(None)
                core.release(response.connection)
            raise ConnectionError("the stream has ended")
        except (Reopen, DeadlineExceeded):
            call.reopen()
        except (Error, OSError) as error:
            if core.closed or stop.requested:
                return
            await call.recover(e, healthy, error, advanced=feed.at != start)
