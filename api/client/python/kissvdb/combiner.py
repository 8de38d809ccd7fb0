"""Groups of calls that wait while other requests are in flight."""

from __future__ import annotations

import time
from typing import Any, Awaitable, Callable, Coroutine, Dict, Optional

from .credential import APIKey, SharedCredential, current
from .process import CannotStart, ForkSafe
from .transport import Net, Signal

# The numbers of requests in flight at which further calls wait, and form a group. A write that
# waits loses a round of the log, which pays only with many callers.
MAX_READS, MAX_WRITES = 4, 8
# With CROWD calls in flight, MAX_CROWDED takes the place of both, so that nearly all are in groups.
CROWD, MAX_CROWDED = 32, 2
MAX_GROUP = 128  # the number of calls at which a group is sent without waiting
STALL_TIME = 0.005  # the longest wait of a group; after it, the requests in flight no longer count
SEND_ALONE = object()  # the result of a call that has had no effect, and must be sent alone

Results = Dict[object, Any]  #: by call
SendGroup = Callable[["Group"], Awaitable[Results]]  #: sends the calls of a group in one request


class Group:
    """The calls that share a request."""

    def __init__(
        self, net: Net, credential: str, run: Callable[[Group], Coroutine[Any, Any, Results]]
    ) -> None:
        self.credential = SharedCredential(net, credential)
        self.elements: Dict[object, bytes] = {}  #: by call, of the callers that have not left
        #: exists while attempts may apply the calls, and is set when that ends
        self.offer: Optional[Signal] = None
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
        self._in_flight: Dict[object, int] = {}  # the number of calls of each request
        self._crowded = False  # when the last group was sent
        self._open: Optional[Group] = None  # that calls can join
        self._paused_until = 0.0

    def enter(self, request: object) -> bool:
        """Report whether a call is to be sent alone. If so, `exit` must follow."""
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
        """Let all calls go alone for a while."""
        self._paused_until = time.monotonic() + seconds

    async def join(
        self,
        net: Net,
        element: bytes,
        api_key: APIKey,
        send: SendGroup,
        stray: Callable[[Signal], None],
    ) -> Any:
        """Add a call to the open group, and return its result.

        If the caller is cancelled, the call is withdrawn from all later offers. If the current one
        has it, `stray` gets the signal of its end. A request is cancelled when its last caller has
        left.
        """
        call, credential = object(), current(api_key)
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
            if callable(api_key):
                await group.credential.serve(api_key)
            return (await group.job.result())[call]
        except BaseException:
            self._leave(group, call, stray)
            raise

    def offer(self, net: Net, group: Group) -> Dict[object, bytes]:
        """Return the elements for the next attempt. They count as sent until `settle` is called."""
        with self._lock:
            group.offer = net.signal()
            return dict(group.elements)

    def settle(self, group: Group) -> None:
        """End the offer, because no attempt has had an effect or because none will follow."""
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
