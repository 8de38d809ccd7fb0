"""Queues of jobs."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any
from weakref import WeakValueDictionary

from ..call import deadline_after, log
from ..caller import AsyncCaller
from ..claim import DUE, UNCLAIMABLE, Claim, Jobs, claim_update, due_after
from ..core import Core
from ..errors import Conflict, Error, InvalidRequest
from ..jobs import Waiters, new_job, new_job_id
from ..lease import MIN_TTL
from ..models import TTL, Document, milliseconds, seconds
from ..options import Options
from ..tokens import user_key
from ..transaction import Transaction
from .documents import AsyncDocuments

# The delay in seconds after which `work` retries a job doubles with each attempt.
MIN_RETRY_DELAY, MAX_RETRY_DELAY = 1, 300


class AsyncQueue(AsyncCaller):
    """A queue. Jobs are claimed in the order in which they are due. See `Client.queue`."""

    def __init__(self, core: Core, options: Options, name: str, max_attempts: int | None) -> None:
        super().__init__(core, options)
        if max_attempts is not None and max_attempts < 1:
            raise InvalidRequest("invalid_argument", "max_attempts must be at least 1")
        self.name, self.max_attempts = name, max_attempts
        self._documents = AsyncDocuments(core, options, name)
        self._jobs = Jobs(core, options, name, max_attempts)
        # Each user has separate waiters, because another user may see other jobs.
        self._waiters: WeakValueDictionary[str, Waiters] = WeakValueDictionary()

    def _keep_user(self) -> AsyncQueue:
        kept = super()._keep_user()
        kept._jobs = Jobs(self._core, kept._options, self.name, self.max_attempts)
        return kept

    async def push(self, payload: Any, *, delay: TTL = 0) -> str:
        """Add a job that is due after `delay` seconds, and return its id.

        If the client has an idempotency key, that is the id.
        """
        id = self._options.key or new_job_id()
        await self._documents.update_matching(**new_job(id, payload, delay))
        return id

    async def claim(self, timeout: TTL) -> AsyncJob:
        """Wait for a job, and hide it from other workers for `timeout` seconds.

        Unless the job is acknowledged, retried or extended by then, it is due again.
        """
        job = await self.try_claim(timeout, wait=None)
        assert job is not None
        return job

    async def try_claim(self, timeout: TTL, *, wait: TTL | None = 0) -> AsyncJob | None:
        """Like `claim`, but return None if no job is due within `wait` seconds."""
        self._options.refuse_key("a claim")
        _check_timeout(timeout)
        deadline = deadline_after(wait)
        queue = self._keep_user()
        return await queue._claim_now(timeout) or await queue._wait(timeout, deadline)

    async def _claim_now(self, timeout: TTL) -> AsyncJob | None:
        return await self._take(lambda: self._run(self._jobs.claim(timeout)))

    async def _wait(self, timeout: TTL, deadline: float) -> AsyncJob | None:
        """Wait for a job together with the other waiters of the same user."""
        job = None
        if time.monotonic() < deadline:
            user = user_key(self._options.user().credential())
            waiters = self._waiters.setdefault(user, Waiters(self._core, self._options, self.name))
            with waiters.join() as signal:
                while job is None and await self._run(waiters.wait(signal, deadline)):
                    job = await self._claim_now(timeout)
        return job

    async def _take(self, claim: Callable[[], Awaitable[Document | None]]) -> AsyncJob | None:
        """Call `claim` and return its job. If the caller is canceled, release the job."""
        claimed = await self._shielded(claim, self._give_back)
        return AsyncJob(self, claimed) if claimed else None

    async def _give_back(self, claimed: Document | None) -> None:
        if claimed:
            await self._run(Claim(self._jobs, claimed).revoke(due_after(0)))

    async def work(
        self,
        timeout: TTL,
        handle: Callable[[AsyncJob], Awaitable[object]],
        *,
        wait: TTL | None = None,
    ) -> None:
        """Call `handle` for one job after another, until none is due for `wait` seconds.

        If `handle` returns, the job is acknowledged. After an Exception, which is logged, it is
        retried in a second, doubled for each further attempt up to five minutes. An interruption,
        such as KeyboardInterrupt or a cancellation, ends the work; the job is due again at once,
        and the attempt does not count. An error of the store ends it too.

        While `handle` runs, the claim is extended, so `timeout` only determines how long the job of
        a dead worker is delayed. `job.lost` tells if the claim is lost anyway.
        """
        if not seconds(timeout) >= MIN_TTL:
            message = f"the timeout of a worker must be at least {MIN_TTL} s"
            raise InvalidRequest("invalid_argument", message)
        self._options.refuse_key("a claim")
        _check_timeout(timeout)
        queue = self._keep_user()
        while True:
            deadline = deadline_after(wait)
            job = await queue._claim_now(timeout)
            try:
                job = job or await queue._wait(timeout, deadline)
                if not job:
                    return
                while job and await self._handle(job, timeout, handle):
                    job = await queue._take(partial(queue._advance, job, timeout))
            except Error as error:
                if error.code == "claim_lost":
                    log.warning("%s", error.message)
                elif error.status != 401 or not queue._options.is_superseded():
                    raise
            if queue._options.is_superseded():
                queue = self._keep_user()

    async def _handle(
        self, job: AsyncJob, timeout: TTL, handle: Callable[[AsyncJob], Awaitable[object]]
    ) -> bool:
        """Run a job and extend its claim. Report whether it remains to be acknowledged."""
        done = self._core.signal()
        self._core.net.spawn(job.claim.keep(seconds(timeout), done))
        try:
            await handle(job)
        except Exception:
            log.exception("job %s of %s failed in attempt %d", job.id, self.name, job.attempts)
            if not job.settled:
                doublings = min(max(job.attempts - 1, 0), 10)
                await job.retry(min(MIN_RETRY_DELAY << doublings, MAX_RETRY_DELAY))
        except BaseException:
            with suppress(Error):  # If this fails, the job is due again after its timeout.
                await self._run(job.claim.revoke(due_after(0)))
            raise
        finally:
            done.set()
        return not job.settled

    async def _advance(self, job: AsyncJob, timeout: TTL) -> Document | None:
        """Acknowledge a job, and claim the next in the same request if there is one."""
        if self._options.is_superseded():
            await job.ack()
            return None
        tx = Transaction()
        tx.ack(job)
        claimed = tx.update_documents(self.name, DUE, **claim_update(timeout))
        try:
            await job._commit(tx)
        except Error as error:
            if error.code not in UNCLAIMABLE:
                raise
            await job.ack()
            return None
        return await self._run(self._jobs.admit(claimed.value[0])) if claimed.value else None


class AsyncJob(AsyncCaller):
    """A claimed job. `ack` or `retry` settles it.

    Its methods raise Conflict with the code `claim_lost` if the job is already settled, or has been
    claimed or pushed again. The worker may change the job's document, except for `due`, `attempts`
    and `_claim`. Used as a context manager, the job calls `ack` at the end of the block, or `retry`
    after an exception, unless the block has already settled it.
    """

    def __init__(self, queue: AsyncQueue, document: Document) -> None:
        super().__init__(queue._core, queue._jobs.options)
        self.claim = Claim(queue._jobs, document)
        self.queue = queue.name
        self.id = document.id
        self.payload: Any = document.doc.get("payload")
        self.attempts = self.claim.attempts  #: the number of claims, including this claim

    @property
    def revision(self) -> int:
        """The revision of the document after the claim or its last extension."""
        return self.claim.revision

    @property
    def settled(self) -> bool:
        """Whether the job was acknowledged or retried."""
        return self.claim.settled

    @property
    def lost(self) -> bool:
        """Whether an attempt to extend the claim has found that it is no longer valid."""
        return self.claim.lost and not self.settled

    async def ack(self) -> None:
        """Remove the job, because it is done."""
        tx = Transaction()
        tx.ack(self)
        await self._commit(tx)

    async def _commit(self, tx: Transaction) -> None:
        """Commit a transaction whose only precondition is the ack of this job."""
        try:
            await self._run(tx._commit(self._core, self._options))
        except Conflict as error:
            if error.code == "revision_mismatch":
                raise self.claim.loss() from None
            raise

    async def retry(self, delay: TTL = 0) -> None:
        """Make the job due again after `delay` seconds, or a dead letter after its last attempt."""
        if not await self._run(self.claim.retry(delay)):
            raise self.claim.loss()

    async def extend(self, timeout: TTL) -> None:
        """Keep the claim for `timeout` seconds from now."""
        _check_timeout(timeout)
        if not await self._run(self.claim.update(due_after(timeout))):
            raise self.claim.loss()

    async def __aenter__(self) -> AsyncJob:
        return self

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        if self.settled:
            return
        if error is None:
            await self.ack()
        else:
            with suppress(Error):  # If this fails, the job is due again after its timeout.
                await self.retry()


def _check_timeout(timeout: TTL) -> None:
    if not milliseconds(timeout):
        raise InvalidRequest("invalid_argument", "the timeout of a claim must be at least 1 ms")
