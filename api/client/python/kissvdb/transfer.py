"""The watch over an upload or a download."""

from __future__ import annotations

import time
from dataclasses import dataclass

from .core import Watchdog
from .nodes import Endpoint

# How long a transfer counts as moving after its last bytes. It allows for the buffers of a socket,
# which take the bytes of an upload in bursts.
TRANSFER_GRACE = 5.0
# The lowest rate at which these buffers are expected to drain, in bytes per second.
MIN_DRAIN_RATE = 16_000


@dataclass
class TransferWatchdog(Watchdog):
    """Watches one attempt of a transfer.

    A file can fill a slow link, so that the probes of its node time out, and can take longer than
    the call's timeout. The time in which its bytes move therefore postpones the deadline.
    """

    target: Endpoint | None = None  #: the node of the attempt, even if failover is disabled
    size: int = 0  #: the size of an upload
    moving_time: float = 0.0  #: for how long the bytes of the file have moved
    #: Since when the file may move, or None while a download waits for its response.
    _began: float | None = None

    def begin(self) -> None:
        """Record that the bytes that move next belong to the file."""
        self._began = time.monotonic()

    def on_progress(self, sent: bool) -> None:
        if self._began is None or sent != (self.size > 0):
            return
        moving_time = time.monotonic() - self._began
        self.deadline += moving_time - self.moving_time
        self.moving_time = moving_time

    async def on_idle(self, seconds: float) -> None:
        late = time.monotonic() >= self.deadline
        moving = self._began is not None and seconds < TRANSFER_GRACE
        receiving = moving and not self.size
        if late and (receiving or await self._may_be_draining(seconds)):
            self.deadline = time.monotonic() + self.interval
        elif late or not moving:
            await super().on_idle(seconds)

    async def _may_be_draining(self, idle: float) -> bool:
        """Report whether the node may still be receiving what the buffers have taken."""
        if self.target is None or idle >= self.size / MIN_DRAIN_RATE:
            return False
        return idle < TRANSFER_GRACE or await self.core.probe(self.target)
