"""The client."""

from __future__ import annotations

import builtins
import ssl
import warnings
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Any

from ..arguments import Integer, Name, Number, Writer
from ..caller import AsyncCaller
from ..core import Core
from ..credential import APIKey, check_on_refused
from ..errors import Error, new_error
from ..files import OCTET_STREAM, Bytes, File, FileParams, download, upload
from ..live import live, live_all
from ..models import (
    TTL,
    Cluster,
    Collection,
    Event,
    Filter,
    Item,
    Live,
    LiveResults,
    Params,
    Put,
    Query,
    Result,
    Rows,
    Sort,
    View,
    allow_store_time,
    encode,
    from_numpy,
    milliseconds,
    omit_none,
    put_operation,
    put_options,
    read_cluster,
    read_collection,
    read_dicts,
    read_error,
    read_item,
    read_result,
    read_rows,
    seconds,
    statement,
)
from ..nodes import Endpoint
from ..options import Options, Session
from ..request import (
    MAX_STATEMENT_TIMEOUT,
    Kind,
    Request,
    as_name,
    get_request,
    item_request,
    path,
    read_request,
    write_request,
)
from ..sql import Statements
from ..stream import Offset, selection, stream, view
from ..tokens import is_token
from ..transaction import Transaction
from ..transport import AsyncNet
from ..update import update
from .documents import AsyncDocuments
from .lock import AsyncLock
from .queue import AsyncQueue
from .sql import AsyncSQLTransaction
from .vectors import AsyncVectors

# The default for `api_key` in `using`. It is not None, so that passing a missing token by mistake
# never selects the client's own key.
_SAME_KEY: Any = object()


class AsyncClient(AsyncCaller):
    """A client of a cluster.

    One endpoint is enough: the client discovers the other nodes from it. It sends writes to the
    leader and reads to the nearest nodes, and fails over when a node is lost or stale, so a node
    failure causes a slow call rather than an error. It reads its own writes, and its reads are
    monotonic. A write that is retried after a lost response takes effect once.

    A failed call raises a subclass of `Error`. `using` returns a client with different options.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str],
        api_key: APIKey | None = "",
        *,
        timeout: Number = 60,
        tls: ssl.SSLContext | None = None,
        page_size: Integer = 100,
        wait_for_nodes: bool = False,
        combine: bool = True,
        drafts: bool = True,
        on_refused: Callable[[str], object] | None = None,
    ) -> None:
        """Create a client. It does not connect until the first call.

        `endpoints` are URLs of nodes, such as http://10.0.0.1:9917. `api_key` is the API key, a
        token, or a function that returns the current token and is called when a call begins.
        `timeout` limits a call, with all its retries, in seconds. `tls` sets the trusted
        certificate authorities, by default the system's. `list` and `find` fetch `page_size` items
        per request.

        A call keeps its token until that token is refused with status 401, or with 403 for an SQL
        CALL. `on_refused` then receives the token, so that the program can drop it from its cache.
        The call continues if the token function then returns another token of the same user.

        Until a node has been reached, a call fails as soon as every endpoint has failed. Set
        `wait_for_nodes` to keep retrying, for a cluster that is still starting.

        Concurrent gets, puts and deletes share requests, unless `combine` is false. If `drafts` is
        false, each statement of an SQL transaction is replicated before it is answered.
        """
        check_on_refused(on_refused)
        urls = [endpoints] if isinstance(endpoints, str) else list(endpoints)
        api_key = "" if api_key is None else api_key
        core = Core(AsyncNet(), urls, api_key, tls, wait_for_nodes)
        options = Options(
            Session(),
            from_numpy(timeout),
            api_key,
            page_size=min(from_numpy(page_size), 1000),
            combine=combine,
            drafts=drafts,
            on_refused=on_refused,
        )
        super().__init__(core, options)

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close all connections. Streams end, and calls in progress fail."""
        self._core.close()

    def _with(self, options: Options) -> AsyncClient:
        client = object.__new__(AsyncClient)
        AsyncCaller.__init__(client, self._core, options)
        return client

    def using(
        self,
        *,
        timeout: Number | None = None,
        consistency: str | None = None,
        min_offset: Integer | None = None,
        key: Name | None = None,
        node: str | None = None,
        api_key: APIKey = _SAME_KEY,
        statement_timeout: TTL | None = None,
        on_refused: Callable[[str], object] | None = None,
    ) -> AsyncClient:
        """Return a client with different options that shares this one's connections.

        `timeout` limits a call, with all its retries, in seconds.

        `consistency` applies to reads. "session", the default, reflects everything that this client
        has seen; "linearizable" reflects every write acknowledged to any client; "local" returns
        whatever the node has applied, without waiting. Reads also reflect at least `min_offset`.

        `key` is the idempotency key of a single write (not an update) that must take effect only
        once even if the program repeats it, for example after a restart. A repeated write returns
        the result of the first. The cluster remembers a key for a day, or less under heavy load.

        `node` is the URL to which all requests are sent, without failover.

        `api_key` replaces the API key, token or token function. An empty string means none.
        `on_refused` replaces the function that receives refused tokens.

        `statement_timeout` is how many seconds each SQL request may run. It replaces the nodes'
        limits on execution steps, database growth and time; 0 restores these limits. Above five
        minutes, it is also the lifetime of an SQL transaction. With a statement timeout, `timeout`
        limits only the retries, and starts again when a node fails during the statement.
        """
        if consistency not in (None, "session", "linearizable", "local"):
            raise ValueError(f"consistency is session, linearizable or local, not {consistency!r}")
        if callable(key) or isinstance(key, str) and is_token(key):
            message = "key is an idempotency key and does not limit access; pass a token as api_key"
            warnings.warn(message, stacklevel=2)
        only = None if node is None else Endpoint(node)
        changes = omit_none(
            timeout=from_numpy(timeout),
            consistency=consistency,
            min_offset=from_numpy(min_offset),
            key=as_name(key),
            only=only,
        )
        if on_refused is not None:
            check_on_refused(on_refused)
            changes["on_refused"] = on_refused
        if statement_timeout is not None:
            changes["statement_timeout"] = seconds(statement_timeout)
            if not 0 <= changes["statement_timeout"] <= MAX_STATEMENT_TIMEOUT:
                raise ValueError("statement_timeout cannot be negative or longer than a week")
        if isinstance(api_key, str) or callable(api_key):
            changes["api_key"] = api_key
        elif api_key is not _SAME_KEY:
            raise TypeError(f"api_key must be a string or a function, not {type(api_key).__name__}")
        return self._with(replace(self._options, **changes) if changes else self._options)

    def session(self, offset: Integer = 0) -> AsyncClient:
        """Return a client with its own session offset.

        Use it for a part of a program, such as the requests of one user. The session starts at
        `offset`, which may come from a session in another process.
        """
        return self._with(replace(self._options, session=Session(from_numpy(offset))))

    @property
    def offset(self) -> int:
        """The highest offset that this client has seen."""
        return self._options.session.offset

    # Keys

    async def get(self, key: Name) -> Item:
        """Return the item stored under a key, or raise NotFound."""
        return read_item(await self._do(get_request(path("state", key), key)))

    async def put(
        self,
        key: Name,
        value: Any,
        *,
        ttl: TTL | None = None,
        if_revision: Integer | None = None,
        keep_ttl: bool = False,
    ) -> Item:
        """Store a value, which can be anything that the json module accepts.

        The key expires after `ttl` seconds. With neither `ttl` nor `keep_ttl`, its expiry is
        cleared. With `if_revision`, the write raises Conflict unless the key is at that revision.
        Revision 0 means that the key must not exist.
        """
        body, options = encode({"value": value}), put_options(ttl, if_revision, keep_ttl)
        request = item_request("PUT", path("state", key), body, options, op="state.put", key=key)
        return read_item(await self._do(request), value)

    async def put_many(
        self, puts: Iterable[Put], *, atomic: bool = False
    ) -> builtins.list[Item | Error]:
        """Write several keys in one request, and return the item or the error of each.

        With `atomic`, either all are written or the first error is raised.
        """
        puts = list(puts)
        body = encode({"operations": [put_operation(p) for p in puts], "atomic": atomic})
        response = await self._do(write_request("POST", "/v1/state/batch_put", body))
        return [
            read_error(result) or read_item(result, p.value)
            for result, p in zip(response["results"], puts)
        ]

    async def update(
        self,
        key: Name,
        change: Callable[[Any], Any],
        *,
        default: Any = None,
        ttl: TTL | None = None,
    ) -> Item:
        """Atomically replace the value of a key with the result of `change`.

        For example, `update("visits", lambda n: n + 1, default=0)`. After a conflicting write,
        `change` is called again. It receives `default` if the key does not exist, and a Decimal for
        a fraction that a float would round. The key keeps its expiry unless `ttl` is given.
        """
        at = path("state", key)

        def write(value: Any, **query: Any) -> Request:
            return write_request("PUT", at, encode({"value": value}), **query)

        work = update(self._core, self._options, [at], change, default, ttl, write)
        return read_item(*await self._run(work))

    async def add(
        self,
        key: Name,
        by: Integer = 1,
        *,
        min: Integer | None = None,
        max: Integer | None = None,
        ttl: TTL | None = None,
    ) -> Item:
        """Atomically add to a 64-bit integer, and return the sum. An absent key counts as 0.

        It raises Conflict if the sum would be below `min` or above `max`, or if the value is not an
        integer. `ttl` applies only if the key is created.
        """
        body = encode({"by": by, **omit_none(min=min, max=max, ttl_ms=milliseconds(ttl))})
        return read_item(await self._do(write_request("POST", path("state", key, "add"), body)))

    async def touch(self, key: Name, ttl: TTL, *, if_revision: Integer | None = None) -> Item:
        """Let a key expire `ttl` seconds from now, or raise NotFound.

        The key's value and revision do not change. The returned item has no value.
        """
        body = encode(put_options(ttl, if_revision))
        return read_item(await self._do(write_request("POST", path("state", key, "touch"), body)))

    async def delete(self, key: Name, *, if_revision: Integer | None = None) -> bool:
        """Remove a key, and return whether it existed."""
        at, options = path("state", key), omit_none(if_revision=if_revision)
        request = item_request("DELETE", at, None, options, op="state.delete", key=key)
        response = await self._do(request)
        return bool(response["deleted"])

    async def list(self, prefix: Name = "") -> AsyncIterator[Item]:
        """Yield the items whose keys start with `prefix`, in byte order of the keys."""
        client = self._with(self._options.keep_user())
        after = None
        while True:
            page = await client._do(
                read_request("/v1/state", prefix=prefix, limit=self._options.page_size, after=after)
            )
            for item in page:
                yield read_item(item)
            if len(page) < self._options.page_size:
                return
            after = page[-1]["key"]

    # Documents and vectors

    def documents(self, collection: Name) -> AsyncDocuments:
        """Return a collection of documents."""
        return AsyncDocuments(self._core, self._options, as_name(collection))

    async def document_collections(self) -> dict[str, int]:
        """Return the number of documents in each collection."""
        response = await self._do(read_request("/v1/doc"))
        return {c["collection"]: c["count"] for c in response["collections"]}

    def vectors(self, collection: Name) -> AsyncVectors:
        """Return a collection of vectors. Call its `create` if it does not exist yet."""
        return AsyncVectors(self._core, self._options, as_name(collection))

    async def vector_collections(self) -> builtins.list[Collection]:
        """Return the collections of vectors, sorted by name."""
        response = await self._do(read_request("/v1/vector"))
        return [read_collection(c) for c in response["collections"]]

    # Locks and queues

    def lock(self, name: str, ttl: TTL, *, timeout: TTL | None = None) -> AsyncLock:
        """Return a lock, which a `with` block acquires and releases.

        Waiters get the lock in the order of their arrival. After `timeout` seconds of waiting, the
        block raises Conflict; with 0 it does not wait. The client renews the lock in the
        background. If the holder dies or is cut off, the lock expires after `ttl` seconds.
        """
        return AsyncLock(self._core, self._options, name, ttl, timeout)

    def queue(self, name: Name, *, max_attempts: Integer | None = None) -> AsyncQueue:
        """Return a queue of jobs, which are the documents of the collection `name`.

        A job that has been claimed `max_attempts` times without an `ack` becomes a dead letter: it
        stays in the collection, with the field `failed_at`.
        """
        return AsyncQueue(self._core, self._options, as_name(name), from_numpy(max_attempts))

    # SQL

    async def query(self, sql: str, params: Params = ()) -> Rows:
        """Run a read-only statement and return all its rows.

        db.query("SELECT name FROM users WHERE id = ?", [7])
        db.query("SELECT name FROM users WHERE id = :id", {"id": 7})
        """
        body = encode({**statement(sql, params), "rows": "arrays"})
        return read_rows(await self._do(read_request("/v1/sql/query", body)))

    async def query_rows(self, sql: str, params: Params = ()) -> AsyncIterator[dict[str, Any]]:
        """Run a read-only statement and stream its rows.

        Their number is not limited, and all come from one snapshot. An error after the first row is
        not retried, because another node would start from the beginning.
        """
        body = encode({**statement(sql, params), "rows": "arrays"})
        request = read_request("/v1/sql/query", body)
        request = replace(request, headers={"Accept": "application/x-ndjson"})
        columns: list[str] | None = None
        async for lines in self._lines(request):
            if columns is None:
                columns = lines.pop(0)["columns"]
            error = lines.pop() if lines and isinstance(lines[-1], dict) else None
            for row in read_dicts(columns, lines):
                yield row
            if error is not None:
                raise new_error(error["error"], error["message"], error.get("sqlite_code"))

    def live(self, sql: str, params: Params = ()) -> AsyncIterator[Live]:
        """Yield the rows of a read-only statement, and again when they have changed.

        The rows equal the result of `query` at the offset. States may be skipped, but the latest
        always arrives. A live query fails over and renews its token as a view does, and then yields
        the current rows, even if they have not changed. It ends when the client is closed.
        """
        return self._each(live(self._core, self._options, sql, params))

    def live_all(self, statements: Iterable[Query]) -> AsyncIterator[LiveResults]:
        """Like `live`, for up to 16 pairs (sql, params) on one connection.

        Each iteration has all results, at the same offset.
        """
        return self._each(live_all(self._core, self._options, statements))

    async def execute(
        self, sql: str, params: Params = (), *, expect_rows: Integer | None = None
    ) -> Result:
        """Run a statement that writes.

        With `expect_rows`, it raises Conflict and has no effect unless it changes that many rows.
        """
        body = encode({**statement(sql, params, expect_rows), "rows": "arrays"})
        return read_result(await self._do(write_request("POST", "/v1/sql/exec", body)))

    async def execute_script(self, text: str, params: Mapping[str, Any] = {}) -> int:
        """Run any number of statements, such as a dump, in one transaction.

        `params` applies to all statements. Return the number of rows affected.
        """
        body = encode({**statement(text, params), "script": True})
        response = await self._do(write_request("POST", "/v1/sql/exec", body))
        return int(response["rows_affected"])

    async def abort_sql(self) -> bool:
        """Roll back the statement or transaction that holds the SQL write lock.

        Return whether the lock was held. The call needs the API key or a token that may write "*".
        It is not retried after a lost response, because the retry could abort the next statement.
        """
        response = await self._do(Request("POST", "/v1/sql/abort", kind=Kind.MANAGE))
        return bool(response["aborted"])

    # Files

    async def upload(
        self, name: str, data: Bytes, params: FileParams = None, *, type: str = OCTET_STREAM
    ) -> Result:
        """Call the write `name` of the token's set, with `data` as :body and `type` as :type.

        The values of `params` are bound as text, so they cannot be None, booleans, bytes or lists.
        The time in which bytes are being transferred does not count toward `timeout`.
        """
        return await self._run(upload(self._core, self._options, name, data, params, type))

    async def download(self, name: str, params: FileParams = None) -> File:
        """Call the query `name` and return its file, or raise NotFound.

        A client without a key uses the public set. See `upload` for `params` and `timeout`.
        """
        return await self._run(download(self._core, self._options, name, params))

    # Transactions

    @asynccontextmanager
    async def sql_transaction(
        self, mode: str = "immediate", *, timeout: TTL | None = None
    ) -> AsyncIterator[AsyncSQLTransaction]:
        """Run the block in an SQL transaction. Commit at its end, or roll back if it raises.

        `mode` is "immediate", which waits to be the only SQL writer; "deferred", whose first write
        raises Conflict if what it has read is outdated; or "read". The transaction survives the
        loss of a node, but ends after `timeout` seconds without a statement: 5 by default, at most
        60. Then its statements and its commit raise Conflict.
        """
        statements = await self._run(Statements(self._core, self._options).begin(mode, timeout))
        try:
            yield AsyncSQLTransaction(self._core, self._options, statements)
            await self._run(statements.commit())
        except BaseException:
            await self._run(statements.rollback())
            raise

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[Transaction]:
        """Collect operations, and commit them atomically at the end of the block.

            async with db.transaction() as tx:
                tx.put("stock:lamp", 8, if_revision=item.revision)
                sale = tx.execute("INSERT INTO sales (what) VALUES (?)", ["lamp"])
            print(sale.value.last_insert_id)

        Each operation sees the effects of those before it. If one is refused, the error's
        `operation` is its index. If the block raises an exception, nothing is sent.
        """
        options = self._options.keep_user()
        tx = Transaction()
        yield tx
        await self._run(tx._commit(self._core, options))

    # Changes

    def stream(
        self,
        after: Offset = 0,
        *,
        cluster: str = "",
        types: Iterable[str] | None = None,
        key_prefix: Name | None = None,
        collection: Name | None = None,
        filter: Filter | None = None,
        tables: Iterable[str] | None = None,
        snapshot: bool = False,
        progress: bool = False,
    ) -> AsyncIterator[Event]:
        """Yield the changes of the store in order, until the client is closed.

        The stream starts after the offset `after`; to resume, pass the offset of the last event
        processed. "now" starts with the next change, and "oldest" with the oldest retained change.
        If a node fails, the stream resumes on another without losing or repeating an event. Events
        that are no longer retained are reported as a `gap` event. An offset from another cluster
        causes a `gap` too, so store the event's `cluster` with its offset, and pass both.

        With `snapshot`, the stream starts with the current state of the selected items. With
        `progress`, it also yields `progress` events, which report its position.
        """
        wanted = selection(types, key_prefix, collection, filter, tables)
        return self._each(
            stream(self._core, self._options, wanted, after, snapshot, progress, cluster=cluster)
        )

    def view(
        self,
        *,
        types: Iterable[str] | None = None,
        key_prefix: Name | None = None,
        collection: Name | None = None,
        filter: Filter | None = None,
        sort: Sort | None = None,
        limit: Integer | None = None,
    ) -> AsyncIterator[View]:
        """Yield the current state of the selected items, and again after each change.

        A transaction is applied as one change. The view fails over to another node and always
        equals the store at its offset: if events were missed or the token's grants have changed, it
        is reloaded. The next iteration modifies the yielded object in place.

        With `sort` and `limit`, the view has the first documents of a collection, in that order.
        """
        wanted = selection(types, key_prefix, collection, filter, sort=sort, limit=limit)
        return self._each(view(self._core, self._options, wanted))

    # The cluster

    async def cluster(self) -> Cluster:
        """Return the members and the leader, as seen by the node that responds."""
        return read_cluster(await self._do(read_request("/v1/cluster")))

    async def _manage(self, method: str, at: str, **body: Any) -> Any:
        return await self._do(Request(method, at, encode(body) if body else None, kind=Kind.MANAGE))

    async def add_member(self, id: str, address: str, *, voter: bool = True) -> None:
        """Add a node whose peer port is, or will soon be, at `address`.

        A member that is not a `voter` is a read replica.
        """
        await self._manage("POST", "/v1/cluster/members", id=id, address=address, voter=voter)

    async def remove_member(self, id: str) -> None:
        """Remove a node permanently."""
        await self._manage("DELETE", path("cluster", "members", id))

    async def rebuild_member(self, id: str) -> None:
        """Make a halted or stuck node set its data aside and copy the data of the other nodes."""
        await self._manage("POST", path("cluster", "members", id, "rebuild"))

    async def move_leader(self, id: str | None = None) -> None:
        """Transfer leadership to a member, by default the one with the longest log."""
        await self._manage("POST", "/v1/cluster/leader", **omit_none(id=id))

    async def backup(self, file: Writer) -> None:
        """Write a full backup to a file, in the format that `kissvdb restore` reads.

        If this raises an error, the data written is not a valid backup.
        """
        async for part in self._parts(read_request("/v1/backup")):
            file.write(part)

    async def call(self, method: str, at: str, body: Any = None) -> Any:
        """Send a request to a route that has no method here, and return the decoded response.

        `at` is the path with its query string. Every method except GET is treated as a write and
        takes effect once.
        """
        encoded = None if body is None else encode(allow_store_time(body))
        return await self._do(
            Request(
                method, at, encoded, kind=Kind.READ if method == "GET" else Kind.WRITE, strict=False
            )
        )
