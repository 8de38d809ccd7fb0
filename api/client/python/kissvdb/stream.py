"""The stream of changes, and live views made from it."""

from __future__ import annotations

import json
import time
from base64 import urlsafe_b64decode
from dataclasses import replace
from typing import Any, AsyncGenerator, Dict, List, Optional, Sequence, Tuple, Union

from .call import FOREVER, MAX_PAUSE, Call, Options
from .core import MORE_PATIENCE, PATIENCE, Core, Deadline, Watch
from .errors import AccessDenied, Error
from .http import split
from .models import Event, Filter, View, encode, given, moment
from .request import Request

SILENCE = 25.0  # nodes send something every 15 s

Offset = Union[int, str]  # "now" and "oldest" are offsets, too
Frame = Tuple[str, Optional[int], Dict[str, Any]]  # type, id and data


class Reopen(Exception):
    """Ends a connection whose node has not failed."""


def selection(
    types: Optional[Sequence[str]] = None,
    key_prefix: Optional[str] = None,
    collection: Optional[str] = None,
    filter: Optional[Filter] = None,
    tables: Optional[Sequence[str]] = None,
) -> Dict[str, str]:
    """Return the parameters that select events."""
    return given(
        types=names(types),
        key_prefix=key_prefix,
        collection=collection,
        filter=None if filter is None else encode(filter).decode(),
        tables=names(tables),
    )


def names(these: Optional[Sequence[str]]) -> Optional[str]:
    return these if these is None or isinstance(these, str) else ",".join(these)


async def stream(
    core: Core,
    options: Options,
    wanted: Dict[str, str],
    after: Offset,
    snapshot: bool = False,
    progress: bool = False,
) -> AsyncGenerator[Event, None]:
    """Yield events from one node after the other, until the client is closed."""
    place = Place(after, snapshot)
    request = Request("GET", "/v1/stream")
    call = Call(core, replace(options, timeout=FOREVER), request)
    while True:
        e, works = call.pick(leader=False)
        began, start = time.monotonic(), place.at
        watch = Watch(core, None if options.only else e, FOREVER, MORE_PATIENCE, SILENCE)
        try:
            credential = core.credential()
            query = {"progress": "1", **wanted, **place.query(options.least())}
            ask = replace(request, query=query, credential=credential)
            reply = await core.open(e, ask, {}, watch)
            try:
                await call.check(e, reply)
                cluster = reply.headers.get("kiss-cluster", "")
                place.opened(int(reply.headers.get("kiss-offset", 0)), cluster, credential)
                async for kind, id, data in frames(split(reply.parts())):
                    if kind == "expired" and callable(core.api_key):
                        raise Reopen
                    event = place.take(kind, id, data)
                    if event is None:
                        continue
                    options.session.saw(cluster, event.offset)
                    # A view waits for the end of a transaction. If its last event is not selected,
                    # nodes of version 0.2 report that only after 15 s, but at once on a new
                    # connection.
                    waits = snapshot and event.tx and event.offset < event.tx[1]
                    if progress or place.complete or event.type != "progress":
                        yield event
                    watch.deadline = time.monotonic() + PATIENCE if waits else FOREVER
            finally:
                core.release(reply.connection)
            raise ConnectionError("the stream has ended")
        except (Reopen, Deadline):
            continue
        except (Error, OSError) as error:
            if core.closed:
                return
            if place.at != start or time.monotonic() - began > MAX_PAUSE:
                call.attempts = 1  # what failed before is over
            pause = call.next(e, works, error)
        await core.net.sleep(pause)


class Place:
    """Where a stream is, over all its connections."""

    def __init__(self, after: Offset, snapshot: bool) -> None:
        self.at = after  #: the last event; 0 = a snapshot must come first, if one is wanted
        self.snapshot = snapshot
        self.complete = False  #: the last event has ended a snapshot
        self._scope: Optional[Tuple[str, Any]] = None  # cluster and rights of the last connection

    def query(self, least: int) -> Dict[str, str]:
        """Return the parameters to continue from here."""
        if self.snapshot:
            resume = {"lastEventId": str(self.at)} if self.at else {}
            return {"snapshot": "1", "min_offset": str(least), **resume}
        if self.at == "now":  # which is not before what this client has seen
            return {"since": "now", "min_offset": str(least)}
        return {"since": str(self.at)}

    def opened(self, offset: int, cluster: str, credential: str) -> None:
        """Note at which offset and for whom a node has opened the stream."""
        if self.at == "now":
            self.at = offset  # now is then, from now on
        before, self._scope = self._scope, (cluster, rights(credential))
        if self.snapshot and self.at and before not in (None, self._scope):
            self.at = 0  # the snapshot was that of other data
            raise Reopen

    def take(self, kind: str, id: Optional[int], data: Dict[str, Any]) -> Optional[Event]:
        """Return the event in a frame, unless the user need not know it."""
        self.complete = False
        if kind == "hello":
            return None
        if kind == "expired":
            raise AccessDenied("unauthorized", "the token has expired")
        if kind == "snapshot":
            self.at = 0
            return Event(kind, data["offset"], data)
        if kind in ("caught_up", "progress"):
            self.complete = self.snapshot and self.at == 0
            self.at = offset = data["head"] if kind == "caught_up" else data["offset"]
            return Event("progress", offset, data)
        if kind == "gap":
            self.at = offset = data["to_offset"]
            return Event(kind, offset, data)
        if id is None and not (self.snapshot and self.at == 0):
            return None  # news of a newer server
        if id is not None:
            if isinstance(self.at, int) and id <= self.at:
                return None  # it came before
            self.at = id
        tx = (data["tx"][0], data["tx"][1]) if "tx" in data else None
        return Event(kind, data["offset"], data["data"], moment(data["ts_ms"]), tx)


def rights(credential: str) -> Any:
    """Return what is equal for credentials with the same rights.

    Of a token, these are the claims without those that a renewal changes.
    """
    try:
        claims = json.loads(urlsafe_b64decode(credential.split(".")[1] + "=="))
        return {name: claims[name] for name in claims.keys() - {"exp", "iat", "nbf", "jti"}}
    except (IndexError, ValueError, AttributeError):
        return credential


async def frames(lines: AsyncGenerator[bytes, None]) -> AsyncGenerator[Frame, None]:
    """Parse server-sent events."""
    kind, id, data = "", None, b""
    async for line in lines:
        name, _, value = line.partition(b":")
        value = value[1:] if value.startswith(b" ") else value
        if name == b"event":
            kind = value.decode()
        elif name == b"id":
            id = int(value) if value else None
        elif name == b"data":
            data += value
        elif not line and (kind or data):
            yield kind, id, json.loads(data)
            kind, id, data = "", None, b""


async def view(core: Core, options: Options, wanted: Dict[str, str]) -> AsyncGenerator[View, None]:
    """Yield a part of the store, and again after each change."""
    events = stream(core, options, wanted, 0, snapshot=True, progress=True)
    now: Optional[View] = None
    loading = False
    pending: List[Event] = []  # of a transaction whose end has not arrived
    try:
        async for event in events:
            if event.type == "snapshot":
                now, loading, pending = View(event.offset, {}, {}, event), True, []
                continue
            assert now is not None  # a snapshot comes first
            if loading:
                apply(now, event)
                loading = event.type != "progress"
                if not loading:
                    yield now
                continue
            if event.type != "progress":
                # The last event of a transaction may not be selected.
                if commit(now, pending, event.offset - 1):
                    yield now
                pending.append(event)
            if commit(now, pending, event.offset):
                yield now
    finally:
        await events.aclose()


def commit(now: View, pending: List[Event], offset: int) -> bool:
    """Apply the pending events if their transaction has ended at or before an offset."""
    if not pending:
        return False
    last = pending[-1]
    end = last.tx[1] if last.tx else last.offset
    if offset < end:
        return False
    for event in pending:
        apply(now, event)
    now.offset, now.change, now.changes = end, last, pending.copy()
    pending.clear()
    return True


def apply(now: View, event: Event) -> None:
    """Bring a view up to date."""
    if event.type == "state_updated":
        now.items[event.key] = event
    elif event.type == "state_deleted":
        now.items.pop(event.key, None)
    elif event.type in ("vector_added", "vector_upserted", "vector_updated"):
        now.vectors[event.collection, event.id] = event
    elif event.type == "vector_deleted":
        now.vectors.pop((event.collection, event.id), None)
    elif event.type == "vector_collection_deleted":
        for at in [at for at in now.vectors if at[0] == event.collection]:
            del now.vectors[at]
