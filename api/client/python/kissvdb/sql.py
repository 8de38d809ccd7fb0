"""SQL requests, within a transaction or outside."""

from __future__ import annotations

import json
from asyncio import CancelledError
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from .call import Call, new_key
from .core import Core
from .errors import Error, Unavailable, UnknownOutcome, new_error
from .journal import DRAFTS_MARK, Journal
from .models import TTL, encode, milliseconds, omit_none, parse_lines, read_blob, split_lines
from .options import Options
from .process import CannotStart
from .request import TRANSACTION_LIFETIME, Request, SQLCall, read_request, write_request

ROLLBACK_TIMEOUT = 5.0  # If a rollback takes longer, the transaction is left to time out.
MIN_ROLLBACK_TIMEOUT = 1.0  # A rollback gets this long even if the client's timeout is shorter.
# How long an abandoned begin request may keep waiting for the write lock before it is withdrawn.
BEGIN_GRACE = 5.0
# How long it waits once its event loop ends. An interrupted attempt may still be on its way to the
# queue, and only an attempt that waits can release a lock that the interrupted attempt gets.
LAST_BEGIN_WAIT = 0.5
# How often a query is attempted if nodes interrupt its response, for example to shut down.
STREAM_ATTEMPTS = 3
PARSE_TURN = 1 << 18  # Other tasks may run each time that this many bytes of rows are parsed.


class Statements:
    """Sends statements, each as a transaction of its own. Blobs in their results are bytes."""

    def __init__(self, core: Core, options: Options, **members: str) -> None:
        self.busy_timeout: float | None = None  #: how many seconds to wait for the write lock
        self.net = core.net
        self._core, self._options = core, options
        self._members = {"rows": "arrays", **members}  # the fields added to every statement

    @contextmanager
    def using(self, options: Options) -> Iterator[None]:
        """Send the statements of a block with other options."""
        before = self._options
        self._options = options
        try:
            yield
        finally:
            self._options = before

    def lock_wait(self) -> float:
        """Return how many seconds a write waits for the lock at most."""
        return self._options.timeout if self.busy_timeout is None else self.busy_timeout

    async def query(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Return the columns and all rows. A response that is cut off is requested again."""
        request = read_request("/v1/sql/query", encode({**body, **self._members}))
        request = replace(request, headers={"Accept": "application/x-ndjson"})
        for _ in range(STREAM_ATTEMPTS):
            lines = await self._send(request, self._options)
            head, *rows = await self._parse(lines)
            if not rows or isinstance(rows[-1], list):
                return {**head, "rows": rows}
            error = new_error(rows[-1]["error"], rows[-1]["message"], rows[-1].get("sqlite_code"))
            if error.code != "overloaded":
                break
        raise error

    async def _parse(self, lines: bytes) -> list[Any]:
        decoder = json.JSONDecoder(object_hook=read_blob)
        values: list[Any] = []
        for part in split_lines(lines, PARSE_TURN):
            if values:
                await self.net.sleep(0)
            values += parse_lines(part, decoder)
        return values

    async def execute(self, body: Mapping[str, Any]) -> Any:
        """Return the decoded response to a write."""
        request = _write_request("exec", {**body, **self._members})
        return json.loads(await self._send(request, self._options), object_hook=read_blob)

    async def begin(self, mode: str, timeout: TTL | None) -> TransactionStatements:
        """Begin a transaction. If the call is canceled, the transaction is rolled back."""
        self._options.refuse_key("a transaction")
        body = encode(omit_none(mode=mode, timeout_ms=milliseconds(timeout)))
        sql = SQLCall(self.busy_timeout)
        request = write_request("POST", "/v1/sql/begin", body)
        request = replace(request, sql=sql)
        if self._options.drafts:
            request = replace(request, headers={"Kiss-Drafts": "allow"})
        options = self._options.keep_user()
        options = replace(options, consistency="linearizable", in_transaction=True)
        id = await _begin(Call(self._core, options, request))
        members = {**self._members, "transaction": id}
        transaction = TransactionStatements(self._core, options, **members)
        transaction.busy_timeout, transaction._mode = self.busy_timeout, mode
        transaction._journal.note(sql.answer, b"")
        return transaction

    async def _send(self, request: Request, options: Options) -> bytes:
        request = replace(request, sql=SQLCall(self.busy_timeout))
        return await Call(self._core, options, request).read()


class TransactionStatements(Statements):
    """Sends the statements of an open transaction."""

    def __init__(self, core: Core, options: Options, **members: str) -> None:
        super().__init__(core, options, **members)
        self._id = members["transaction"]
        self._mode = "immediate"
        self._commit_key = ""
        self._commit_in_doubt = False  # whether the last commit may have taken effect
        self._unanswered = 0  # the number of writes whose outcome is unknown
        self._journal = Journal(core, options, self._id)
        self._turn = core.net.mutex()

    async def _send(self, request: Request, options: Options) -> bytes:
        async with self._turn:
            journal, may_draft = self._journal, request.path == "/v1/sql/exec"
            call = SQLCall(self.busy_timeout, journal.position, may_draft, journal.redo)
            try:
                return await Call(self._core, options, replace(request, sql=call)).read()
            finally:
                journal.note(call.answer, request.body or b"")

    async def ping(self) -> None:
        """Restart the timeout. It may overlap with other calls, and does not fail."""
        body = {"sql": "SELECT 1", "transaction": self._id}
        request = read_request("/v1/sql/query", encode(body))
        # A query would pin the snapshot of a deferred transaction, so send a statement that fails
        # without effect instead.
        if self._mode == "deferred":
            request = _write_request("exec", {**body, "sql": 'RELEASE "keep alive"'})
        # A ping must not time out while it waits behind a long statement, nor extend the
        # transaction's lifetime.
        with suppress(Error):
            await Call(self._core, replace(self._options, statement_timeout=0), request).read()

    def lifetime(self) -> float:
        """Return for how many seconds the transaction should be kept alive at most."""
        return TRANSACTION_LIFETIME + self._options.statement_timeout

    async def execute(self, body: Mapping[str, Any]) -> Any:
        self._unanswered += 1
        try:
            response = await super().execute(body)
        except (Error, TypeError, ValueError) as error:  # The write failed or was never sent.
            self._unanswered -= not isinstance(error, UnknownOutcome)
            raise
        self._unanswered -= 1
        return response

    async def undo(self, savepoint: str) -> None:
        """Roll back to a savepoint and release it. If that fails, nothing can be committed."""
        self._unanswered += 1
        with suppress(Error):
            await self.execute({"sql": f"ROLLBACK TO {savepoint}"})
            await self.execute({"sql": f"RELEASE {savepoint}"})
            self._unanswered -= 1

    async def commit(self) -> None:
        """Commit, unless the outcome of a statement is unknown. It is safe to call again."""
        if self._unanswered:
            await self.rollback()
            raise new_error("transaction_ended", "rolled back: a statement's outcome is unknown")
        self._commit_key = self._commit_key or new_key(self._core.skew)
        options = replace(self._options, key=self._commit_key)
        # Remove DRAFTS_MARK from the id. With the prefix, a node refuses a commit that names no
        # statement position, and a transaction that has not written has none.
        request = _write_request("commit", {"transaction": self._id.removeprefix(DRAFTS_MARK)})
        request = replace(request, in_doubt=self._commit_in_doubt)
        self._commit_in_doubt = True
        try:
            await self._send(request, options)
        except Error as error:
            self._commit_in_doubt = isinstance(error, UnknownOutcome)
            raise

    async def rollback(self) -> None:
        """Roll back. It does not fail, because a transaction that is abandoned times out.

        If the call is canceled, the rollback continues in the background.
        """
        try:
            await self._send_rollback(min(self._options.timeout, ROLLBACK_TIMEOUT))
        except CancelledError:
            _clean_up(self._core, self._send_rollback, ROLLBACK_TIMEOUT)
            raise

    async def _send_rollback(self, timeout: float) -> None:
        options = replace(self._options, timeout=max(timeout, MIN_ROLLBACK_TIMEOUT))
        with suppress(Error):
            request = _write_request("rollback", {"transaction": self._id})
            await Call(self._core, options, request).read()


def _write_request(route: str, body: Mapping[str, Any]) -> Request:
    return write_request("POST", "/v1/sql/" + route, encode(body))


async def _begin(call: Call) -> str:
    """Send a begin request, and return the id of the new transaction."""
    try:
        return str(json.loads(await call.read())["transaction"])
    except UnknownOutcome as error:  # A transaction whose id is lost writes nothing.
        _abandon(call)
        raise Unavailable("timeout", "the transaction could not begin in time") from error
    except (Error, GeneratorExit):  # Nothing has begun, or the event loop is gone.
        raise
    except BaseException:
        if call.may_take_effect():
            _abandon(call)
        raise


def _abandon(begin: Call) -> None:
    """Roll back, in the background, the transaction that an unanswered begin may have opened.

    Releasing the write lock requires the transaction id, so the begin request is repeated with the
    same idempotency key to obtain it.
    """

    async def roll_back(wait: float) -> None:
        call = begin.repetition(wait or LAST_BEGIN_WAIT + MIN_ROLLBACK_TIMEOUT)
        if not wait:
            call.request = replace(call.request, sql=SQLCall(busy_timeout=LAST_BEGIN_WAIT))
        with suppress(Error, ValueError):
            id = json.loads(await call.read())["transaction"]
            options = replace(call.options, key="")
            transaction = TransactionStatements(call.core, options, transaction=id)
            await transaction._send_rollback(wait)

    _clean_up(begin.core, roll_back, BEGIN_GRACE)


def _clean_up(core: Core, release: Callable[[float], Awaitable[None]], wait: float) -> None:
    """Release the write lock in the background, with a function that may wait some seconds.

    If the event loop ends meanwhile, the function runs once more with zero, and must end soon.
    """

    async def job() -> None:
        try:
            await release(wait)
        except CancelledError:
            await release(0)
            raise

    with suppress(CannotStart):  # The transaction is left to its timeout.
        core.net.spawn(job())
