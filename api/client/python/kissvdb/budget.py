"""The budget that keeps the retries of a client from multiplying the load on an overloaded cluster.

The Go and JavaScript clients have the same budget, with the same constants.
"""

from __future__ import annotations

import random
import time

from .errors import Error
from .nodes import Endpoint
from .process import ForkSafe
from .transport import Net

# What a served request adds to the budget, and the limit of the budget.
RETRIES_PER_SUCCESS, MAX_RETRIES = 0.1, 100.0
# What a retry from the budget adds if it is served. It exceeds the retry's cost, so that the
# waiting calls follow quickly once an overload has ended.
RETRIES_PER_SERVED_RETRY = 1.5
# The budget also grows with time up to a reserve, so that a few calls never wait for it, and so
# that a client without successes notices the end of an overload.
RETRIES_PER_SECOND, RESERVED_RETRIES = 5.0, 10.0
# The longest time that a retry waits for the budget, in seconds. Most callers that give up do so
# sooner, while a patient call still gets a dozen attempts in a minute.
MAX_HOLD = 4.0
# A waiting retry looks at the budget at intervals that double within these bounds.
MIN_HOLD_PAUSE, MAX_HOLD_PAUSE = 0.05, 0.5


class RetryBudget(ForkSafe):
    """A retry after an overload takes one unit, and earns more if it is served.

    Retries are therefore free as long as they help.
    """

    def __init__(self) -> None:
        super().__init__()
        self._retries, self._grown_at = RESERVED_RETRIES, time.monotonic()

    def take(self) -> bool:
        """Take one retry from the budget, and report whether there was one."""
        with self._lock:
            now = time.monotonic()
            grown = self._retries + RETRIES_PER_SECOND * (now - self._grown_at)
            self._retries, self._grown_at = max(self._retries, min(grown, RESERVED_RETRIES)), now
            if self._retries < 1:
                return False
            self._retries -= 1
            return True

    def reward(self, borrowed: bool) -> None:
        """Record a served request, and whether it was a retry that was taken from the budget."""
        with self._lock:
            earned = RETRIES_PER_SERVED_RETRY if borrowed else RETRIES_PER_SUCCESS
            self._retries = min(self._retries + earned, MAX_RETRIES)


class Allowance:
    """One call's use of the budget. An `exempt` call is retried regardless of the budget."""

    def __init__(self, budget: RetryBudget, exempt: bool) -> None:
        self.overloaded: list[Endpoint] = []  #: the endpoints that had too much work for the call
        self._budget, self._exempt = budget, exempt
        self._borrowed = False

    def note(self, e: Endpoint, error: Exception | None = None) -> None:
        """Record what the outcome of an attempt at `e` says about the load."""
        if error is None or _was_served(error):
            self._budget.reward(self._borrowed)
        elif _is_overload(error) and e not in self.overloaded:
            self.overloaded.append(e)
        self._borrowed = False

    async def wait(self, net: Net, error: Exception, deadline: float) -> bool:
        """Wait until a failed attempt may be retried. Return False if `deadline` passes first."""
        if self._exempt or not _is_overload(error):
            return True
        start, pause = time.monotonic(), MIN_HOLD_PAUSE
        while time.monotonic() < deadline:
            self._borrowed = self._budget.take()
            if self._borrowed or time.monotonic() - start >= MAX_HOLD:
                return True
            left = max(deadline - time.monotonic(), 0)
            await net.sleep(min(pause * random.uniform(0.5, 1.5), left))
            pause = min(2 * pause, MAX_HOLD_PAUSE)
        return False


def _was_served(error: Exception) -> bool:
    """Report whether a node has done the work of an attempt, as it has for `not_found`."""
    if not isinstance(error, Error) or not error.node:
        return False
    return 0 < error.status < 500 and error.code != "rate_limited"


def _is_overload(error: Exception) -> bool:
    """Report whether an error says that a node has too much work.

    A wait for the SQL write lock is no work, and a proxy reports a timeout for a node that is down,
    too.
    """
    if not isinstance(error, Error):
        return False
    if error.code == "overloaded":
        return error.sqlite_code != "SQLITE_BUSY"
    return error.code == "timeout" and bool(error.node)
