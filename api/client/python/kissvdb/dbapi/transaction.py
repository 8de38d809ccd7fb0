"""The open transaction of a connection."""

from __future__ import annotations

import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from ..errors import Error, Unavailable, new_error
from ..models import TTL, seconds
from ..process import CannotStart
from ..sql import Statements
from .runner import Runner

T = TypeVar("T")

Body = dict[str, Any]  # the JSON body of a request or response

DEFAULT_TIMEOUT = 5.0  # the nodes' default idle timeout of a transaction
PINGS_PER_TIMEOUT = 8

# The codes of the limits on time, memory and size. Exceeding one can end a transaction.
_LIMITS = {"SQLITE_FULL", "SQLITE_INTERRUPT", "SQLITE_NOMEM", "SQLITE_TOOBIG"}

_ROLLED_BACK = "the transaction is rolled back"  # how the nodes report that one has grown too large
_WRITE_LESS = '; commit in parts, or use autocommit (isolation_level="AUTOCOMMIT" in SQLAlchemy)'


class Transaction:
    """Keeps a transaction open while its connection is busy, and explains why it has ended."""

    def __init__(
        self,
        statements: Statements,
        runner: Runner,
        mode: str,
        timeout: TTL | None,
        busy: Callable[[], bool],
    ) -> None:
        """Begin a transaction, which is pinged whenever `busy` returns true."""
        try:
            self.statements = runner.run(statements.begin(mode, timeout))
        except Unavailable as error:
            if error.code not in ("timeout", "overloaded"):
                raise
            raise new_error(error.code, "database is locked", "SQLITE_BUSY") from error
        self.mode = mode
        #: whether the program relies on nothing in it: neither on a request nor on the lock
        self.replaceable = True
        self._runner = runner
        self._timeout = DEFAULT_TIMEOUT if timeout is None else seconds(timeout)
        self._began = self._active = time.monotonic()
        self._refusal: Error | None = None  # the error of the last request, if it has failed
        self._cause = ""  # why the transaction has ended, once a node has reported the end
        self._pragmas = {"foreign_keys": True, "defer_foreign_keys": False}
        self._ended = statements.net.signal()
        with suppress(CannotStart):  # Even without pings, each statement restarts the timeout.
            statements.net.spawn(self._keep_alive(busy))

    async def _keep_alive(self, busy: Callable[[], bool]) -> None:
        while not await self._ended.wait(self._timeout / PINGS_PER_TIMEOUT):
            if self._is_too_old():
                return
            if busy():
                await self.statements.ping()

    def _is_too_old(self) -> bool:
        return time.monotonic() - self._began >= self.statements.lifetime()

    def query(self, body: Body) -> Body:
        return self._send(self.statements.query(body))

    def execute(self, body: Body) -> Body:
        return dict(self._send(self.statements.execute(body)))

    def set_pragmas(self, **pragmas: bool) -> None:
        """Send the pragmas whose values differ from those in effect."""
        for name, on in pragmas.items():
            if self._pragmas[name] != on:
                self.execute({"sql": f"PRAGMA {name}={on:d}"})
                self._pragmas[name] = on

    def commit(self) -> None:
        self._send(self.statements.commit())
        self._ended.set()

    def rollback(self) -> None:
        self._ended.set()
        self._runner.run(self.statements.rollback())

    def _send(self, request: Coroutine[Any, Any, T]) -> T:
        idle = time.monotonic() - self._active
        refusal, self._refusal = self._refusal, None
        self.replaceable = False
        try:
            return self._runner.run(request)
        except Error as error:
            if error.code == "payload_too_large" and error.message.startswith(_ROLLED_BACK):
                error.message += _WRITE_LESS
            if error.code != "transaction_ended":
                self._refusal = error
                raise
            if not self._cause:
                self._cause = self._explain(error, idle, refusal)
            raise new_error(error.code, f"the transaction is not open: {self._cause}") from error
        finally:
            self._active = time.monotonic()

    def _explain(self, ended: Error, idle: float, refusal: Error | None) -> str:
        """Return why the transaction has ended, which the nodes do not remember."""
        if refusal and (refusal.sqlite_code in _LIMITS or idle < self._timeout):
            return f"it has ended after this error: {refusal.message}"
        if idle >= self._timeout:
            return f"it was idle for longer than transaction_timeout, {self._timeout:g} s"
        if self._is_too_old():
            return f"it has lasted longer than {self.statements.lifetime():g} s"
        return ended.message.removeprefix("the transaction is not open: ")
