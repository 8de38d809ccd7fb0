"""Collections of JSON documents."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from typing import Any, Literal

from ..arguments import Integer, Name, Number
from ..caller import AsyncCaller
from ..core import Core
from ..delete import delete_matching
from ..embedding import (
    Answer,
    EmbeddingStatus,
    read_answer,
    read_status,
    send_embed,
    wait_until_ready,
)
from ..find import count_matching, find_pages
from ..models import (
    TTL,
    Document,
    Filter,
    Item,
    Sort,
    encode,
    from_numpy,
    omit_none,
    put_options,
    read_document,
    read_documents,
    read_item,
    update_members,
)
from ..options import Options
from ..request import (
    Request,
    as_name,
    document_key,
    get_request,
    item_request,
    path,
    read_request,
    write_request,
)
from ..search import SearchResult, read_search_result
from ..update import update

# Matches document paths that are within the nodes' default limits. A shared request reads a
# document as a plain key, which skips the validation of its collection name and id, so only these
# reads are combined.
USUAL_DOCUMENT = re.compile(r"/v1/doc/[\w-][\w.-]{0,63}/.{1,128}", re.ASCII)


class AsyncDocuments(AsyncCaller):
    """A collection of documents. It need not be created: it exists while it has a document."""

    def __init__(self, core: Core, options: Options, name: str) -> None:
        super().__init__(core, options)
        self._name = name

    async def get(self, id: Name) -> Document:
        """Return a document, or raise NotFound."""
        at = path("doc", self._name, id)
        key = document_key(self._name, id) if USUAL_DOCUMENT.fullmatch(at) else None
        found = await self._do(get_request(at, key))
        if "value" in found:  # A shared request has read the document as a plain key.
            found.update(id=as_name(id), doc=found["value"])
        return read_document(found)

    async def put(
        self,
        id: Name,
        doc: Any,
        *,
        ttl: TTL | None = None,
        if_revision: Integer | None = None,
        keep_ttl: bool = False,
    ) -> Document:
        """Create or replace a document, which can be anything that the json module accepts.

        The options are the same as for `Client.put`.
        """
        at, options = path("doc", self._name, id), put_options(ttl, if_revision, keep_ttl)
        request = item_request(
            "PUT", at, encode(doc), options, op="doc.put", collection=self._name, id=id
        )
        return read_document(await self._do(request))

    async def insert(self, doc: Any, *, ttl: TTL | None = None) -> Document:
        """Create a document under a new id. Later documents get higher ids."""
        request = write_request("POST", path("doc", self._name), encode(doc), **put_options(ttl))
        return read_document(await self._do(request))

    async def touch(self, id: Name, ttl: TTL, *, if_revision: Integer | None = None) -> Item:
        """Let a document expire `ttl` seconds from now. See `Client.touch`."""
        at = path("state", document_key(self._name, id), "touch")
        request = write_request("POST", at, encode(put_options(ttl, if_revision)))
        return read_item(await self._do(request))

    async def update(
        self,
        id: Name,
        change: Callable[[Any], Any],
        *,
        default: Any = None,
        ttl: TTL | None = None,
    ) -> Document:
        """Atomically replace a document with the result of `change`. See `Client.update`."""
        at = path("doc", self._name, id)

        def write(doc: Any, **query: Any) -> Request:
            return write_request("PUT", at, encode(doc), **query)

        # Nodes of version 0.2 report a document's expiry only if the document is read as a key. The
        # second path is a fallback for keys that exceed MAX_KEY_LEN.
        paths = [path("state", document_key(self._name, id)), at]
        work = update(self._core, self._options, paths, change, default, ttl, write)
        response, _ = await self._run(work)
        return read_document(response)

    async def patch(self, id: Name, patch: Any, *, if_revision: Integer | None = None) -> Document:
        """Apply a JSON merge patch to a document, or raise NotFound.

        None removes a field, and nested objects are merged.
        """
        at = path("doc", self._name, id)
        return read_document(
            await self._do(write_request("PATCH", at, encode(patch), if_revision=if_revision))
        )

    async def delete(self, id: Name, *, if_revision: Integer | None = None) -> bool:
        """Remove a document, and return whether it existed."""
        at, options = path("doc", self._name, id), omit_none(if_revision=if_revision)
        request = item_request(
            "DELETE", at, None, options, op="doc.delete", collection=self._name, id=id
        )
        response = await self._do(request)
        return bool(response["deleted"])

    async def find(
        self,
        filter: Filter | None = None,
        *,
        sort: Sort | None = None,
        fields: Sequence[str] | None = None,
        limit: Integer | None = None,
    ) -> AsyncIterator[Document]:
        """Yield the documents that match a filter, in byte order of their ids unless sorted.

        `sort` is a field or a sequence of fields; a leading minus sorts in descending order.
        `fields` selects the fields to return, and `limit` is the maximum number of documents.
        Documents are fetched in pages, so one whose position changes during the iteration may be
        yielded twice or skipped.
        """
        at = path("doc", self._name, "find")
        query = omit_none(filter=filter, sort=sort, fields=fields)
        pages = find_pages(self._core, self._options, at, "documents", query, from_numpy(limit))
        async for page in self._each(pages):
            for document in page:
                yield read_document(document)

    async def search(
        self,
        text: str = "",
        *,
        language: str | None = None,
        in_: Mapping[str, Number] | None = None,
        prefix: bool = False,
        match: Literal["any", "all"] | None = None,
        syntax: Literal["plain"] | None = None,
        sort: Sort | None = None,
        filter: Filter | None = None,
        fields: Sequence[str] | None = None,
        limit: Integer | None = None,
        offset: Integer | None = None,
        facets: Sequence[str] | None = None,
        highlight: bool = False,
    ) -> SearchResult:
        """Return the documents that are most relevant to a text, 20 unless `limit` is given.

        Any word may match; "a phrase" must occur, -word must not, and wor* is a prefix. `language`,
        such as "english", enables stemming and stop words. `in_` maps the fields to search to their
        weights. With `prefix`, the last word may be unfinished, and with `match="all"` every word
        must match. `sort` is as for `find`, but "-$score" may be among fields. The values of the
        fields in `facets` are counted over all matches. With `syntax="plain"`, quotes, minus signs
        and stars have no meaning.
        """
        query = omit_none(
            text=text,
            language=language,
            prefix=prefix or None,
            match=match,
            syntax=syntax,
            sort=sort,
            filter=filter,
            fields=fields,
            limit=limit,
            offset=offset,
            facets=facets,
            highlight=highlight,
            **{"in": in_},
        )
        at = path("doc", self._name, "search")
        return read_search_result(await self._do(read_request(at, encode(query))))

    async def count(self, filter: Filter | None = None) -> int:
        """Return the number of documents that match a filter."""
        at = path("doc", self._name, "find")
        return await self._run(count_matching(self._core, self._options, at, filter))

    async def update_matching(
        self,
        filter: Filter,
        *,
        set: Mapping[str, Any] | None = None,
        unset: Sequence[str] | None = None,
        add: Mapping[str, Any] | None = None,
        sort: Sort | None = None,
        limit: Integer = 1,
        upsert: bool = False,
        expect_documents: Integer | None = None,
    ) -> list[Document]:
        """Atomically change the first `limit` matching documents, and return the new versions.

        `set` and `add` map dotted paths to values, and `unset` lists paths. The filter and `set`
        may contain `store_time()`; wrap untrusted data in `literal()`. With `upsert`, the filter
        {"$id": id} creates the document if it is absent. If `expect_documents` differs from the
        number of documents changed, the call writes nothing and raises Conflict.
        """
        members = update_members(
            filter,
            limit=limit,
            set=set,
            unset=unset,
            add=add,
            sort=sort,
            upsert=upsert or None,
            expect_documents=expect_documents,
        )
        at = path("doc", self._name, "update")
        return read_documents(await self._do(write_request("POST", at, encode(members))))

    async def delete_matching(self, filter: Filter) -> int:
        """Delete the documents that match a filter, and return their number.

        The filter must not be empty. Each request deletes up to 10,000 documents, so a larger
        delete is not atomic.
        """
        at = path("doc", self._name, "delete")
        return await self._run(delete_matching(self._core, self._options, at, filter))

    async def drop(self) -> int:
        """Delete all documents of the collection, and return their number."""
        response = await self._do(write_request("DELETE", path("doc", self._name)))
        return int(response["deleted"])

    async def ask(
        self,
        text: str,
        *,
        filter: Filter | None = None,
        limit: Integer = 5,
        per_document: Integer = 1,
        fields: Sequence[str] | None = None,
        language: str | None = None,
        text_weight: Number | None = None,
    ) -> Answer:
        """Return the passages that best match a question, by meaning and by words.

        It raises NotFound unless the collection has a setting from `set_embedding`. The filter may
        use only $id and the setting's `filter_fields`. A hit has a `doc` only if `fields` is given.

        `language`, such as "german", selects the rules for stemming and stop words, and "none"
        turns them off. `text_weight`, from 0 to 1, is the share of the words in the score, so 0
        ranks by meaning alone. The defaults are "english" and 0.5. If the answer is not `semantic`,
        the default language is "none", and the weight is ignored.
        """
        query = omit_none(
            text=text,
            filter=filter,
            limit=limit,
            per_document=per_document,
            fields=fields,
            language=language,
            text_weight=text_weight,
        )
        at = path("doc", self._name, "ask")
        return read_answer(await self._do(read_request(at, encode(query))))

    async def set_embedding(
        self,
        model: str,
        fields: Sequence[str],
        *,
        filter_fields: Sequence[str] | None = None,
        dimensions: Integer | None = None,
        passage_bytes: Integer | None = None,
        max_passages: Integer | None = None,
        passage_prefix: str | None = None,
        question_prefix: str | None = None,
        title_field: str | None = None,
    ) -> EmbeddingStatus:
        """Make the cluster embed the texts in `fields` in the background, and follow their changes.

        An earlier setting keeps answering questions until its successor is complete. The same
        setting again changes nothing. docs/ANSWERS.md explains the options.
        """
        setting = omit_none(
            model=model,
            fields=fields,
            filter_fields=filter_fields,
            dimensions=dimensions,
            passage_bytes=passage_bytes,
            max_passages=max_passages,
            passage_prefix=passage_prefix,
            question_prefix=question_prefix,
            title_field=title_field,
        )
        request = write_request("PUT", path("embed", self._name), encode(setting))
        return read_status(await self._send_embed(request))

    async def embedding(self) -> EmbeddingStatus:
        """Return the collection's setting and its progress, or raise NotFound."""
        return read_status(await self._send_embed(read_request(path("embed", self._name))))

    async def wait_for_embedding(self, timeout: Number | None = None) -> EmbeddingStatus:
        """Wait until no switch is pending, and all earlier changes are embedded or set aside.

        An outage of the provider does not end the wait, but a held switch raises Conflict with the
        code `switch_held`. After `timeout` seconds, the result is a status that is not `ready`.
        """
        request = read_request(path("embed", self._name))
        work = wait_until_ready(self._core, self._options, request, from_numpy(timeout))
        return await self._run(work)

    async def retry_embedding(self) -> EmbeddingStatus:
        """Queue the passages and documents that were set aside again."""
        request = write_request("POST", path("embed", self._name, "retry"))
        return read_status(await self._send_embed(request))

    async def drop_embedding(self) -> bool:
        """Delete the setting and the passages, but no document. Report whether they existed."""
        response = await self._send_embed(write_request("DELETE", path("embed", self._name)))
        return bool(response["deleted"])

    async def _send_embed(self, request: Request) -> Any:
        return await self._run(send_embed(self._core, self._options, request))
