"""The jobs and connections of an asyncio client, which end with their event loop."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import suppress
from typing import Any, Protocol
from weakref import WeakSet

Loop = asyncio.AbstractEventLoop


class Closable(Protocol):
    def close(self) -> None: ...


def call_in(loop: Loop, function: Callable[[], object]) -> None:
    """Call a function in the thread of a loop, unless the loop is closed."""
    try:
        inside = asyncio.get_running_loop() is loop
    except RuntimeError:
        inside = False
    if inside:
        function()
        return
    with suppress(RuntimeError):
        loop.call_soon_threadsafe(function)


class Scope:
    """What a client has started in one event loop."""

    def __init__(self) -> None:
        self.transports: WeakSet[Closable] = WeakSet()
        self._jobs: set[asyncio.Task[None]] = set()  # A loop keeps only weak references to tasks.

    def spawn(self, job: Coroutine[Any, Any, None]) -> None:
        task = asyncio.get_running_loop().create_task(job)
        self._jobs.add(task)
        task.add_done_callback(self._jobs.discard)

    def cancel_jobs(self) -> None:
        for task in self._jobs:
            task.cancel()

    async def guard(self) -> AsyncGenerator[None]:
        """Yield once. Closing the generator ends the jobs and connections.

        `asyncio.run` closes generators last, after it has canceled all tasks. The guard therefore
        also finds the jobs with which those tasks release their locks.
        """
        try:
            yield
        finally:
            while self._jobs:
                await asyncio.sleep(0)  # A job that has not started cannot handle its cancellation.
                self.cancel_jobs()
                await asyncio.gather(*self._jobs, return_exceptions=True)
            for transport in list(self.transports):
                transport.close()


class Scopes:
    """The scopes of a client that several event loops may use, in turn or at once."""

    def __init__(self) -> None:
        self._all: dict[Loop, tuple[Scope, AsyncGenerator[None]]] = {}

    def current(self) -> Scope:
        """Return the scope of the running loop."""
        loop = asyncio.get_running_loop()
        if loop not in self._all:
            for closed in [other for other in list(self._all) if other.is_closed()]:
                self._all.pop(closed, None)
            scope = Scope()
            guard = scope.guard()
            with suppress(StopIteration):  # The first step registers a generator with the loop.
                next(guard.__anext__().__await__())
            self._all[loop] = scope, guard
        return self._all[loop][0]

    def cancel_jobs(self) -> None:
        for loop, (scope, _) in list(self._all.items()):
            call_in(loop, scope.cancel_jobs)
