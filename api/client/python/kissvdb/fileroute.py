"""The search for a node that has the routes for files. During an upgrade, only some nodes do."""

from __future__ import annotations

from collections.abc import Mapping

from .core import Core
from .credential import APIKey
from .errors import Error, NotFound
from .nodes import Endpoint


def explain_missing_file_route(error: Error, headers: Mapping[str, str], is_visitor: bool) -> Error:
    """Replace the error of a node that lacks the route.

    Such a node answers not_found, or asks a visitor for a credential. These answers would pass for
    a missing file and for a private file.
    """
    refuses_visitor = is_visitor and error.code == "unauthorized" and bool(error.node)
    if "kiss-file" in headers or not (isinstance(error, NotFound) or refuses_visitor):
        return error
    message = "no reachable node can transfer files: upgrade the nodes to version 0.10 or later"
    explained = Error("method_not_allowed", message)
    explained.status, explained.node = error.status, error.node
    explained.request_id = error.request_id
    return explained


class RouteSearch:
    """The search of one call."""

    def __init__(self, core: Core) -> None:
        self.pending: list[Endpoint] | None = None  #: the endpoints left to try, during a search
        self._lacking: set[Endpoint] = set()
        self._core = core

    async def go_on(self, e: Endpoint, api_key: APIKey, attempts_at_e: int) -> bool:
        """Prepare the next attempt after `e` has lacked the route.

        Return False once all ready nodes have.
        """
        self._lacking.add(e)
        if self.pending is None:
            self.pending = await self._core.ready_others(e, api_key) + [e] * (attempts_at_e - 1)
        self.pending = self.pending or None
        return self.pending is not None

    def has_missed_node(self) -> bool:
        """Report whether the search has missed a node, which may be restarting with the route."""
        return bool(self._lacking) and self._core.nodes.has_other_than(self._lacking)
