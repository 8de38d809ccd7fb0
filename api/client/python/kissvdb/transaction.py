"""Transactions."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, TypeVar

from .arguments import Integer, Name, Vector
from .call import Call
from .claim import Claim, Claimed
from .core import Core
from .errors import Conflict
from .jobs import new_job, new_job_id
from .lease import Holder
from .models import (
    TTL,
    Document,
    Filter,
    Item,
    Params,
    Point,
    Result,
    Sort,
    encode,
    milliseconds,
    omit_none,
    point,
    point_update,
    put_options,
    read_document,
    read_documents,
    read_item,
    read_result,
    statement,
    update_members,
)
from .options import Options
from .request import with_names, write_request

T = TypeVar("T")


class Outcome(Generic[T]):
    """The result of an operation. `value` is set when its transaction commits."""

    value: T


class Transaction:
    """Operations of all kinds that are applied atomically. See `Client.transaction`."""

    def __init__(self) -> None:
        self.operations: list[dict[str, Any]] = []
        self._readers: list[Callable[[dict[str, Any]], None]] = []
        self._acks: dict[int, Claim] = {}  # maps the index of each ack operation to its claim

    def _add(self, op: str, read: Callable[[dict[str, Any]], T], **members: Any) -> Outcome[T]:
        outcome: Outcome[T] = Outcome()
        self.operations.append({"op": op, **with_names(members)})
        self._readers.append(lambda result: setattr(outcome, "value", read(result)))
        return outcome

    def committed(self, results: list[dict[str, Any]]) -> None:
        """Set the values of all outcomes."""
        for read, result in zip(self._readers, results):
            read(result)

    def put(
        self,
        key: Name,
        value: Any,
        *,
        ttl: TTL | None = None,
        if_revision: Integer | None = None,
        keep_ttl: bool = False,
    ) -> Outcome[Item]:
        """Write a key."""
        options = put_options(ttl, if_revision, keep_ttl)
        return self._add(
            "state.put", lambda r: read_item(r, value), key=key, value=value, **options
        )

    def add(
        self,
        key: Name,
        by: Integer = 1,
        *,
        min: Integer | None = None,
        max: Integer | None = None,
        ttl: TTL | None = None,
    ) -> Outcome[Item]:
        """Add to a counter, as `Client.add` does."""
        options = omit_none(min=min, max=max, ttl_ms=milliseconds(ttl))
        return self._add("state.add", read_item, key=key, by=by, **options)

    def touch(self, key: Name, ttl: TTL, *, if_revision: Integer | None = None) -> Outcome[Item]:
        """Set the expiry of a key, as `Client.touch` does."""
        return self._add("state.touch", read_item, key=key, **put_options(ttl, if_revision))

    def delete(self, key: Name, *, if_revision: Integer | None = None) -> Outcome[bool]:
        """Remove a key. The outcome is whether it existed."""
        return self._add("state.delete", _deleted, key=key, **omit_none(if_revision=if_revision))

    def check(self, key: Name, revision: Integer) -> None:
        """Fail the transaction unless `key` is at `revision`, or absent if `revision` is 0."""
        self._add("state.check", lambda r: None, key=key, if_revision=revision)

    def put_document(
        self,
        collection: Name,
        id: Name,
        doc: Any,
        *,
        ttl: TTL | None = None,
        if_revision: Integer | None = None,
        keep_ttl: bool = False,
    ) -> Outcome[Document]:
        """Write a document."""
        options = put_options(ttl, if_revision, keep_ttl)
        return self._add("doc.put", read_document, collection=collection, id=id, doc=doc, **options)

    def insert_document(
        self, collection: Name, doc: Any, *, ttl: TTL | None = None
    ) -> Outcome[Document]:
        """Create a document under a new id."""
        options = put_options(ttl)
        return self._add("doc.insert", read_document, collection=collection, doc=doc, **options)

    def update_documents(
        self,
        collection: Name,
        filter: Filter,
        *,
        set: Mapping[str, Any] | None = None,
        unset: Sequence[str] | None = None,
        add: Mapping[str, Any] | None = None,
        sort: Sort | None = None,
        limit: Integer = 1,
        upsert: bool = False,
        expect_documents: Integer | None = None,
    ) -> Outcome[list[Document]]:
        """Change the first documents that match, as `Documents.update_matching` does."""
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
        return self._add("doc.update", read_documents, collection=collection, **members)

    def patch_document(
        self, collection: Name, id: Name, patch: Any, *, if_revision: Integer | None = None
    ) -> Outcome[Document]:
        """Apply a JSON merge patch to a document, as `Documents.patch` does."""
        options = omit_none(if_revision=if_revision)
        return self._add(
            "doc.patch", read_document, collection=collection, id=id, patch=patch, **options
        )

    def delete_document(
        self, collection: Name, id: Name, *, if_revision: Integer | None = None
    ) -> Outcome[bool]:
        """Remove a document. The outcome is whether it existed."""
        options = omit_none(if_revision=if_revision)
        return self._add("doc.delete", _deleted, collection=collection, id=id, **options)

    def delete_documents(self, collection: Name, filter: Filter) -> Outcome[int]:
        """Remove up to 10,000 documents that match a filter. The outcome is their number."""
        return self._add("doc.delete_matching", _deleted, collection=collection, filter=filter)

    def push(self, queue: Name, payload: Any, *, delay: TTL = 0) -> str:
        """Add a job to a queue, as `Queue.push` does, and return its id."""
        id = new_job_id()
        self.update_documents(queue, **new_job(id, payload, delay))
        return id

    def ack(self, job: Claimed) -> None:
        """Acknowledge a job. The transaction fails if the claim on it is lost.

        With an idempotency key, it also fails if the job's document has changed since the claim was
        last extended.
        """
        claim = self._acks[len(self.operations)] = job.claim
        members = {"collection": claim.jobs.name, "id": claim.id, "if_revision": claim.revision}
        self._add("doc.delete", lambda r: setattr(claim, "settled", True), **members)

    def check_lock(self, lock: Holder) -> None:
        """Fail the transaction unless the lock is still held."""
        self.check(lock.lease.key, lock.lease.revision)

    def upsert_vector(self, collection: Name, p: Point) -> None:
        """Write a vector."""
        self._add("vector.upsert", lambda r: None, collection=collection, **point(p))

    def upsert_vectors(self, collection: Name, points: Iterable[Point]) -> None:
        """Write up to 10,000 vectors as one operation. A refused point fails the transaction."""
        items = [point(p) for p in points]
        if not items:
            # Older nodes refuse an empty batch. Send a delete that matches nothing, so that later
            # operations keep their indexes.
            self.delete_vectors(collection, {"$id": ""})
            return
        self._add("vector.upsert_batch", lambda r: None, collection=collection, items=items)

    def update_vector(
        self,
        collection: Name,
        id: Name,
        vector: Vector | None = None,
        meta: Any = ...,
        *,
        meta_patch: Any = None,
    ) -> None:
        """Change a vector, its metadata or both, as `Vectors.update` does."""
        members = point_update(id, vector, meta, meta_patch)
        self._add("vector.update", lambda r: None, collection=collection, **members)

    def delete_vector(self, collection: Name, id: Name) -> None:
        """Remove a vector, which must exist."""
        self._add("vector.delete", lambda r: None, collection=collection, id=id)

    def delete_vectors(self, collection: Name, filter: Filter) -> Outcome[int]:
        """Remove up to 10,000 vectors whose metadata matches. The outcome is their number."""
        return self._add("vector.delete_matching", _deleted, collection=collection, filter=filter)

    def execute(
        self, sql: str, params: Params = (), *, expect_rows: Integer | None = None
    ) -> Outcome[Result]:
        """Run an SQL statement that writes, as `Client.execute` does."""
        members = statement(sql, params, expect_rows)
        return self._add("sql.exec", read_result, **members, rows="arrays")

    async def _commit(self, core: Core, options: Options) -> None:
        """Send the operations. Retry if an ack failed only because its job was modified."""
        body: dict[str, Any] = {"operations": self.operations}
        if any("expect_rows" in operation for operation in self.operations):
            # An old node would silently ignore expect_rows. This field makes it refuse the request
            # instead.
            body["rows"] = "arrays"
        while True:
            request = write_request("POST", "/v1/tx", encode(body))
            try:
                response = await Call(core, options, request).read()
                break
            except Conflict as refusal:
                # The caller's idempotency key cannot be reused for a changed request.
                if options.key or not await self._refresh_ack(refusal):
                    raise
        self.committed(json.loads(response)["results"])

    async def _refresh_ack(self, refusal: Conflict) -> bool:
        """Set the current revision in a refused ack, and report whether to retry the commit."""
        if refusal.code != "revision_mismatch" or refusal.operation not in self._acks:
            return False
        claim, ack = self._acks[refusal.operation], self.operations[refusal.operation]
        if not await claim.update({"add": {"attempts": 0}}):
            return False
        refused, ack["if_revision"] = ack["if_revision"], claim.revision
        # The update above added one revision. If that is the only difference, the mismatch was
        # caused by the transaction itself changing the job.
        return bool(claim.revision > refused + 1)


def _deleted(result: dict[str, Any]) -> Any:
    return result["deleted"]
