"""Live queries."""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from typing import Any, TypeVar

from .call import STALE_WAIT_MS, response_error
from .core import Core
from .models import Live, LiveResults, Params, Query, Rows, encode, read_rows, statement
from .options import Options
from .reconnect import LIVE_PATH
from .request import Request, read_request
from .subscription import Feed, Reopen, subscribe

T = TypeVar("T")

# How far the loop over a live query may fall behind. The node cannot skip the results that wait in
# the network's buffers, so the client then opens another connection, which begins with the current
# result.
MAX_LAG = 1.0


def live(core: Core, options: Options, sql: str, params: Params) -> AsyncGenerator[Live]:
    """Yield the rows of a statement whenever they have changed."""
    cursor = LiveCursor(options, [(sql, params)], lambda offset, results: Live(offset, results[0]))
    return subscribe(core, options, cursor)


def live_all(
    core: Core, options: Options, statements: Iterable[Query]
) -> AsyncGenerator[LiveResults]:
    """Yield the rows of all statements whenever any have changed."""
    if isinstance(statements, str):
        raise TypeError("statements must be a list, such as [(sql, params)]")
    return subscribe(core, options, LiveCursor(options, statements, LiveResults))


class LiveCursor(Feed[T]):
    """The results of live queries, across reconnects. `item` wraps them with their offset."""

    def __init__(
        self, options: Options, statements: Iterable[Query], item: Callable[[int, list[Rows]], T]
    ) -> None:
        self.at: int = 0
        self._options, self._item = options, item
        self._body = encode({"statements": [_statement(s) for s in statements], "rows": "arrays"})
        self._cluster = ""  # the cluster that `at` belongs to
        self._headers: Mapping[str, str] = {}  # the response headers of the current connection
        self._results: list[dict[str, Any]] = []  # the latest result of each statement
        # Estimates how long the next result has been waiting. It grows while the loop's body runs,
        # and shrinks while the loop waits.
        self._lag = 0.0
        self._since = time.monotonic()  # when the loop last began to run its body or to wait

    def next_request(self) -> Request:
        options = self._options
        # The offsets of another cluster do not carry over.
        reached = self.at if options.session.cluster == self._cluster else 0
        return read_request(
            LIVE_PATH,
            self._body,
            min_offset=max(options.required_offset(), reached),
            wait_ms=STALE_WAIT_MS,
            consistency="linearizable" if options.consistency == "linearizable" else None,
        )

    def opened(self, headers: Mapping[str, str], credential: str) -> None:
        if not headers.get("kiss-cluster"):
            raise ConnectionError("the node has not joined a cluster yet")
        self._headers = headers
        self._lag = 0.0

    def advance(self, kind: str, id: int | None, data: dict[str, Any]) -> T | None:
        if kind == "error":
            status = {"unauthorized": 401, "forbidden": 403}.get(data.get("error", ""), 400)
            raise response_error(status, self._headers, encode(data))
        if kind != "result":
            return None  # Ignore an unknown event from a newer server.
        # Even a dropped result counts, so that no later connection begins with an earlier one.
        self.at, self._cluster = data["offset"], self._headers["kiss-cluster"]
        self._lag = max(0.0, self._lag - self._lap())
        if self._lag > MAX_LAG:
            raise Reopen
        self._results = [result or self._results[i] for i, result in enumerate(data["results"])]
        self._options.session.observe(self._cluster, self.at)
        return self._item(self.at, [read_rows(result) for result in self._results])

    def consumed(self) -> None:
        self._lag += self._lap()

    def _lap(self) -> float:
        """Return the time since the previous call."""
        since = self._since
        self._since = time.monotonic()
        return self._since - since


def _statement(query: Query) -> dict[str, Any]:
    if isinstance(query, str):
        return statement(query, ())
    if not isinstance(query, (tuple, list)) or len(query) != 2:
        raise TypeError(f"a statement must be a text or a pair (sql, params), not {query!r}")
    return statement(*query)
