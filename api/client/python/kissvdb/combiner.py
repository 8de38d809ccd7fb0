"""Groups of calls that wait while other requests are in flight."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from .credential import SharedCredential, User
from .process import CannotStart, ForkSafe
from .transport import Net, Signal

# The limits on requests in flight. Further calls wait, and are combined into a group. The limit for
# writes is higher because a waiting write misses a round of replication, which pays off only with
# many callers.
MAX_READS, MAX_WRITES = 4, 8
# With CROWD or more calls in flight, the limit drops to MAX_CROWDED requests, so that nearly all
# calls are combined.
CROWD, MAX_CROWDED = 32, 2
MAX_GROUP = 128  # the number of calls at which a group is sent without waiting
# How many seconds a group waits at most. After that, the requests in flight no longer count toward
# the limit.
STALL_TIME = 0.005
# The result that tells a call that it had no effect and must be sent in its own request.
SEND_ALONE = object()

Results = dict[object, Any]  #: maps each call to its result
SendGroup = Callable[["Group"], Awaitable[Results]]  #: sends the calls of a group in one request


class Group:
    """The calls that share a request."""

    def __init__(
        self, net: Net, credential: str, run: Callable[[Group], Coroutine[Any, Any, Results]]
    ) -> None:
        self.credential = SharedCredential(net, credential)
        self.elements: dict[object, bytes] = {}  #: the encoded form of each call not yet canceled
        #: Exists while a sent request may still take effect, and is set when it no longer can.
        self.offer: Signal | None = None
        self.due = net.signal()
        self.context = net.context()
        self.job = net.start(run(self))


class Combiner(ForkSafe):
    """Collects calls into groups. It may be used by several threads."""

    def __init__(self, max_in_flight: int) -> None:
        super().__init__()
        self._max_in_flight = max_in_flight

    def _reset(self) -> None:
        super()._reset()
        self._in_flight: dict[object, int] = {}  # maps each request to its number of calls
        self._crowded = False  # whether CROWD calls were in flight when the last group was sent
        self._open: Group | None = None  # the unsent group that new calls join
        self._paused_until = 0.0

    def enter(self, request: object) -> bool:
        """Report whether a call should get its own request. If so, call `exit` when it ends."""
        with self._lock:
            if self._busy() and time.monotonic() >= self._paused_until:
                return False
            self._in_flight[request] = 1
            return True

    def exit(self, request: object) -> None:
        """Record the end of a request."""
        with self._lock:
            self._in_flight.pop(request, None)
            self._send_if_due()

    def pause(self, seconds: float) -> None:
        """Suspend combining for the given number of seconds."""
        self._paused_until = time.monotonic() + seconds

    async def join(
        self,
        net: Net,
        element: bytes,
        user: User,
        send: SendGroup,
        stray: Callable[[Signal], None],
    ) -> Any:
        """Add a call to the open group, and return its result.

        If the caller is canceled, the call is removed from the group. If it has already been sent
        and may still take effect, `stray` is called with a signal for the end of that request. The
        request itself is canceled when its last call is removed.
        """
        call, credential = object(), user.credential()
        with self._lock:
            if not self._open or self._open.context != net.context():
                try:
                    self._open = Group(net, credential, lambda group: self._run(group, send))
                except CannotStart:
                    return SEND_ALONE
            group = self._open
            if group.credential.value != credential:
                return SEND_ALONE
            group.elements[call] = element
            self._send_if_due()
        try:
            if user.handles_refusals():
                await group.credential.serve(user)
            return (await group.job.result())[call]
        except BaseException:
            self._leave(group, call, stray)
            raise

    def offer(self, net: Net, group: Group) -> dict[object, bytes]:
        """Return the elements for the next attempt. They count as sent until `settle` is called."""
        with self._lock:
            group.offer = net.signal()
            return dict(group.elements)

    def settle(self, group: Group) -> None:
        """Signal that no attempt of `group` has taken effect, or that its request has ended."""
        with self._lock:
            if group.offer:
                group.offer.set()
            group.offer = None

    def _leave(self, group: Group, call: object, stray: Callable[[Signal], None]) -> None:
        with self._lock:
            del group.elements[call]
            if group.offer:
                stray(group.offer)
            if group.elements:
                return
            group.job.cancel()
            self._in_flight.pop(group, None)
            if group is self._open:
                self._open = None

    def _busy(self) -> bool:
        return len(self._in_flight) >= (MAX_CROWDED if self._crowded else self._max_in_flight)

    def _send_if_due(self) -> None:
        group = self._open
        if group and (not self._busy() or len(group.elements) >= MAX_GROUP):
            self._open = None
            self._in_flight[group] = len(group.elements)
            self._crowded = sum(self._in_flight.values()) >= CROWD
            group.due.set()

    async def _run(self, group: Group, send: SendGroup) -> Results:
        """Send a group when it is due."""
        try:
            await group.due.wait(STALL_TIME)
            with self._lock:
                if group is self._open:
                    self._in_flight.clear()
                    self._send_if_due()
            return await send(group)
        finally:
            group.credential.close()
            self.settle(group)
            self.exit(group)
