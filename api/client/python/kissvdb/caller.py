"""Base classes that run calls for the asyncio client and for the blocking one."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from contextlib import suppress
from copy import copy
from typing import Any, TypeVar

from .call import Call
from .combine import combine
from .core import Core
from .errors import Error
from .http import whole_lines
from .models import read_lines
from .options import Options
from .request import Request
from .transport import iterate, run

T = TypeVar("T")
C = TypeVar("C", bound="BaseCaller")

UNDO_TIMEOUT = 5.0  # how long a cancellation waits for a write that it must undo


class BaseCaller:
    """Holds what all calls of an object need."""

    def __init__(self, core: Core, options: Options) -> None:
        self._core, self._options = core, options

    def _keep_user(self: C) -> C:
        """Return a copy whose calls all act for the current user."""
        kept = copy(self)
        kept._options = self._options.keep_user()
        return kept


class AsyncCaller(BaseCaller):
    """Runs the calls of an asyncio client."""

    async def _do(self, request: Request) -> Any:
        """Send a request and return the decoded response."""
        return await combine(self._core, self._options, request)

    async def _run(self, work: Coroutine[Any, Any, T]) -> T:
        return await work

    async def _shielded(
        self, work: Callable[[], Awaitable[T]], undo: Callable[[T], Awaitable[object]]
    ) -> T:
        """Return the result of `work`. If the caller is cancelled, finish the work and undo it."""
        task = asyncio.ensure_future(work())

        async def finish() -> None:
            await undo(await task)

        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            with suppress(Error, asyncio.TimeoutError):
                await asyncio.wait_for(finish(), UNDO_TIMEOUT)
            raise

    def _each(self, items: AsyncGenerator[T]) -> AsyncIterator[T]:
        return items

    def _lines(self, request: Request) -> AsyncIterator[list[Any]]:
        """Send a request and yield the decoded lines of the response, several at a time."""
        return self._each(_lines(Call(self._core, self._options, request)))

    def _parts(self, request: Request) -> AsyncIterator[bytes]:
        """Send a request and yield the response as it arrives."""
        return self._each(Call(self._core, self._options, request).parts())


class Caller(BaseCaller):
    """Runs the calls of a blocking client."""

    def _do(self, request: Request) -> Any:
        """Send a request and return the decoded response."""
        return run(combine(self._core, self._options, request))

    def _run(self, work: Coroutine[Any, Any, T]) -> T:
        return run(work)

    def _shielded(self, work: Callable[[], T], undo: Callable[[T], object]) -> T:
        return work()  # A thread cannot be canceled, so there is nothing to undo.

    def _each(self, items: AsyncGenerator[T]) -> Iterator[T]:
        return iterate(items)

    def _lines(self, request: Request) -> Iterator[list[Any]]:
        """Send a request and yield the decoded lines of the response, several at a time."""
        return self._each(_lines(Call(self._core, self._options, request)))

    def _parts(self, request: Request) -> Iterator[bytes]:
        """Send a request and yield the response as it arrives."""
        return self._each(Call(self._core, self._options, request).parts())


async def _lines(call: Call) -> AsyncGenerator[list[Any]]:
    parts = call.parts()
    try:
        async for lines in whole_lines(parts):
            yield read_lines(lines)
    finally:
        await parts.aclose()
