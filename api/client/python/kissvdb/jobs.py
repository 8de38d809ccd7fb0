"""Creating jobs and waiting for them. docs/RECIPES.md describes the layout of a queue."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .call import FOREVER, MAX_BACKOFF, uuid7
from .core import Core
from .models import TTL, View, literal, store_time
from .options import Options
from .process import ForkSafe
from .stream import selection
from .transport import Signal
from .watch import Watch

# The initial delay before trying again when a job appears to be due but the claim finds nothing.
MIN_RECHECK = 0.02


class JobIDs(ForkSafe):
    """Makes ids that ascend, so that jobs of one millisecond keep their order."""

    def __init__(self) -> None:
        super().__init__()
        self._last = 0  # the timestamp of the last id, in units of 1/4096 ms

    def __call__(self) -> str:
        with self._lock:
            self._last = max(self._last + 1, time.time_ns() * 4096 // 1_000_000)
            return uuid7(*divmod(self._last, 4096))


new_job_id = JobIDs()


def new_job(id: str, payload: Any, delay: TTL) -> dict[str, Any]:
    """Return the arguments of the update that creates a job."""
    job = {"payload": literal(payload), "due": store_time(delay), "attempts": 0}
    return {"filter": {"$id": id}, "set": job, "upsert": True}


class Waiters(ForkSafe):
    """The callers that wait for a job of one queue. It is thread-safe.

    They share a live view of the job that is due next, which stays open while anybody waits. Only
    the first waiter is woken; when it leaves, the next waiter takes its place.
    """

    def __init__(self, core: Core, options: Options, queue: str) -> None:
        super().__init__()
        self._core, self._options = core, options
        self._wanted = selection(collection=queue, filter={"due": {"$gte": 0}}, sort="due", limit=1)
        # A linearizable snapshot reflects the claim that has just found nothing, so its timestamp
        # is recent.
        self._wanted["consistency"] = "linearizable"

    def _reset(self) -> None:
        super()._reset()
        self._signals: list[Signal] = []
        self._watch: Watch | None = None
        self._due = FOREVER  # when the first waiter should claim, by the monotonic clock
        self._recheck = MIN_RECHECK
        self._ahead = -FOREVER  # the store's clock is at least this far ahead of the monotonic one

    @contextmanager
    def join(self) -> Iterator[Signal]:
        """Add a waiter for the duration of a block."""
        signal = self._core.signal()
        with self._lock:
            if self._watch is None:
                self._due, self._ahead = FOREVER, -FOREVER
                self._watch = Watch(self._core, self._options, self._wanted, self._changed)
            self._signals.append(signal)
        try:
            yield signal
        finally:
            with self._lock:
                self._signals.remove(signal)
                if self._signals:
                    self._signals[0].set()
                else:
                    self._watch.stop()
                    self._watch = None

    async def wait(self, signal: Signal, deadline: float) -> bool:
        """Wait until it is this waiter's turn to claim. Return False at the deadline."""
        while True:
            with self._lock:
                assert self._watch is not None
                signal.clear()
                self._watch.check()
                now, due = time.monotonic(), self._due if self._signals[0] is signal else FOREVER
                if now >= deadline:
                    return False
                if now >= due:
                    # Schedule another try, in case the store's clock is behind ours and the job is
                    # not due yet. If this or another worker claims the job, the view changes and
                    # resets the schedule.
                    self._due = now + self._recheck
                    self._recheck = min(2 * self._recheck, MAX_BACKOFF)
                    return True
            await signal.wait(min(due, deadline) - now)

    def _changed(self, watch: Watch, state: View | None) -> None:
        with self._lock:
            if watch is not self._watch:
                return
            job = next(iter(state.items.values()), None) if state else None
            self._due, self._recheck = FOREVER, MIN_RECHECK
            if state and job and job.time:
                # After a reconnect, the snapshot's timestamp is the time of the last write, which
                # may be long ago.
                ahead = job.time.timestamp() - time.monotonic()
                self._ahead = ahead if state.changes else max(ahead, self._ahead)
                self._due = min(job.value["due"], 2**53) / 1000 - self._ahead
            self._signals[0].set()
