"""Claims on jobs. docs/RECIPES.md describes the layout of a queue."""

from __future__ import annotations

import asyncio
import json
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import Any, Protocol

from .call import Call, log
from .core import Core
from .errors import AccessDenied, Conflict, Error, InvalidRequest, UnknownOutcome
from .models import TTL, Document, Filter, encode, read_documents, store_time, update_members
from .options import Options
from .request import path, write_request
from .transport import Signal

Changes = dict[str, Any]  # the fields of an update, except for its filter

CLAIM = "_claim"  # the field with the id of a job's latest claim
CLAIM_BYTES = 8  # A claim id is short, because a full store accepts only small updates.
EXTENSIONS = 3  # how often a claim is extended within one timeout
# The largest attempt count that the clients in all languages can represent exactly.
MAX_EXACT_INTEGER = 2**53 - 1
DUE: Filter = {"due": {"$lte": store_time()}}

# The codes with which a claim is refused because of the job's document.
UNCLAIMABLE = ("wrong_type", "out_of_range", "payload_too_large")


def due_after(delay: TTL) -> Changes:
    return {"set": {"due": store_time(delay)}}


def claim_update(timeout: TTL, with_id: bool = True) -> Changes:
    """Return the changes that claim the first job that matches."""
    changes: Changes = {**due_after(timeout), "sort": ["due"], "add": {"attempts": 1}}
    if with_id:
        changes["set"][CLAIM] = secrets.token_urlsafe(CLAIM_BYTES)
    return changes


async def bury(apply: Callable[[Changes], Awaitable[object]]) -> bool:
    """Turn a job into a dead letter, and report whether the job was found.

    `apply` updates the job and returns a true value if it found the job. If the document has no
    room for the timestamp `failed_at`, the shorter value 1 is tried, and then the field is omitted.
    """
    for failed_at in (store_time(), 1):
        try:
            return bool(await apply({"unset": ["due"], "set": {"failed_at": failed_at}}))
        except InvalidRequest as error:
            if error.code != "payload_too_large":
                raise
    return bool(await apply({"unset": ["due"]}))


class Jobs:
    """The collection that holds a queue's jobs, with methods to claim them."""

    def __init__(self, core: Core, options: Options, name: str, max_attempts: int | None) -> None:
        self.core, self.options = core, replace(options, key="")
        self.name, self.max_attempts = name, max_attempts

    async def update(self, filter: Filter, changes: Changes) -> Document | None:
        """Change the first job that matches, and return it."""
        body = encode(update_members(filter, **changes))
        request = write_request("POST", path("doc", self.name, "update"), body)
        updated = read_documents(json.loads(await Call(self.core, self.options, request).read()))
        return updated[0] if updated else None

    async def claim(self, timeout: TTL) -> Document | None:
        """Claim the first due job that may run. Earlier due jobs become dead letters."""
        while True:
            try:
                first = await self.update(DUE, claim_update(timeout))
            except Error as error:
                if error.code not in UNCLAIMABLE:
                    raise
                job = await self._claim_refused(timeout)
            else:
                if first is None:
                    return None
                job = await self.admit(first)
            if job:
                return job

    async def _claim_refused(self, timeout: TTL) -> Document | None:
        """Retry a refused claim, if need be without a claim id, or make the job a dead letter."""
        # The error does not say which job could not be claimed. Find its id with an update that
        # selects the same job but does not make its document larger.
        first = await self.update(DUE, {"sort": ["due"], "unset": [CLAIM]})
        if first is None:
            return None
        update = partial(self.update, {**DUE, "$id": first.id})
        for with_id in (True, False):
            try:
                claimed = await update(claim_update(timeout, with_id))
            except Error as error:
                if error.code not in UNCLAIMABLE:
                    raise
                reason = str(error)
            else:
                return await self.admit(claimed) if claimed else None
        await self._set_aside(first.id, reason, update)
        return None

    async def admit(self, claimed: Document) -> Document | None:
        """Return a claimed job, or turn it into a dead letter if it must not run."""
        if claimed.doc is None:
            message = f"the token may not read job {claimed.id} of {self.name}"
            raise AccessDenied("forbidden", message)
        claim = Claim(self, claimed)
        if not isinstance(claim.attempts, int) or abs(claim.attempts) > MAX_EXACT_INTEGER:
            reason = "its attempt count is not a whole number below 2^53"
        elif self.max_attempts is not None and claim.attempts > self.max_attempts:
            reason = "it has no attempts left"
        else:
            return claimed
        await self._set_aside(claim.id, reason, claim.revoke)
        return None

    async def _set_aside(
        self, id: str, reason: str, apply: Callable[[Changes], Awaitable[object]]
    ) -> None:
        if await bury(apply):
            log.warning("job %s of %s is set aside as a dead letter: %s", id, self.name, reason)


class Claim:
    """A claim on a job. Methods that update the job return whether the claim was still valid."""

    def __init__(self, jobs: Jobs, claimed: Document) -> None:
        self.jobs, self.id = jobs, claimed.id
        self.attempts: int = claimed.doc["attempts"]
        self.settled = False
        self.lost = False  #: whether an update has found that the claim is no longer valid
        # Updates are serialized, because each needs the result of the previous update.
        self._mutex = jobs.core.net.mutex()
        self._observe(claimed)

    def _observe(self, job: Document) -> None:
        """Record the job's document after a claim or an update.

        The filter checks `attempts` and `due` as well as the claim id, because workers of version
        0.3 claim a job without changing the claim id.
        """
        self.revision = job.revision  #: the document's revision after the last update
        if job.doc is not None:
            self._held = {"$id": job.id, "attempts": job.doc["attempts"], "due": job.doc["due"]}
            self._held[CLAIM] = job.doc.get(CLAIM, {"$exists": False})

    async def update(self, changes: Changes, settles: bool = False) -> bool:
        async with self._mutex:
            if self.settled:
                return False
            try:
                updated = await self.jobs.update(self._held, changes)
            except (UnknownOutcome, asyncio.CancelledError):
                self._held["due"] = {"$exists": True}
                raise
            if updated is None:
                self.lost = True
            elif settles:  # Keep the old revision, so that a later ack fails.
                self.settled = True
            else:
                self._observe(updated)
            return updated is not None

    async def settle(self, changes: Changes) -> bool:
        """End the claim with these changes."""
        return await self.update({**changes, "unset": [*changes.get("unset", ()), CLAIM]}, True)

    async def revoke(self, changes: Changes) -> bool:
        """Like `settle`, but this claim does not count as an attempt."""
        return await self.settle({**changes, "add": {"attempts": -1}})

    async def retry(self, delay: TTL) -> bool:
        """Make the job due again, or a dead letter after its last attempt."""
        if self.attempts == self.jobs.max_attempts:
            return await bury(self.settle)
        return await self.settle(due_after(delay))

    async def keep(self, timeout: float, done: Signal) -> None:
        """Extend the claim until `done` is set, or it is settled or lost."""
        while not (self.settled or self.lost or await done.wait(timeout / EXTENSIONS)):
            try:
                await self.update(due_after(timeout))
            except Exception as error:  # The token function may raise anything.
                log.info("job %s of %s was not extended: %s", self.id, self.jobs.name, error)

    def loss(self) -> Conflict:
        """Return the error for an operation on a claim that is no longer valid."""
        reason = "is settled already" if self.settled else "was claimed again or removed"
        return Conflict("claim_lost", f"job {self.id} of {self.jobs.name} {reason}")


class Claimed(Protocol):
    """A job of the blocking client or the asyncio client."""

    @property
    def claim(self) -> Claim: ...
