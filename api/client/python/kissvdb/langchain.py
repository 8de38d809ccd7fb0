"""A vector store and a retriever for LangChain.

    store = KissVDBVectorStore(Client("http://localhost:9917"), "notes", embedding)
    store.add_texts(["Guests park behind the building."], [{"source": "office"}])
    store.similarity_search("Where do guests park?", filter={"source": "office"})

`KissVDBVectorStore` embeds texts in the program, with a model of LangChain. `KissVDBRetriever`
searches documents that the cluster embeds itself. Both take a blocking `Client`, which LangChain's
asynchronous methods call in a thread. Both refuse keywords that they do not know.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from operator import mul
from typing import Any, TypeVar
from uuid import uuid4

try:
    from langchain_core.callbacks import (
        AsyncCallbackManagerForRetrieverRun,
        CallbackManagerForRetrieverRun,
    )
    from langchain_core.documents import Document
    from langchain_core.embeddings import Embeddings
    from langchain_core.retrievers import BaseRetriever
    from langchain_core.runnables import run_in_executor
    from langchain_core.vectorstores import VectorStore
    from yaml.representer import Representer, SafeRepresenter
except ModuleNotFoundError as error:
    message = f"kissvdb.langchain needs the extra kissvdb[langchain]: {error}"
    raise ModuleNotFoundError(message, name=error.name) from error

from .arguments import Name, Vector
from .batch import MAX_ITEMS
from .embedding import PassageHit
from .errors import Conflict, Error, NotFound
from .models import Collection, Filter, Hit, Point, encode
from .request import as_name
from .sync.client import Client

__all__ = ["KissVDBRetriever", "KissVDBVectorStore"]

_Store = TypeVar("_Store", bound="KissVDBVectorStore")

# Stored collections depend on these four values. The mark begins with a dollar sign, so it hides no
# field that a filter could name.
_MARK = "$langchain:"
_TEXT_FIELD = _MARK + "text"
_ID_FIELD = _MARK + "id"
_MAX_ID_BYTES = 128  # the nodes' default value of MAX_ID_LEN

# These functions map the scores of each metric to the range from 0 to 1, and keep their order.
_RELEVANCE: dict[str, Callable[[float], float]] = {
    "cosine": lambda score: min(max((1 + score) / 2, 0.0), 1.0),
    "dot": lambda score: (1 + score / (1 + abs(score))) / 2,
    "euclidean": lambda score: 1 / (1 - score),
}


class KissVDBVectorStore(VectorStore):
    """Stores LangChain's documents in a collection of vectors.

    A document's metadata is the metadata of its point, so the `filter` of a search, and the rules
    of a token, name its fields directly: {"year": {"$gte": 2020}}. See docs/DOCUMENTS.md. The text
    is in the additional field "$langchain:text", so the filter {"$text": "word"} covers it too. The
    values of the metadata must be JSON, and have at most MAX_JSON_BYTES together with the text.

    An id is any string. The point of an id of more than 128 bytes is named after the first 53
    bytes and a hash. A search returns at most MAX_K documents.
    """

    def __init__(
        self,
        client: Client,
        collection: str,
        embedding: Embeddings,
        *,
        metric: str | None = None,
    ) -> None:
        """Open a collection. If it is missing, embed a word to learn the dimension, and create it.

        `metric` is cosine, dot or euclidean. The default is that of the existing collection, or
        else cosine. A collection with another metric raises Conflict. If the collection has another
        dimension than `embedding`, writes and searches raise InvalidRequest.
        """
        _check_client(client)
        self._vectors = client.vectors(collection)
        self._embedding = embedding
        try:
            existing = self._vectors.describe()
        except NotFound:
            existing = self._create(client, collection, metric or "cosine")
        if metric not in (None, existing.metric):
            problem = f"collection {existing.name} has the metric {existing.metric}, not {metric}"
            raise Conflict("already_exists", problem)
        self._metric = existing.metric

    def _create(self, client: Client, collection: str, metric: str) -> Collection:
        dim = len(self._embedding.embed_query("dimension"))
        with suppress(Conflict):  # Another process has been faster.
            self._vectors.create(dim, metric)
        return client.using(consistency="linearizable").vectors(collection).describe()

    @classmethod
    def from_texts(
        cls: type[_Store],
        texts: Iterable[str],
        embedding: Embeddings,
        metadatas: Iterable[Mapping[Any, Any]] | None = None,
        *,
        ids: Iterable[Name | None] | None = None,
        batch_size: int = MAX_ITEMS,
        **kwargs: Any,
    ) -> _Store:
        """Open a store with the keywords `client`, `collection` and `metric`, and add texts."""
        store = cls(embedding=embedding, **kwargs)
        store.add_texts(texts, metadatas, ids=ids, batch_size=batch_size)
        return store

    @classmethod
    def from_documents(
        cls: type[_Store], documents: Iterable[Document], embedding: Embeddings, **kwargs: Any
    ) -> _Store:
        """Like `from_texts`. The keyword `ids` takes precedence over the ids of the documents."""
        # In langchain-core 0.3.0, the inherited method and its asynchronous twin drop the ids.
        documents = list(documents)
        if kwargs.get("ids") is None:
            kwargs["ids"] = [document.id for document in documents]
        texts = [document.page_content for document in documents]
        metadatas = [document.metadata for document in documents]
        return cls.from_texts(texts, embedding, metadatas, **kwargs)

    @classmethod
    async def afrom_documents(
        cls: type[_Store], documents: Iterable[Document], embedding: Embeddings, **kwargs: Any
    ) -> _Store:
        """Like `from_documents`."""
        store: _Store = await run_in_executor(
            None, cls.from_documents, documents, embedding, **kwargs
        )
        return store

    @property
    def embeddings(self) -> Embeddings:
        """The model that embeds texts and queries."""
        return self._embedding

    def add_texts(
        self,
        texts: Iterable[str],
        metadatas: Iterable[Mapping[Any, Any]] | None = None,
        *,
        ids: Iterable[Name | None] | None = None,
        batch_size: int = MAX_ITEMS,
        **kwargs: Any,
    ) -> list[str]:
        """Add or replace any number of texts, and return their ids. A missing id becomes a UUID.

        The texts are embedded and written `batch_size` at a time. The call is not atomic: after an
        error, some texts may be stored. Repeating it with the same ids stores each text once.
        """
        _refuse(kwargs)
        if batch_size < 1:
            raise ValueError(f"batch_size must be positive, not {batch_size}")
        texts = _as_list("texts", texts)
        given = _one_per_text("ids", ids, texts)
        names = [str(uuid4()) if id in (None, "") else _as_id(id) for id in given]
        documents = zip(names, texts, _one_per_text("metadatas", metadatas, texts))
        metas = [_meta(index, *document) for index, document in enumerate(documents)]
        for start in range(0, len(texts), batch_size):
            part = slice(start, start + batch_size)
            vectors = self._embedding.embed_documents(texts[part])
            vectors = _one_per_text("embeddings", vectors, texts[part])
            points = map(Point, map(_point_id, names[part]), vectors, metas[part])
            _raise_first(names[part], self._vectors.upsert_many(points))
        return names

    def add_documents(self, documents: Iterable[Document], **kwargs: Any) -> list[str]:
        """Like `add_texts`. The keyword `ids` takes precedence over the ids of the documents."""
        documents = list(documents)
        if kwargs.get("ids") is None:
            kwargs["ids"] = [document.id for document in documents]
        texts = [document.page_content for document in documents]
        return self.add_texts(texts, [document.metadata for document in documents], **kwargs)

    def delete(
        self,
        ids: Iterable[Name] | None = None,
        *,
        filter: Filter | None = None,
        **kwargs: Any,
    ) -> bool:
        """Delete the documents with these ids, or those that match a filter that is not empty.

        Missing ids are skipped. To delete everything, call `client.vectors(collection).drop()`.
        """
        _refuse(kwargs)
        if ids is None and filter:
            self._vectors.delete_matching(_point_filter(filter))
        elif ids is not None and filter is None:
            names = [_as_id(id) for id in _as_list("ids", ids)]
            errors = self._vectors.delete_many(map(_point_id, names))
            _raise_first(names, [None if isinstance(e, NotFound) else e for e in errors])
        else:
            raise ValueError("delete needs either ids or a filter that is not empty")
        return True

    async def adelete(self, ids: Iterable[Name] | None = None, **kwargs: Any) -> bool:
        """Like `delete`."""
        # In langchain-core 0.3.0, `aindex` refuses a store that inherits this method.
        deleted: bool = await run_in_executor(None, self.delete, ids, **kwargs)
        return deleted

    def get_by_ids(self, ids: Iterable[Name], /) -> list[Document]:
        """Return the documents that exist, each once, in the order of `ids`."""
        wanted = list(dict.fromkeys(_point_id(_as_id(id)) for id in _as_list("ids", ids)))
        found: dict[str, Point] = {}
        for start in range(0, len(wanted), MAX_ITEMS):
            part = slice(start, start + MAX_ITEMS)
            found.update((p.id, p) for p in self._vectors.find({"$id": {"$in": wanted[part]}}))
        return [_document(found[id]) for id in wanted if id in found]

    def similarity_search(
        self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any
    ) -> list[Document]:
        """Return the `k` documents that are most similar to a text and match the filter."""
        vector = self._embedding.embed_query(query)
        return self.similarity_search_by_vector(vector, k, filter, **kwargs)

    def similarity_search_by_vector(
        self, embedding: Vector, k: int = 4, filter: Filter | None = None, **kwargs: Any
    ) -> list[Document]:
        """Like `similarity_search`, for a vector."""
        scored = self.similarity_search_with_score_by_vector(embedding, k, filter, **kwargs)
        return [document for document, _ in scored]

    def similarity_search_with_score(
        self, query: str, k: int = 4, filter: Filter | None = None, **kwargs: Any
    ) -> list[tuple[Document, float]]:
        """Like `similarity_search`, with scores. A higher score is better with every metric.

        The score s is the cosine, the inner product or the negative distance. The relevance, to
        which `score_threshold` refers, is (1 + s) / 2, (1 + s / (1 + |s|)) / 2 or 1 / (1 - s).
        """
        vector = self._embedding.embed_query(query)
        return self.similarity_search_with_score_by_vector(vector, k, filter, **kwargs)

    def similarity_search_with_score_by_vector(
        self, embedding: Vector, k: int = 4, filter: Filter | None = None, **kwargs: Any
    ) -> list[tuple[Document, float]]:
        """Like `similarity_search_with_score`, for a vector."""
        _refuse(kwargs)
        hits = self._vectors.search(embedding, k, filter=_point_filter(filter), with_meta=True)
        return [(_document(hit), float(hit.score)) for hit in hits]

    def _select_relevance_score_fn(self) -> Callable[[float], float]:
        return _RELEVANCE[self._metric]

    def max_marginal_relevance_search(
        self,
        query: str,
        k: int = 4,
        fetch_k: int = 20,
        lambda_mult: float = 0.5,
        filter: Filter | None = None,
        **kwargs: Any,
    ) -> list[Document]:
        """Choose `k` of the `fetch_k` nearest documents that also differ from each other.

        `lambda_mult` is from 0, for the greatest diversity, to 1, for the greatest similarity. The
        choice compares cosines, whatever the metric.
        """
        vector = self._embedding.embed_query(query)
        return self.max_marginal_relevance_search_by_vector(
            vector, k, fetch_k, lambda_mult, filter, **kwargs
        )

    def max_marginal_relevance_search_by_vector(
        self,
        embedding: Vector,
        k: int = 4,
        fetch_k: int = 20,
        lambda_mult: float = 0.5,
        filter: Filter | None = None,
        **kwargs: Any,
    ) -> list[Document]:
        """Like `max_marginal_relevance_search`, for a vector."""
        _refuse(kwargs)
        if not 0 <= lambda_mult <= 1:
            raise ValueError(f"lambda_mult must be from 0 to 1, not {lambda_mult}")
        query = list(map(float, embedding))
        hits = self._vectors.search(
            query, max(k, fetch_k), filter=_point_filter(filter), with_meta=True, with_vector=True
        )
        chosen = _diverse(query, [hit.vector for hit in hits], k, lambda_mult)
        return [_document(hits[index]) for index in chosen]


class KissVDBRetriever(BaseRetriever):
    """Retrieves passages with `Documents.ask`, from a collection that has a setting for embedding.

        retriever = KissVDBRetriever(client, "texts", k=3, fields=["title"])
        retriever.invoke("Where do guests park?", filter={"source": "acme"})

    `k` is the `limit` of `ask`, and `filter`, `per_document`, `fields`, `language` and
    `text_weight` are its other options. A keyword of `invoke` replaces the retriever's option for
    that call.

    Each result has a passage as its text, and the id of the passage's document. Its metadata has
    the requested `fields`, and the hit's `id`, `field`, `score`, `similarity` and `revision` unless
    `fields` has the same name. docs/ANSWERS.md explains them. Results that differ only in `score`
    and `similarity` are equal, so `MultiQueryRetriever` keeps the first of them.
    """

    model_config = {"extra": "forbid"}

    client: Client
    collection: str
    k: int = 4
    filter: Filter | None = None
    per_document: int = 1
    fields: Sequence[str] | None = None
    language: str | None = None
    text_weight: float | None = None

    def __init__(self, client: Client, collection: str, **options: Any) -> None:
        _check_client(client)
        options.update(client=client, collection=collection)
        super().__init__(**options)

    def _get_relevant_documents(
        self, query: str, *, run_manager: CallbackManagerForRetrieverRun, **kwargs: Any
    ) -> list[Document]:
        names = ("filter", "per_document", "fields", "language", "text_weight")
        options = {name: kwargs.pop(name, getattr(self, name)) for name in names}
        limit = kwargs.pop("k", self.k)
        _refuse(kwargs)
        answer = self.client.documents(self.collection).ask(query, limit=limit, **options)
        return [_passage(hit, options["fields"] or ()) for hit in answer.hits]

    async def _aget_relevant_documents(
        self, query: str, *, run_manager: AsyncCallbackManagerForRetrieverRun, **kwargs: Any
    ) -> list[Document]:
        # The inherited method takes no keywords.
        documents: list[Document] = await run_in_executor(
            None, self._get_relevant_documents, query, run_manager=run_manager.get_sync(), **kwargs
        )
        return documents


# Arguments


def _check_client(client: object) -> None:
    if not isinstance(client, Client):
        rule = "client must be a kissvdb.Client, also for LangChain's asynchronous methods"
        raise TypeError(f"{rule}, not {type(client).__name__}")


def _refuse(kwargs: Mapping[str, Any]) -> None:
    """Raise an error for leftover keywords. A retriever's `invoke` passes on its own `verbose`."""
    for name in kwargs:
        if name != "verbose":
            raise TypeError(f"unexpected keyword argument {name!r}")


def _as_list(name: str, values: Iterable[Any]) -> list[Any]:
    if isinstance(values, (str, bytes, Mapping)):
        raise TypeError(f"{name} must be a list, not {type(values).__name__}")
    return list(values)


def _one_per_text(name: str, values: Iterable[Any] | None, texts: list[str]) -> list[Any]:
    listed = [None] * len(texts) if values is None else _as_list(name, values)
    if len(listed) != len(texts):
        raise ValueError(f"there are {len(listed)} {name} for {len(texts)} texts")
    return listed


def _as_id(id: object) -> str:
    name = as_name(id)
    if not isinstance(name, str):
        raise TypeError(f"an id must be a string, not {type(id).__name__}")
    return name


def _raise_first(ids: list[str], errors: list[Error | None]) -> None:
    """Raise the first error of a batch, with the id of its document."""
    for id, error in zip(ids, errors):
        if error:
            error.message = f"document {id!r}: {error.message}"
            raise error


# Documents as points


def _point_id(id: str) -> str:
    """Return the id of a document's point. Different documents have different points."""
    encoded = id.encode()
    if 0 < len(encoded) <= _MAX_ID_BYTES and _MARK not in id:
        return id
    suffix = _MARK + sha256(encoded).hexdigest()
    room = _MAX_ID_BYTES - len(suffix)
    # The prefix remains because rules and filters select ranges of ids.
    return encoded[:room].decode(errors="ignore") + suffix


def _point_filter(filter: Filter | None) -> Any:
    """Return a filter in which the ids that $id must equal, or must not, are those of points."""
    if filter is not None and not isinstance(filter, Mapping):
        raise TypeError(f"filter must be a dict, not {type(filter).__name__}")

    def convert(value: Any, is_id: bool) -> Any:
        if isinstance(value, Mapping):
            names = ("$eq", "$ne", "$in", "$nin", "$and", "$or", "$not") if is_id else ("$id",)
            return {name: convert(member, name in names) for name, member in value.items()}
        if isinstance(value, (list, tuple)):
            return [convert(element, is_id) for element in value]
        return _point_id(value) if is_id and isinstance(value, str) else value

    return convert(filter, False)


def _meta(index: int, id: str, text: str, metadata: Mapping[Any, Any] | None) -> dict[str, Any]:
    """Return the metadata of a document's point, or raise an error if it is not JSON.

    The error also names the document's index in the call, because its id may have been generated.
    """
    document = f"document {id!r} at index {index}"
    metadata = metadata or {}
    if not isinstance(text, str):
        raise TypeError(f"{document}: a text must be a string, not {type(text).__name__}")
    if not isinstance(metadata, Mapping):
        raise TypeError(f"{document}: metadata must be a dict, not {type(metadata).__name__}")
    _check_json(text, f"{document}: text")
    _check_json(metadata, f"{document}: metadata")
    meta = {**_map_keys(_escape, metadata), _TEXT_FIELD: text}
    if _point_id(id) != id:
        meta[_ID_FIELD] = id
    return meta


def _check_json(value: Any, name: str) -> None:
    """Raise an error if a value cannot be stored. It names the innermost part that is at fault."""
    refusal = _refusal(value)
    if refusal is None:
        return
    if isinstance(value, (list, tuple)):
        value = dict(enumerate(value))
    if isinstance(value, Mapping):
        for key, member in value.items():
            _check_json(member, f"{name}[{key!r}]")
            if _refusal({key: None}):
                name += f"[{key!r}]"
                break
    kind = TypeError if isinstance(refusal, TypeError) else ValueError
    raise kind(f"{name}: {refusal}") from refusal


def _refusal(value: Any) -> Exception | None:
    """Return the reason why a value cannot be stored, if there is one."""
    try:
        encode(_map_keys(_escape, value))
    except (TypeError, ValueError) as error:
        return error
    return None


def _document(point: Point | Hit) -> Document:
    if not isinstance(point.meta, dict) or _TEXT_FIELD not in point.meta:
        raise ValueError(f"point {point.id!r} has no text: KissVDBVectorStore has not written it")
    meta = dict(point.meta)
    id = meta.pop(_ID_FIELD, point.id)
    text = meta.pop(_TEXT_FIELD)
    return Document(id=id, page_content=text, metadata=_map_keys(_unescape, meta))


def _map_keys(change: Callable[[Any], Any], value: Any) -> Any:
    if isinstance(value, Mapping):
        return {change(key): _map_keys(change, member) for key, member in value.items()}
    if isinstance(value, (list, tuple)):
        return [_map_keys(change, element) for element in value]
    return value


def _escape(key: Any) -> Any:
    """Protect a key that has the mark, or that JSON would turn into a string."""
    marked = isinstance(key, str) and key.startswith(_MARK)
    scalar = key is None or isinstance(key, (int, float))
    return _MARK + json.dumps(key) if marked or scalar else key


def _unescape(key: str) -> Any:
    return json.loads(key.removeprefix(_MARK)) if key.startswith(_MARK) else key


# Results


class _PassageMetadata(dict[str, Any]):
    """The metadata of a passage. Two of them are compared without what depends on the question.

    LangChain finds repeated documents by their equality, which includes their metadata. A subclass
    of Document would not do, because LangChain and LangGraph load only the classes that they know.
    """

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, _PassageMetadata):
            return super().__eq__(other)
        ignored = {"score": None, "similarity": None}
        return {**self, **ignored} == {**other, **ignored}

    def __ne__(self, other: object) -> bool:
        return not self == other


# PyYAML chooses by the exact type, so it would refuse the subclass or write its name.
SafeRepresenter.add_representer(_PassageMetadata, SafeRepresenter.represent_dict)
Representer.add_representer(_PassageMetadata, SafeRepresenter.represent_dict)


def _passage(hit: PassageHit, fields: Sequence[str]) -> Document:
    names = ("id", "field", "score", "similarity", "revision")
    metadata = {name: getattr(hit, name) for name in names if name not in fields}
    document = Document(id=hit.id, page_content=hit.passage)
    # The constructor would turn the metadata into a plain dict.
    document.metadata = _PassageMetadata({**metadata, **(hit.doc or {})})
    return document


def _diverse(query: list[float], vectors: list[list[float]], k: int, weight: float) -> list[int]:
    """Return the indexes of up to `k` vectors, in the order of maximal marginal relevance."""
    relevance = [_cosine(query, vector) for vector in vectors]
    gains = dict(enumerate(relevance))  # the marginal relevance of the remaining vectors
    overlap = [-math.inf] * len(vectors)  # the greatest similarity to a chosen vector
    chosen: list[int] = []
    while gains and len(chosen) < k:
        best = max(gains, key=gains.__getitem__)
        chosen.append(best)
        del gains[best]
        for index in gains:
            overlap[index] = max(overlap[index], _cosine(vectors[best], vectors[index]))
            gains[index] = weight * relevance[index] - (1 - weight) * overlap[index]
    return chosen


def _cosine(a: list[float], b: list[float]) -> float:
    lengths = math.hypot(*a) * math.hypot(*b)
    return math.fsum(map(mul, a, b)) / lengths if lengths else 0.0
