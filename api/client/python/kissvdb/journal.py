"""A draft is a statement of an SQL transaction that is answered but not yet in the Raft log."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from .call import Call
from .core import Core
from .errors import Error, new_error
from .options import Options
from .request import SQLCall, write_request

#: The prefix that a node adds to a transaction id if it agrees to use drafts. A commit that uses
#: the prefixed id must name the position of the last statement.
DRAFTS_MARK = "0"


class Journal:
    """Keeps the drafts of a transaction, so that they can be resent if their node fails.

    Its methods must not be called concurrently. Unless the transaction id starts with DRAFTS_MARK,
    the journal stays empty, and each statement is replicated before it is answered.
    """

    def __init__(self, core: Core, options: Options, id: str) -> None:
        self.position = ""  #: the last statement's position, or empty if no node reported it
        self._core, self._options = core, options
        self._enabled = id.startswith(DRAFTS_MARK)
        self._drafts: list[tuple[bytes, str]] = []

    def note(self, headers: Mapping[str, str], body: bytes) -> None:
        """Record an answered statement, and drop the drafts that have reached the Raft log."""
        if self._enabled and "kiss-step" in headers:
            self.position = headers["kiss-step"]
            self._drafts.append((body, self.position))
            del self._drafts[: max(len(self._drafts) - int(headers.get("kiss-drafts", 0)), 0)]

    async def redo(self) -> None:
        """Resend the drafts so that they are written to the Raft log.

        If the transaction has already ended, nothing is raised: the retry of the original request
        finds out how it ended.
        """
        if not self._drafts:
            message = "the cluster has lost statements of the transaction"
            raise new_error("transaction_ended", message)
        try:
            for body, position in self._drafts:
                request = write_request("POST", "/v1/sql/redo", body)
                request = replace(request, sql=SQLCall(after=position))
                await Call(self._core, self._options, request).read()
        except Error as error:
            if error.code != "transaction_ended":
                raise
        else:
            self._drafts = []
