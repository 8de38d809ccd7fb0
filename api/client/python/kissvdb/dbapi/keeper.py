"""Keeps a transaction open while a call of its connection runs."""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from typing import Callable, Optional

from ..models import TTL, seconds
from ..process import CannotStart, start_thread
from ..sql import TransactionStatements
from ..transport import run

DEFAULT_TIMEOUT = 5.0  # the nodes' default idle timeout of a transaction
PINGS_PER_TIMEOUT = 8


def keep_alive(
    transaction: TransactionStatements, timeout: Optional[TTL], busy: Callable[[], bool]
) -> threading.Event:
    """Ping a transaction whenever `busy` returns true, until the returned event is set."""
    ended, deadline = threading.Event(), time.monotonic() + transaction.lifetime()
    interval = (DEFAULT_TIMEOUT if timeout is None else seconds(timeout)) / PINGS_PER_TIMEOUT

    def keep() -> None:
        while not ended.wait(interval) and time.monotonic() < deadline:
            if busy():
                run(transaction.ping())

    with suppress(CannotStart):  # Even without pings, each statement restarts the timeout.
        start_thread(keep)
    return ended
