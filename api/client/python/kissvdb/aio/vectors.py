"""Collections of vectors."""

from __future__ import annotations

from typing import Any, AsyncIterator, Dict, Iterable, List, Literal, Mapping, Optional

from ..call import Options
from ..caller import AsyncCaller
from ..core import Core
from ..delete import delete_matching
from ..errors import Error
from ..models import (
    TTL,
    Collection,
    Filter,
    Hit,
    Point,
    encode,
    encode_vector,
    omit_none,
    point,
    point_update,
    read_collection,
    read_error,
    read_hits,
    read_point,
)
from ..request import path, read_request, write_request


class AsyncVectors(AsyncCaller):
    """A collection of vectors, searched by similarity. Vectors are any sequences of numbers."""

    def __init__(self, core: Core, options: Options, name: str) -> None:
        super().__init__(core, options)
        self._name = name

    async def _write(self, verb: str, **body: Any) -> Any:
        return await self._do(write_request("POST", path("vector", self._name, verb), encode(body)))

    async def create(self, dim: int, metric: str = "cosine") -> None:
        """Create the collection, or raise Conflict if it exists.

        The metric is cosine, dot or euclidean, whose score is the negative distance.
        """
        body = encode({"dim": dim, "metric": metric})
        await self._do(write_request("POST", path("vector", self._name), body))

    async def describe(self) -> Collection:
        """Return the collection's settings and statistics, or raise NotFound."""
        return read_collection(await self._do(read_request(path("vector", self._name))))

    async def drop(self) -> None:
        """Remove the collection with all its vectors."""
        await self._do(write_request("DELETE", path("vector", self._name)))

    async def vacuum(self) -> int:
        """Reclaim the space of deleted vectors on all nodes, and return the bytes freed on one."""
        response = await self._write("vacuum")
        return int(response["reclaimed_bytes"])

    async def add(
        self, id: str, vector: Iterable[float], meta: Any = None, *, ttl: Optional[TTL] = None
    ) -> None:
        """Insert a vector, or raise Conflict if its id exists."""
        await self._write("add", **point(Point(id, vector, meta, ttl)))

    async def upsert(
        self, id: str, vector: Iterable[float], meta: Any = None, *, ttl: Optional[TTL] = None
    ) -> None:
        """Insert a vector, or replace the one with the same id. It expires after `ttl`."""
        await self._write("upsert", **point(Point(id, vector, meta, ttl)))

    async def upsert_many(self, points: Iterable[Point]) -> List[Optional[Error]]:
        """Upsert several vectors independently, and return the error of each, or None.

        By default, nodes accept up to 256 vectors and 16 MiB per request.
        """
        return _errors(await self._write("upsert_batch", items=[point(p) for p in points]))

    async def update(
        self,
        id: str,
        vector: Optional[Iterable[float]] = None,
        meta: Any = ...,
        *,
        meta_patch: Any = None,
    ) -> None:
        """Change a vector, its metadata or both, or raise NotFound.

        An omitted argument is left unchanged. `meta=None` removes the metadata. `meta_patch` is a
        JSON merge patch of it.
        """
        await self._write("update", **point_update(id, vector, meta, meta_patch))

    async def delete(self, id: str) -> None:
        """Remove a vector, or raise NotFound."""
        await self._write("delete", id=id)

    async def delete_many(self, ids: Iterable[str]) -> List[Optional[Error]]:
        """Remove several vectors independently, and return the error of each, or None."""
        return _errors(await self._write("delete_batch", ids=list(ids)))

    async def delete_matching(self, filter: Filter) -> int:
        """Delete the vectors whose metadata matches a filter. See `Documents.delete_matching`."""
        at = path("vector", self._name, "delete_matching")
        return await self._run(delete_matching(self._core, self._options, at, filter))

    async def get(self, id: str) -> Point:
        """Return a vector exactly as it was written, or raise NotFound."""
        return read_point(await self._do(read_request(path("vector", self._name, "get"), id=id)))

    async def list(self) -> AsyncIterator[Point]:
        """Yield all vectors from one node, in byte order of their ids.

        The result is not a snapshot: a vector that is written or deleted during the iteration may
        be omitted or appear in its new state.
        """
        async for data in self._lines(read_request(path("vector", self._name, "list"))):
            yield read_point(data)

    async def search(
        self,
        vector: Iterable[float],
        k: int = 10,
        *,
        text: Optional[str] = None,
        language: Optional[str] = None,
        in_: Optional[Mapping[str, float]] = None,
        prefix: bool = False,
        match: Optional[Literal["any", "all"]] = None,
        filter: Optional[Filter] = None,
        with_meta: bool = False,
        with_vector: bool = False,
        min_score: Optional[float] = None,
        exact: bool = False,
        ef: Optional[int] = None,
        group_by: Optional[str] = None,
        group_limit: Optional[int] = None,
    ) -> List[Hit]:
        """Return up to `k` nearest vectors, best first; fewer only if fewer match.

        `text` also searches the metadata for words, with `language`, `in_`, `prefix` and `match` as
        in `Documents.search`. docs/VECTORS.md explains the options.
        """
        query = omit_none(
            vector_b64=encode_vector(vector),
            k=k,
            text=text,
            language=language,
            prefix=prefix or None,
            match=match,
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
        vectors: Iterable[Iterable[float]],
        k: int = 10,
        *,
        filter: Optional[Filter] = None,
        with_meta: bool = False,
        with_vector: bool = False,
        min_score: Optional[float] = None,
        exact: bool = False,
    ) -> List[List[Hit]]:
        """Run `search` for each of several vectors, on the same snapshot."""
        same = omit_none(
            k=k, filter=filter, include_meta=with_meta, min_score=min_score, exact=exact
        )
        searches = [{"vector_b64": encode_vector(vector), **same} for vector in vectors]
        body = encode(omit_none(searches=searches, include_vector=with_vector or None))
        response = await self._do(read_request(path("vector", self._name, "search_batch"), body))
        return [read_hits(result) for result in response["results"]]


def _errors(response: Dict[str, Any]) -> List[Optional[Error]]:
    return [read_error(result) for result in response["results"]]
