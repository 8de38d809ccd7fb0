"""Collections of vectors."""

from __future__ import annotations

import builtins
from collections.abc import AsyncIterator, Iterable, Mapping
from dataclasses import replace
from typing import Any, Literal

from ..arguments import Integer, Name, Number, Vector
from ..batch import write_batch
from ..caller import AsyncCaller
from ..core import Core
from ..delete import delete_matching
from ..errors import Conflict, Error
from ..find import count_matching, find_pages
from ..models import (
    TTL,
    Collection,
    Filter,
    Hit,
    Point,
    encode,
    encode_vector,
    from_numpy,
    omit_none,
    point,
    point_update,
    read_collection,
    read_hits,
    read_point,
)
from ..options import Options
from ..request import as_name, as_text, path, read_request, write_request


class AsyncVectors(AsyncCaller):
    """A collection of vectors, searched by similarity. Vectors are any sequences of numbers."""

    def __init__(self, core: Core, options: Options, name: str) -> None:
        super().__init__(core, options)
        self._name = name

    async def _write(self, verb: str, **body: Any) -> Any:
        return await self._do(write_request("POST", path("vector", self._name, verb), encode(body)))

    async def create(self, dim: Integer, metric: str = "cosine", *, exist_ok: bool = False) -> None:
        """Create the collection, or raise Conflict if it exists.

        The metric is cosine, dot or euclidean, whose score is the negative distance. With
        `exist_ok`, an existing collection is accepted if it has the same dimension and metric.
        """
        body = encode({"dim": dim, "metric": metric})
        kept = self._keep_user()
        try:
            await kept._do(write_request("POST", path("vector", self._name), body))
        except Conflict as error:
            if not exist_ok:
                raise
            fresh = replace(kept._options, consistency="linearizable")
            existing = await AsyncVectors(self._core, fresh, self._name).describe()
            if (existing.dim, existing.metric) != (dim, metric):
                error.message = (
                    f"collection {existing.name} exists with dim {existing.dim} and metric "
                    f"{existing.metric}, not dim {dim} and metric {as_text(metric)}"
                )
                raise

    async def describe(self) -> Collection:
        """Return the collection's settings and statistics, or raise NotFound."""
        return read_collection(await self._do(read_request(path("vector", self._name))))

    async def drop(self) -> None:
        """Remove the collection with all its vectors."""
        await self._do(write_request("DELETE", path("vector", self._name)))

    async def vacuum(self) -> int:
        """Reclaim the space of deleted vectors on all nodes. Return the bytes one node freed."""
        response = await self._write("vacuum")
        return int(response["reclaimed_bytes"])

    async def add(
        self, id: Name, vector: Vector, meta: Any = None, *, ttl: TTL | None = None
    ) -> None:
        """Insert a vector, or raise Conflict if its id exists."""
        await self._write("add", **point(Point(id, vector, meta, ttl)))

    async def upsert(
        self, id: Name, vector: Vector, meta: Any = None, *, ttl: TTL | None = None
    ) -> None:
        """Insert a vector, or replace the one with the same id. It expires after `ttl`."""
        await self._write("upsert", **point(Point(id, vector, meta, ttl)))

    async def upsert_many(self, points: Iterable[Point]) -> builtins.list[Error | None]:
        """Upsert any number of vectors independently, and return the error of each, or None.

        The points are sent in order, in as many requests as the nodes' limits require. If the call
        raises an exception, the earlier requests stay in effect; an `Error` has their `results`.
        Use `Transaction.upsert_vectors` to write all points or none.
        """
        at, items = path("vector", self._name, "upsert_batch"), map(point, points)
        return await self._run(write_batch(self._core, self._options, at, "items", items))

    async def update(
        self,
        id: Name,
        vector: Vector | None = None,
        meta: Any = ...,
        *,
        meta_patch: Any = None,
    ) -> None:
        """Change a vector, its metadata or both, or raise NotFound.

        An omitted argument is left unchanged. `meta=None` removes the metadata. `meta_patch` is a
        JSON merge patch of it.
        """
        await self._write("update", **point_update(id, vector, meta, meta_patch))

    async def delete(self, id: Name) -> None:
        """Remove a vector, or raise NotFound."""
        await self._write("delete", id=as_name(id))

    async def delete_many(self, ids: Iterable[Name]) -> builtins.list[Error | None]:
        """Remove any number of vectors independently. The result is as for `upsert_many`."""
        at = path("vector", self._name, "delete_batch")
        names = map(as_name, ids)
        return await self._run(write_batch(self._core, self._options, at, "ids", names))

    async def delete_matching(self, filter: Filter) -> int:
        """Delete the vectors whose metadata matches a filter. See `Documents.delete_matching`."""
        at = path("vector", self._name, "delete_matching")
        return await self._run(delete_matching(self._core, self._options, at, filter))

    async def get(self, id: Name) -> Point:
        """Return a vector exactly as it was written, or raise NotFound."""
        return read_point(await self._do(read_request(path("vector", self._name, "get"), id=id)))

    async def list(self) -> AsyncIterator[Point]:
        """Yield all vectors from one node, in byte order of their ids.

        The result is not a snapshot: a vector that is written or deleted during the iteration may
        be omitted or appear in its new state.
        """
        async for lines in self._lines(read_request(path("vector", self._name, "list"))):
            for data in lines:
                yield read_point(data)

    async def find(
        self,
        filter: Filter | None = None,
        *,
        limit: Integer | None = None,
        with_vector: bool = False,
    ) -> AsyncIterator[Point]:
        """Yield up to `limit` points whose metadata matches a filter, in byte order of their ids.

        Their vectors are empty unless `with_vector` is set. Points are fetched in pages, so the
        result is not a snapshot.
        """
        at = path("vector", self._name, "find")
        query = omit_none(filter=_unless_empty(filter), include_vector=with_vector or None)
        pages = find_pages(self._core, self._options, at, "points", query, from_numpy(limit))
        async for page in self._each(pages):
            for data in page:
                yield read_point(data)

    async def count(self, filter: Filter | None = None) -> int:
        """Return the number of points whose metadata matches a filter."""
        at = path("vector", self._name, "find")
        return await self._run(count_matching(self._core, self._options, at, _unless_empty(filter)))

    async def search(
        self,
        vector: Vector,
        k: Integer = 10,
        *,
        text: str | None = None,
        language: str | None = None,
        in_: Mapping[str, Number] | None = None,
        prefix: bool = False,
        match: Literal["any", "all"] | None = None,
        syntax: Literal["plain"] | None = None,
        text_weight: Number | None = None,
        filter: Filter | None = None,
        with_meta: bool = False,
        with_vector: bool = False,
        min_score: Number | None = None,
        exact: bool = False,
        ef: Integer | None = None,
        group_by: str | None = None,
        group_limit: Integer | None = None,
    ) -> builtins.list[Hit]:
        """Return up to `k` nearest vectors, best first; fewer only if fewer match.

        `text` also searches the metadata for words, with `language`, `in_`, `prefix`, `match` and
        `syntax` as in `Documents.search`. `text_weight`, from 0 to 1, is the share of the text
        ranking in the score. docs/VECTORS.md explains the options.
        """
        query = omit_none(
            vector_b64=encode_vector(vector),
            k=k,
            text=text,
            language=language,
            prefix=prefix or None,
            match=match,
            syntax=syntax,
            text_weight=text_weight,
            filter=filter,
            include_meta=with_meta,
            include_vector=with_vector or None,
            min_score=min_score,
            exact=exact,
            ef=ef,
            group_by=group_by,
            group_limit=group_limit,
            **{"in": in_},
        )
        return read_hits(
            await self._do(read_request(path("vector", self._name, "search"), encode(query)))
        )

    async def search_many(
        self,
        vectors: Iterable[Vector],
        k: Integer = 10,
        *,
        filter: Filter | None = None,
        with_meta: bool = False,
        with_vector: bool = False,
        min_score: Number | None = None,
        exact: bool = False,
    ) -> builtins.list[builtins.list[Hit]]:
        """Run `search` for each of several vectors, on the same snapshot."""
        same = omit_none(
            k=k, filter=filter, include_meta=with_meta, min_score=min_score, exact=exact
        )
        searches = [{"vector_b64": encode_vector(vector), **same} for vector in vectors]
        body = encode(omit_none(searches=searches, include_vector=with_vector or None))
        response = await self._do(read_request(path("vector", self._name, "search_batch"), body))
        return [read_hits(result) for result in response["results"]]


def _unless_empty(filter: Filter | None) -> Filter | None:
    """Return None for an empty filter, which would skip the points without metadata."""
    return None if filter == {} else filter
