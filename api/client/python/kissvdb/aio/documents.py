"""Collections of JSON documents."""

from __future__ import annotations

import sys
from typing import Any, AsyncIterator, Callable, Dict, Optional, Sequence, Union

from ..call import Options
from ..caller import AsyncCaller
from ..core import Core
from ..errors import InvalidRequest
from ..models import TTL, Document, Filter, encode, given, put_options, read_document
from ..request import Request, path, reading, writing
from ..update import update


class AsyncDocuments(AsyncCaller):
    """A collection of documents. It need not be created: it exists while it contains documents."""

    def __init__(self, core: Core, options: Options, name: str) -> None:
        super().__init__(core, options)
        self._name = name

    async def get(self, id: str) -> Document:
        """Return a document, or raise NotFound."""
        return read_document(await self._do(reading(path("doc", self._name, id))))

    async def put(
        self,
        id: str,
        doc: Any,
        *,
        ttl: Optional[TTL] = None,
        if_revision: Optional[int] = None,
        keep_ttl: bool = False,
    ) -> Document:
        """Write a document, which can be anything that the json module accepts.

        The options are those of `Client.put`.
        """
        at, options = path("doc", self._name, id), put_options(ttl, if_revision, keep_ttl)
        return read_document(await self._do(writing("PUT", at, encode(doc), **options)))

    async def update(
        self,
        id: str,
        change: Callable[[Any], Any],
        *,
        default: Any = None,
        ttl: Optional[TTL] = None,
    ) -> Document:
        """Write `change` of a document, as `Client.update` does with a key."""
        at = path("doc", self._name, id)

        def write(doc: Any, **query: Any) -> Request:
            return writing("PUT", at, encode(doc), **query)

        # Nodes of version 0.2 report the expiry of a document only for its key, which may be
        # longer than MAX_KEY_LEN.
        paths = [path("state", f"doc:{self._name}:{id}"), at]
        work = update(self._core, self._options, paths, change, default, ttl, write)
        answer, _ = await self._run(work)
        return read_document(answer)

    async def patch(self, id: str, patch: Any, *, if_revision: Optional[int] = None) -> Document:
        """Change some fields of a document by a JSON merge patch, or raise NotFound.

        None removes a field, and nested objects are merged.
        """
        at = path("doc", self._name, id)
        return read_document(
            await self._do(writing("PATCH", at, encode(patch), if_revision=if_revision))
        )

    async def delete(self, id: str, *, if_revision: Optional[int] = None) -> bool:
        """Remove a document, and return whether it existed."""
        answer = await self._do(
            writing("DELETE", path("doc", self._name, id), if_revision=if_revision)
        )
        return bool(answer["deleted"])

    async def find(
        self,
        filter: Optional[Filter] = None,
        *,
        sort: Union[str, Sequence[str], None] = None,
        fields: Optional[Sequence[str]] = None,
        limit: Optional[int] = None,
    ) -> AsyncIterator[Document]:
        """Yield the documents that match a filter, in byte order of their ids or as `sort` says.

        `sort` is a field or several, with a minus to reverse the order. With `fields`, the
        documents have only those; with `limit`, there are at most so many. They are fetched in
        pages: one that changes meanwhile so that it moves in the order may come twice or not at
        all.
        """
        query: Dict[str, Any] = given(filter=filter, sort=sort, fields=fields)
        left = sys.maxsize if limit is None else limit
        if left < 0:
            raise InvalidRequest("invalid_argument", "limit is negative")
        while left > 0:
            query["limit"] = min(left, self._options.page_size)
            page = await self._do(reading(path("doc", self._name, "find"), encode(query)))
            for document in page["documents"]:
                yield read_document(document)
            if not page.get("next"):
                return
            query["after"] = page["next"]
            left -= len(page["documents"])

    async def count(self, filter: Optional[Filter] = None) -> int:
        """Return the number of documents that match a filter."""
        query = encode(given(filter=filter, count=True, limit=1))
        answer = await self._do(reading(path("doc", self._name, "find"), query))
        return int(answer["count"])

    async def delete_matching(self, filter: Filter) -> int:
        """Delete the documents that match a filter, and return their number.

        The filter must not be empty. Up to 10,000 are deleted at once, until none is left.
        """
        deleted = 0
        while True:
            answer = await self._do(
                writing("POST", path("doc", self._name, "delete"), encode({"filter": filter}))
            )
            deleted += answer["deleted"]
            if not answer.get("more"):
                return deleted

    async def drop(self) -> int:
        """Delete all documents of the collection, and return their number."""
        answer = await self._do(writing("DELETE", path("doc", self._name)))
        return int(answer["deleted"])
