"""The statements of an SQL transaction that a node has answered before they were in the log."""

from __future__ import annotations

from dataclasses import replace
from typing import List, Mapping, Tuple

from .call import Call, Options
from .core import Core
from .errors import Error, new_error
from .request import SQLCall, write_request

#: Precedes the id of a transaction whose node has accepted the announcement of drafts. A commit by
#: such an id needs a position.
DRAFTS_MARK = "0"


class Journal:
    """Keeps the drafts of a transaction, for the case that their node fails.

    Its calls must not overlap. Unless the id has the mark, it keeps no position, and all statements
    go through the log.
    """

    def __init__(self, core: Core, options: Options, id: str) -> None:
        self.position = ""  #: of the last statement; empty = the nodes name none
        self._core, self._options = core, options
        self._enabled = id.startswith(DRAFTS_MARK)
        self._drafts: List[Tuple[bytes, str]] = []

    def note(self, headers: Mapping[str, str], body: bytes) -> None:
        """Note the response to a request with this body."""
        if self._enabled and "kiss-step" in headers:
            self.position = headers["kiss-step"]
            self._drafts.append((body, self.position))
            del self._drafts[: max(len(self._drafts) - int(headers.get("kiss-drafts", 0)), 0)]

    async def redo(self) -> None:
        """Send the drafts to the log.

        If the transaction has ended, the request that has missed them finds out how.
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
