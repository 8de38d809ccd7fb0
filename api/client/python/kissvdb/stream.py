"""The stream of changes, and live views built on it."""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator, Iterable, Mapping
from typing import Any

from .arguments import Integer, Name
from .call import FOREVER
from .core import CHECK_INTERVAL, Core
from .models import Event, Filter, Sort, View, encode, from_unix_ms, omit_none
from .options import Options
from .request import Request, as_text
from .subscription import Feed, Reopen, Stop, subscribe
from .tokens import grants

Offset = int | str  # "now" and "oldest" are offsets, too


def selection(
    types: Iterable[str] | None = None,
    key_prefix: Name | None = None,
    collection: Name | None = None,
    filter: Filter | None = None,
    tables: Iterable[str] | None = None,
    sort: Sort | None = None,
    limit: Integer | None = None,
) -> dict[str, str]:
    """Return the parameters that select events."""
    return omit_none(
        types=comma_list(types),
        key_prefix=key_prefix,
        collection=collection,
        filter=None if filter is None else encode(filter).decode(),
        tables=comma_list(tables),
        sort=comma_list(sort),
        limit=None if limit is None else as_text(limit),
    )


def comma_list(values: Iterable[str] | None) -> str | None:
    return values if values is None or isinstance(values, str) else ",".join(values)


async def stream(
    core: Core,
    options: Options,
    wanted: dict[str, str],
    after: Offset,
    snapshot: bool = False,
    progress: bool = False,
    stop: Stop | None = None,
    cluster: str = "",
) -> AsyncGenerator[Event]:
    """Yield events, failing over from node to node, until the client is closed."""
    if after and not cluster:
        cluster = options.session.cluster
    cursor = Cursor(options, wanted, after, snapshot, progress, cluster)
    events = subscribe(core, options, cursor, stop)
    try:
        async for event in events:
            yield event
    finally:
        await events.aclose()


class Cursor(Feed[Event]):
    """The position of a stream, across reconnects."""

    def __init__(
        self,
        options: Options,
        wanted: dict[str, str],
        after: Offset,
        snapshot: bool,
        progress: bool,
        cluster: str,
    ) -> None:
        #: The offset of the last event. If `snapshot` is set, 0 means that a snapshot is needed.
        self.at: Offset = after
        self.snapshot = snapshot
        self._options, self._wanted, self._progress = options, wanted, progress
        self._awaited = 0  # the offset that the last connection asked its node to wait for
        self._in_transaction = False  # whether the last event has left its transaction incomplete
        self._cluster = cluster  # the cluster that `at` belongs to, or empty if unknown
        # Whether the position belonged to an unrelated cluster, and the gap event for that has not
        # been yielded yet.
        self._gap_due = False
        self._responder = ""  # the cluster that the last connection named in its header
        self._grants: Any = None  # The permissions of the credential that the last connection used.

    def next_request(self) -> Request:
        self._awaited, self._in_transaction = self._options.required_offset(), False
        query = {"progress": "1", **self._wanted, **self._resume(self._awaited)}
        return Request("GET", "/v1/stream", query=query)

    def deadline(self) -> float:
        # Use a short timeout while a view waits for the end of a transaction. If the transaction's
        # last event is not selected, nodes of version 0.2 report progress only after 15 s, but they
        # report it at once on a new connection.
        waits = self.snapshot and self._in_transaction
        return time.monotonic() + CHECK_INTERVAL if waits else FOREVER

    def _resume(self, min_offset: int) -> dict[str, str]:
        """Return the parameters that resume the stream here."""
        if self.snapshot:
            resume = {"lastEventId": str(self.at)} if self.at else {}
            return {"snapshot": "1", "min_offset": str(min_offset), **resume}
        if self.at == "now":  # "Now" must not precede what this client has already seen.
            return {"since": "now", "min_offset": str(min_offset)}
        return {"since": str(self.at)}

    def opened(self, headers: Mapping[str, str], credential: str) -> None:
        offset, cluster = int(headers.get("kiss-offset", 0)), headers.get("kiss-cluster", "")
        if self.at == "now":
            if not cluster:
                raise ConnectionError("the node has not joined a cluster yet")
            self.at, self._cluster = offset, cluster  # A reconnect resumes from this offset.
        self._responder = cluster
        before, self._grants = self._grants, grants(credential)
        if self.snapshot and self.at and before not in (None, self._grants):
            self.at = 0  # The permissions have changed, so request a new snapshot.
            raise Reopen
        if self._options.required_offset() < self._awaited:
            raise Reopen  # The offset belongs to another cluster, so the node must not wait for it.

    def _handle_hello(self, hello: dict[str, Any]) -> Event | None:
        """Check the cluster id of a new connection, and return a gap event if it has changed.

        The client compares the ids itself, because older nodes ignore the header Kiss-Cluster.
        """
        cluster = self._responder or hello["cluster"]
        if not cluster:
            raise ConnectionError("the node has not joined a cluster yet")
        resumes = self._resumes_in(cluster)
        self._cluster = cluster
        if not resumes:
            self.at, self._gap_due = 0, not self.snapshot
            raise Reopen
        if not self._gap_due:
            return None
        to = hello["oldest"] - 1
        self.at, self._gap_due = to, False
        gap = {"from_offset": 1, "to_offset": to, "dropped": to, "reason": "other_cluster"}
        return Event("gap", to, gap, cluster=cluster)

    def _resumes_in(self, cluster: str) -> bool:
        """Report whether `at` is valid in `cluster`. A restored cluster reports gaps itself."""
        if not self._cluster or self._cluster == cluster:
            return True
        if self.snapshot:
            return not self.at
        return self._gap_due or self.at == "oldest" or restored_from(cluster, self._cluster)

    def advance(self, kind: str, id: int | None, data: dict[str, Any]) -> Event | None:
        loading = self.snapshot and self.at == 0
        event = self._read(kind, id, data)
        if event is None:
            return None
        self._options.session.observe(event.cluster, event.offset)
        self._in_transaction = event.tx is not None and event.offset < event.tx[1]
        return event if self._progress or loading or event.type != "progress" else None

    def _read(self, kind: str, id: int | None, data: dict[str, Any]) -> Event | None:
        """Move the position past a frame and return its event, or None if it is to be skipped."""
        if kind == "hello":
            return self._handle_hello(data)
        if kind == "snapshot":
            self.at = 0
            return Event(kind, data["offset"], data, cluster=self._cluster)
        if kind in ("caught_up", "progress"):
            self.at = offset = data["head"] if kind == "caught_up" else data["offset"]
            return Event("progress", offset, data, cluster=self._cluster)
        if kind == "gap":
            if id == self.at:
                return None  # This gap was already reported after the hello frame.
            self.at = offset = data["to_offset"]
            return Event(kind, offset, data, cluster=self._cluster)
        if id is None and not (self.snapshot and "type" in data):
            return None  # Ignore an unknown control frame from a newer server.
        if id is not None:
            if isinstance(self.at, int) and id <= self.at:
                return None  # The event has already been yielded.
            self.at = id
        tx = (data["tx"][0], data["tx"][1]) if "tx" in data else None
        when = from_unix_ms(data["ts_ms"])
        return Event(kind, data["offset"], data["data"], when, tx, self._cluster)


def restored_from(cluster: str, parent: str) -> bool:
    """Report whether `cluster` was restored from `parent`, and so embeds part of its id."""
    return len(cluster) == 32 and parent.startswith(cluster[10:18])


async def view(
    core: Core, options: Options, wanted: dict[str, str], stop: Stop | None = None
) -> AsyncGenerator[View]:
    """Yield the state of the selected items, and again after each change."""
    events = stream(core, options, wanted, 0, snapshot=True, progress=True, stop=stop)
    ordered = "sort" in wanted or "limit" in wanted
    state: View | None = None
    loading = False
    pending: list[Event] = []  # events of a transaction or group that is not yet complete
    try:
        async for event in events:
            if event.type == "snapshot":
                state, loading, pending = View(event.offset, {}, {}, event), True, []
                continue
            assert state is not None  # a snapshot comes first
            if loading:
                apply(state, event)
                loading = event.type != "progress"
                if not loading:
                    yield state
                continue
            if ordered:
                if event.type != "progress":
                    pending.append(event)
                elif pending:
                    commit_group(state, pending, event.offset)
                    yield state
                continue
            if event.type != "progress":
                # First finish an earlier transaction, whose last event may have been filtered out.
                if commit(state, pending, event.offset - 1):
                    yield state
                pending.append(event)
            if commit(state, pending, event.offset):
                yield state
    finally:
        await events.aclose()


def commit(state: View, pending: list[Event], offset: int) -> bool:
    """Apply the pending events if their transaction has ended at or before `offset`."""
    if not pending:
        return False
    last = pending[-1]
    end = last.tx[1] if last.tx else last.offset
    if offset < end:
        return False
    for event in pending:
        apply(state, event)
    state.offset, state.change, state.changes = end, last, pending.copy()
    pending.clear()
    return True


def commit_group(state: View, group: list[Event], offset: int) -> None:
    """Apply a group of changes to a sorted view. Updates arrive in order of final position."""
    for event in group:
        state.items.pop(event.key, None)
    ordered = list(state.items.values())
    for event in group:
        if event.type == "state_updated":
            ordered.insert(event.data["position"], event)
    state.items.clear()
    state.items.update((event.key, event) for event in ordered)
    state.offset, state.change, state.changes = offset, group[-1], group.copy()
    group.clear()


def apply(state: View, event: Event) -> None:
    """Apply a change to a view."""
    if event.type == "state_updated":
        state.items[event.key] = event
    elif event.type == "state_deleted":
        state.items.pop(event.key, None)
    elif event.type in ("vector_added", "vector_upserted", "vector_updated"):
        state.vectors[event.collection, event.id] = event
    elif event.type == "vector_deleted":
        state.vectors.pop((event.collection, event.id), None)
    elif event.type == "vector_collection_deleted":
        for at in [at for at in state.vectors if at[0] == event.collection]:
            del state.vectors[at]
