"""Live views that are followed in the background."""

from __future__ import annotations

from collections.abc import Callable

from .core import Core
from .errors import Unavailable
from .models import View
from .options import Options
from .stream import view
from .subscription import Stop


class Watch:
    """Follows a view in a thread or task, until it is stopped.

    That thread or task calls `changed` with each state of the view, and with None if the view has
    failed. One last call may come after `stop`.
    """

    def __init__(
        self,
        core: Core,
        options: Options,
        wanted: dict[str, str],
        changed: Callable[[Watch, View | None], None],
    ) -> None:
        self._core, self._changed = core, changed
        self._stop = Stop()
        self._error: Exception | None = None
        core.net.spawn(self._follow(options, wanted))

    async def _follow(self, options: Options, wanted: dict[str, str]) -> None:
        try:
            async for state in view(self._core, options, wanted, self._stop):
                self._changed(self, state)
        except Exception as error:  # `check` raises the error in the caller's thread or task.
            self._error = error
            self._changed(self, None)

    def check(self) -> None:
        """Raise the error that has ended the view, if any."""
        if self._core.closed:
            raise Unavailable("unreachable", "the client is closed")
        if self._error:
            raise self._error

    def stop(self) -> None:
        self._stop.request()
