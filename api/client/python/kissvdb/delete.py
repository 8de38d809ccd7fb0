"""Deletes by filter, which may take several requests."""

from __future__ import annotations

import json

from .call import Call
from .core import Core
from .models import Filter, encode
from .options import Options
from .request import write_request


async def delete_matching(core: Core, options: Options, at: str, filter: Filter) -> int:
    """Repeat a delete request until nothing matches, and return the number of items deleted."""
    options = options.keep_user()
    request = write_request("POST", at, encode({"filter": filter}))
    deleted = 0
    rounds = 0
    while True:
        response = json.loads(await Call(core, options.for_part(rounds), request).read())
        deleted += int(response["deleted"])
        if not response.get("more"):
            return deleted
        rounds += 1
