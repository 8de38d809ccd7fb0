"""The client."""

from __future__ import annotations

import ssl
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import (
    Any,
    AsyncIterator,
    BinaryIO,
    Callable,
    Dict,
    Iterable,
    List,
    Mapping,
    Optional,
    Sequence,
    Union,
)

from ..call import Options, Session
from ..caller import AsyncCaller
from ..core import Core
from ..errors import Error, new_error
from ..models import (
    TTL,
    Cluster,
    Collection,
    Event,
    Filter,
    Item,
    Params,
    Put,
    Result,
    Rows,
    View,
    encode,
    given,
    put_operation,
    put_options,
    read_cluster,
    read_collection,
    read_item,
    read_refusal,
    read_result,
    read_row,
    read_rows,
    statement,
)
from ..nodes import Endpoint
from ..request import Kind, Request, path, reading, writing
from ..stream import Offset, selection, stream, view
from ..transaction import Transaction
from ..update import update
from ..wire import AsyncNet
from .documents import AsyncDocuments
from .vectors import AsyncVectors


class AsyncClient(AsyncCaller):
    """A client of a cluster.

    One endpoint is enough: the client learns about the other nodes from it. It sends writes
    to the leader, distributes reads, and uses another node if one fails, so a failed node
    causes a slow call, not an error. It never reads older data than it has seen or written
    before. A write that is repeated after a lost answer takes effect once.

    All methods raise `Error` if they fail; its subclasses say what to do about it. `using`
    returns a client for calls with other options.
    """

    def __init__(
        self,
        endpoints: Union[str, Sequence[str]],
        api_key: Union[str, Callable[[], str]] = "",
        *,
        timeout: float = 60,
        tls: Optional[ssl.SSLContext] = None,
        page_size: int = 100,
        wait_for_nodes: bool = False,
    ) -> None:
        """Make a client, without connecting yet.

        `endpoints` are URLs of nodes, such as http://10.0.0.1:9917. `api_key` may also be a
        token, or a function that returns the current one for each request. `timeout` is how many
        seconds a call may take with all its attempts. `tls` says whom to trust, by default the
        system's certificate authorities. Lists fetch `page_size` items at a time.

        Until a node has been reached, calls fail as soon as every endpoint has failed, unless
        they `wait_for_nodes` of a cluster that is still starting.
        """
        urls = [endpoints] if isinstance(endpoints, str) else list(endpoints)
        core = Core(AsyncNet(), urls, api_key, tls, wait_for_nodes)
        super().__init__(core, Options(Session(), timeout, page_size=min(page_size, 1000)))

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close all connections. Streams end, and calls that still run fail."""
        self._core.close()

    def _with(self, options: Options) -> AsyncClient:
        client = object.__new__(AsyncClient)
        AsyncCaller.__init__(client, self._core, options)
        return client

    def using(
        self,
        *,
        timeout: Optional[float] = None,
        consistency: Optional[str] = None,
        min_offset: Optional[int] = None,
        key: Optional[str] = None,
        node: Optional[str] = None,
    ) -> AsyncClient:
        """Return a client with other options, which shares the connections of this one.

        `timeout` is how many seconds a call may take.

        `consistency` is for reads: "session" (the default) is never older than what this client
        has seen, "linearizable" reflects all writes of all clients, "local" does not wait.
        They also reflect at least `min_offset`.

        `key` is for a single write, not an update, that may be repeated, for example after a
        restart of the program: the cluster remembers it for a day, or less under heavy load, and
        gives the repeated write the first answer.

        `node` is the URL of the only node to ask.
        """
        if consistency not in (None, "session", "linearizable", "local"):
            raise ValueError(f"consistency is session, linearizable or local, not {consistency!r}")
        only = None if node is None else Endpoint(node)
        changes = given(
            timeout=timeout, consistency=consistency, min_offset=min_offset, key=key, only=only
        )
        return self._with(replace(self._options, **changes))

    def session(self, offset: int = 0) -> AsyncClient:
        """Return a client that tracks separately what it has seen.

        This is for a part of a program, such as the requests of one user. It starts at an
        offset, for example that of a session in another process.
        """
        return self._with(replace(self._options, session=Session(offset)))

    @property
    def offset(self) -> int:
        """The highest offset that this client has seen."""
        return self._options.session.offset

    # Keys

    async def get(self, key: str) -> Item:
        """Return the item of a key, or raise NotFound."""
        return read_item(await self._do(reading(path("state", key))))

    async def put(
        self,
        key: str,
        value: Any,
        *,
        ttl: Optional[TTL] = None,
        if_revision: Optional[int] = None,
        keep_ttl: bool = False,
    ) -> Item:
        """Write a value, which can be anything that the json module accepts.

        The key expires after `ttl` seconds; without it or `keep_ttl`, it no longer does. If the
        key is not at `if_revision`, the write raises Conflict; 0 = it must not exist.
        """
        body = {"value": value, **put_options(ttl, if_revision, keep_ttl)}
        return read_item(await self._do(writing("PUT", path("state", key), encode(body))), value)

    async def put_many(
        self, puts: Iterable[Put], *, atomic: bool = False
    ) -> List[Union[Item, Error]]:
        """Write several keys at once, and return for each its item or why it was refused.

        If they are `atomic`, either all are written or the first refusal is raised.
        """
        puts = list(puts)
        body = encode({"operations": [put_operation(p) for p in puts], "atomic": atomic})
        answer = await self._do(writing("POST", "/v1/state/batch_put", body))
        return [
            read_refusal(result) or read_item(result, p.value)
            for result, p in zip(answer["results"], puts)
        ]

    async def update(
        self,
        key: str,
        change: Callable[[Any], Any],
        *,
        default: Any = None,
        ttl: Optional[TTL] = None,
    ) -> Item:
        """Write `change` of the value of a key: `update("visits", lambda n: n + 1, default=0)`.

        If somebody else writes the key meanwhile, it starts again. `default` is the value of a
        key that does not exist. The key keeps its expiry unless `ttl` is given. A fraction that a
        float would round is a Decimal for `change`.
        """
        at = path("state", key)

        def write(value: Any, **query: Any) -> Request:
            return writing("PUT", at, encode({"value": value}), **query)

        work = update(self._core, self._options, [at], change, default, ttl, write)
        return read_item(*await self._run(work))

    async def delete(self, key: str, *, if_revision: Optional[int] = None) -> bool:
        """Remove a key, and return whether it existed."""
        answer = await self._do(writing("DELETE", path("state", key), if_revision=if_revision))
        return bool(answer["deleted"])

    async def list(self, prefix: str = "") -> AsyncIterator[Item]:
        """Yield the items whose keys start with a prefix, in byte order."""
        after = None
        while True:
            page = await self._do(
                reading("/v1/state", prefix=prefix, limit=self._options.page_size, after=after)
            )
            for item in page:
                yield read_item(item)
            if len(page) < self._options.page_size:
                return
            after = page[-1]["key"]

    # Documents and vectors

    def documents(self, collection: str) -> AsyncDocuments:
        """Return a collection of documents."""
        return AsyncDocuments(self._core, self._options, collection)

    async def document_collections(self) -> Dict[str, int]:
        """Return the number of documents in each collection."""
        answer = await self._do(reading("/v1/doc"))
        return {c["collection"]: c["count"] for c in answer["collections"]}

    def vectors(self, collection: str) -> AsyncVectors:
        """Return a collection of vectors. Create it with its method `create`."""
        return AsyncVectors(self._core, self._options, collection)

    async def vector_collections(self) -> List[Collection]:
        """Return all collections of vectors, by name."""
        answer = await self._do(reading("/v1/vector"))
        return [read_collection(c) for c in answer["collections"]]

    # SQL

    async def query(self, sql: str, params: Params = ()) -> Rows:
        """Return the rows of a statement that reads.

        db.query("SELECT name FROM users WHERE id = ?", [7])
        db.query("SELECT name FROM users WHERE id = :id", {"id": 7})
        """
        body = encode({**statement(sql, params), "rows": "arrays"})
        return read_rows(await self._do(reading("/v1/sql/query", body)))

    async def query_rows(self, sql: str, params: Params = ()) -> AsyncIterator[Dict[str, Any]]:
        """Yield the rows of a statement that reads, however many there are, all as of one moment.

        An error after the first rows is final: another node would begin anew.
        """
        request = reading("/v1/sql/query", encode({**statement(sql, params), "rows": "arrays"}))
        columns: Optional[List[str]] = None
        async for line in self._lines(replace(request, headers={"Accept": "application/x-ndjson"})):
            if columns is None:
                columns = line["columns"]
            elif isinstance(line, dict):
                raise new_error(line["error"], line["message"])
            else:
                yield read_row(columns, line)

    async def execute(self, sql: str, params: Params = ()) -> Result:
        """Run a statement that writes."""
        body = encode({**statement(sql, params), "rows": "arrays"})
        return read_result(await self._do(writing("POST", "/v1/sql/exec", body)))

    async def execute_script(self, text: str, params: Mapping[str, Any] = {}) -> int:
        """Run any number of statements, such as a dump. If one fails, none takes effect.

        The parameters apply to all statements. The result is the number of affected rows.
        """
        body = encode({**statement(text, params), "script": True})
        answer = await self._do(writing("POST", "/v1/sql/exec", body))
        return int(answer["rows_affected"])

    # Transactions

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[Transaction]:
        """Collect operations of all kinds, and commit them at the end of the block: all or none.

            async with db.transaction() as tx:
                tx.put("stock:lamp", 8, if_revision=item.revision)
                sale = tx.execute("INSERT INTO sales (what) VALUES (?)", ["lamp"])
            print(sale.value.last_insert_id)

        Each operation sees the effects of those before it. If one is refused, its error has its
        index in `operation`. If the block raises an error, nothing is sent.
        """
        tx = Transaction()
        yield tx
        answer = await self._do(writing("POST", "/v1/tx", encode({"operations": tx.operations})))
        tx.committed(answer["results"])

    # Changes

    def stream(
        self,
        after: Offset = 0,
        *,
        types: Optional[Sequence[str]] = None,
        key_prefix: Optional[str] = None,
        collection: Optional[str] = None,
        filter: Optional[Filter] = None,
        tables: Optional[Sequence[str]] = None,
        snapshot: bool = False,
        progress: bool = False,
    ) -> AsyncIterator[Event]:
        """Yield the changes of the store in order, without an end.

        `after` is an offset: store that of the last event that you have processed, to continue
        there. "now" starts with the next change, "oldest" with the oldest one kept. If a node
        fails, the stream continues with another one, and omits and repeats nothing. If events
        are no longer available, it yields one of type `gap`.

        With `snapshot`, the stream begins with what there is. With `progress`, it also yields
        events of that type, which tell how far it has looked.
        """
        wanted = selection(types, key_prefix, collection, filter, tables)
        return self._each(stream(self._core, self._options, wanted, after, snapshot, progress))

    def view(
        self,
        *,
        types: Optional[Sequence[str]] = None,
        key_prefix: Optional[str] = None,
        collection: Optional[str] = None,
        filter: Optional[Filter] = None,
    ) -> AsyncIterator[View]:
        """Yield a part of the store, and again after each change.

        A transaction is one change. The view continues with another node if one fails, and is
        always right: if events are missing or the rights of the token have changed, the part is
        read again. It changes with the next round of the loop.
        """
        return self._each(
            view(self._core, self._options, selection(types, key_prefix, collection, filter))
        )

    # The cluster

    async def cluster(self) -> Cluster:
        """Return what a node knows about the cluster."""
        return read_cluster(await self._do(reading("/v1/cluster")))

    async def _manage(self, method: str, at: str, **body: Any) -> Any:
        return await self._do(Request(method, at, encode(body) if body else None, kind=Kind.MANAGE))

    async def add_member(self, id: str, address: str, *, voter: bool = True) -> None:
        """Add a node whose peer port is, or will soon be, at `address`.

        Without a vote, it is a read replica.
        """
        await self._manage("POST", "/v1/cluster/members", id=id, address=address, voter=voter)

    async def remove_member(self, id: str) -> None:
        """Remove a node permanently."""
        await self._manage("DELETE", path("cluster", "members", id))

    async def move_leader(self, id: Optional[str] = None) -> None:
        """Make a member the leader, by default the one with the longest log."""
        await self._manage("POST", "/v1/cluster/leader", **given(id=id))

    async def backup(self, file: BinaryIO) -> None:
        """Write a backup of all data to a file, for `kissvdb restore`.

        After an error, it is not valid.
        """
        async for part in self._parts(reading("/v1/backup")):
            file.write(part)

    async def call(self, method: str, at: str, body: Any = None) -> Any:
        """Call a route that has no method here, and return its decoded answer.

        `at` is the path with its query. All methods except GET are treated as writes, and take
        effect once.
        """
        encoded = None if body is None else encode(body)
        return await self._do(
            Request(
                method, at, encoded, kind=Kind.READ if method == "GET" else Kind.WRITE, strict=False
            )
        )
