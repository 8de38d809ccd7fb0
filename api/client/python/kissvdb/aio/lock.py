"""Locks."""

from __future__ import annotations

import time

from ..call import deadline_after
from ..caller import AsyncCaller
from ..core import Core
from ..errors import Conflict, InvalidRequest
from ..lease import MIN_TTL, Lease
from ..models import TTL, seconds
from ..options import Options


class AsyncLock(AsyncCaller):
    """One acquisition of a lock, for one `with` block. See `Client.lock`.

    If the lock was lost meanwhile, leaving the block raises Conflict with the code `lock_lost`.
    """

    def __init__(
        self, core: Core, options: Options, name: str, ttl: TTL, timeout: TTL | None
    ) -> None:
        super().__init__(core, options)
        options.refuse_key("a lock")
        if not isinstance(name, str) or not name:
            raise InvalidRequest("invalid_argument", "a lock name must be a non-empty string")
        if not seconds(ttl) >= MIN_TTL:
            raise InvalidRequest("invalid_argument", f"a lock's ttl must be at least {MIN_TTL} s")
        self.name = name
        self._ttl, self._timeout = seconds(ttl), timeout
        self._entered = False
        self._lease: Lease | None = None

    @property
    def lease(self) -> Lease:
        """The lease on the document that represents this holder."""
        if self._lease is None:
            raise RuntimeError("the lock is not acquired: use it in a with statement")
        return self._lease

    @property
    def token(self) -> int:
        """The fencing token: every later holder has a higher one."""
        return self.lease.token

    @property
    def lost(self) -> bool:
        """Whether the lock may have passed to another holder."""
        return not self.lease.remaining()

    async def wait_lost(self, timeout: TTL | None = None) -> bool:
        """Wait until the lock is lost or released. Return False if `timeout` passes before."""
        return await self._run(self.lease.wait_ended(deadline_after(timeout)))

    async def __aenter__(self) -> AsyncLock:
        if self._entered:
            raise RuntimeError("each with statement needs its own call of lock()")
        self._entered, deadline = True, deadline_after(self._timeout)
        self._options = self._options.keep_user()
        while not await self._acquire(deadline):
            if time.monotonic() >= deadline:
                raise Conflict("locked", f"the lock {self.name!r} was not free in time")
        return self

    async def _acquire(self, deadline: float) -> bool:
        """Wait in line once. Return False if the place in line is lost or the deadline passes."""
        lease = Lease(self._core, self._options, self.name, self._ttl)
        await self._shielded(
            lambda: self._run(lease.create()), lambda _: self._run(lease.release())
        )
        try:
            if await self._run(lease.wait_first(deadline)):
                self._lease = lease
            elif lease.refusal:
                raise lease.refusal
        finally:
            if self._lease is None:
                await self._run(lease.release())
        return self._lease is not None

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        if not await self._run(self.lease.release()) and error is None:
            raise Conflict("lock_lost", f"the lock {self.name!r} was lost") from self.lease.refusal
