"""Queues of jobs."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from typing import Any, Optional

from ..call import Options, deadline_after
from ..caller import AsyncCaller
from ..core import Core
from ..errors import Conflict, Error, InvalidRequest
from ..jobs import Waiters, new_job, new_job_id
from ..models import TTL, Document, milliseconds, store_time
from .documents import AsyncDocuments


class AsyncQueue(AsyncCaller):
    """A queue. Jobs are claimed in the order in which they are due. See `Client.queue`."""

    def __init__(
        self, core: Core, options: Options, name: str, max_attempts: Optional[int]
    ) -> None:
        super().__init__(core, options)
        if max_attempts is not None and max_attempts < 1:
            raise InvalidRequest("invalid_argument", "max_attempts is at least 1")
        self.name, self.max_attempts = name, max_attempts
        self._jobs = AsyncDocuments(core, options, name)
        self._waiters = Waiters(core, options, name)

    async def push(self, payload: Any, *, delay: TTL = 0) -> str:
        """Add a job that is due after `delay` seconds, and return its id.

        If the client has an idempotency key, that is the id.
        """
        id = self._options.key or new_job_id()
        await self._jobs.update_matching(**new_job(id, payload, delay))
        return id

    async def claim(self, timeout: TTL) -> AsyncJob:
        """Wait for a job, and hide it from other workers for `timeout` seconds.

        Unless it is settled by then, it is due again.
        """
        job = await self.try_claim(timeout, wait=None)
        assert job is not None
        return job

    async def try_claim(self, timeout: TTL, *, wait: Optional[TTL] = 0) -> Optional[AsyncJob]:
        """Like `claim`, but return None if no job is due within `wait` seconds."""
        self._options.refuse_key("a claim")
        _check_timeout(timeout)
        deadline = deadline_after(wait)
        job = await self._claim_due(timeout)
        if job is None and time.monotonic() < deadline:
            with self._waiters.join() as signal:
                while job is None and await self._run(self._waiters.wait(signal, deadline)):
                    job = await self._claim_due(timeout)
        return job

    async def _claim_due(self, timeout: TTL) -> Optional[AsyncJob]:
        """Claim the first job that is due and has attempts left."""
        while True:
            job = await self._shielded(lambda: self._claim_first(timeout), self._give_back)
            if job is None or self.max_attempts is None or job.attempts <= self.max_attempts:
                return job
            with suppress(Conflict):  # another worker has done it
                await job._bury(add={"attempts": -1})

    async def _claim_first(self, timeout: TTL) -> Optional[AsyncJob]:
        claimed = await self._jobs.update_matching(
            {"due": {"$lte": store_time()}},
            sort=["due"],
            set={"due": store_time(timeout)},
            add={"attempts": 1},
        )
        return AsyncJob(self, claimed[0]) if claimed else None

    async def _give_back(self, job: Optional[AsyncJob]) -> None:
        if job:
            await job._update(set={"due": store_time()}, add={"attempts": -1})


class AsyncJob:
    """A claimed job. `ack` or `retry` settles it.

    Its methods raise Conflict with the code `claim_lost` if it is settled already, or if another
    worker has claimed it since. As a context manager, it settles itself unless the block does: by
    `ack`, or by `retry` after an exception.
    """

    def __init__(self, queue: AsyncQueue, document: Document) -> None:
        self.queue = queue.name
        self.id = document.id
        self.payload: Any = document.doc.get("payload")
        self.attempts: int = document.doc["attempts"]  #: including this one
        self.revision = document.revision
        self.settled = False
        self._jobs, self._last = queue._jobs, self.attempts == queue.max_attempts
        self._lock = asyncio.Lock()  # an ack needs the revision of an extend that is under way

    async def ack(self) -> None:
        """Remove the job, because it is done."""
        async with self._lock:
            with suppress(Conflict):
                if not self.settled and await self._jobs.delete(self.id, if_revision=self.revision):
                    self.settled = True
                    return
            raise self._lost()

    async def retry(self, delay: TTL = 0) -> None:
        """Make the job due again after `delay` seconds, or a dead letter after its last attempt."""
        if self._last:
            await self._bury()
        else:
            await self._update(set={"due": store_time(delay)})

    async def extend(self, timeout: TTL) -> None:
        """Keep the claim for `timeout` seconds from now."""
        _check_timeout(timeout)
        await self._update(settles=False, set={"due": store_time(timeout)})

    async def _bury(self, **changes: Any) -> None:
        await self._update(unset=["due"], set={"failed_at": store_time()}, **changes)

    async def _update(self, settles: bool = True, **changes: Any) -> None:
        claimed = {"$id": self.id, "attempts": self.attempts, "due": {"$exists": True}}
        async with self._lock:
            updated = [] if self.settled else await self._jobs.update_matching(claimed, **changes)
            if not updated:
                raise self._lost()
            self.revision, self.settled = updated[0].revision, settles

    def _lost(self) -> Conflict:
        reason = "is settled already" if self.settled else "was claimed again or removed"
        return Conflict("claim_lost", f"job {self.id} of {self.queue} {reason}")

    async def __aenter__(self) -> AsyncJob:
        return self

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        if self.settled:
            return
        if error is None:
            await self.ack()
        else:
            with suppress(Error):  # the job is due again after its timeout
                await self.retry()


def _check_timeout(timeout: TTL) -> None:
    if not milliseconds(timeout):
        raise InvalidRequest("invalid_argument", "the timeout of a claim is at least 1 ms")
