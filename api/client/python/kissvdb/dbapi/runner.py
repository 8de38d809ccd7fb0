"""How a connection waits for the cluster and for its other users."""

from __future__ import annotations

import threading
from collections.abc import Coroutine
from contextlib import AbstractContextManager
from typing import Any, TypeVar

from ..transport import run

T = TypeVar("T")


class Runner:
    """Blocks the calling thread. The driver waits only through these methods."""

    def __init__(self) -> None:
        self._lock = threading.RLock()

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Return the result of a request."""
        return run(work)

    def turn(self) -> AbstractContextManager[object]:
        """Exclude other users of the connection for a block. Blocks may be nested."""
        return self._lock
