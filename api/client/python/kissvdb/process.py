"""Threads and locks in a process that forks or exits."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from weakref import WeakSet


class CannotStart(RuntimeError):
    """No work can be started in the background, usually because the interpreter is exiting."""


def start_thread(target: Callable[[], object]) -> None:
    """Run a function in a daemon thread, or raise CannotStart."""
    try:
        threading.Thread(target=target, name="kissvdb", daemon=True).start()
    except RuntimeError as error:
        raise CannotStart(str(error)) from error


class ForkSafe:
    """The base of objects that threads share under `_lock`, and that a child process may use."""

    def __init__(self) -> None:
        self._reset()
        _instances.add(self)

    def _reset(self) -> None:
        """Create the state that belongs to threads. It runs again in the child of a fork."""
        # The garbage collector may run a finalizer that uses the client while the lock is held.
        self._lock = threading.RLock()


_instances: WeakSet[ForkSafe] = WeakSet()


def _reset_instances() -> None:
    for instance in list(_instances):
        instance._reset()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_instances)
