"""The pages of a find, for documents and vectors."""

from __future__ import annotations

import json
import sys
from collections.abc import AsyncGenerator
from contextlib import nullcontext
from typing import Any

from .call import Call
from .core import Core
from .errors import InvalidRequest, explain_missing_route
from .models import Filter, encode, omit_none
from .options import Options
from .request import read_request


async def find_pages(
    core: Core, options: Options, at: str, member: str, query: dict[str, Any], limit: int | None
) -> AsyncGenerator[Any]:
    """Yield `page[member]` for each page of results, with up to `limit` items in total."""
    left = sys.maxsize if limit is None else limit
    if left < 0:
        raise InvalidRequest("invalid_argument", "limit is negative")
    options = options.keep_user()
    while left > 0:
        page = await _fetch(core, options, at, {**query, "limit": min(left, options.page_size)})
        yield page[member]
        if not page.get("next"):
            return
        query = {**query, "after": page["next"]}
        left -= len(page[member])


async def count_matching(core: Core, options: Options, at: str, filter: Filter | None) -> int:
    """Return the number of items that match a filter."""
    page = await _fetch(core, options, at, omit_none(filter=filter, count=True, limit=1))
    return int(page["count"])


async def _fetch(core: Core, options: Options, at: str, query: dict[str, Any]) -> Any:
    is_vector = at.startswith("/v1/vector/")
    with explain_missing_route("find or count vectors") if is_vector else nullcontext():
        return json.loads(await Call(core, options, read_request(at, encode(query))).read())
