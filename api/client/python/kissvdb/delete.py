"""Deletes by filter, which may take several requests."""

from __future__ import annotations

import json
from dataclasses import replace

from .call import Call, Options
from .core import Core
from .models import Filter, encode
from .request import as_text, write_request


async def delete_matching(core: Core, options: Options, at: str, filter: Filter) -> int:
    """Repeat a delete request until nothing matches, and return the number of items deleted.

    Later rounds derive their idempotency keys from the caller's, which would only replay the
    result of the first.
    """
    request = write_request("POST", at, encode({"filter": filter}))
    key, deleted, rounds = options.key, 0, 0
    while True:
        response = json.loads(await Call(core, options, request).read())
        deleted += response["deleted"]
        if not response.get("more"):
            return deleted
        rounds += 1
        if key:
            options = replace(options, key=f"{as_text(key)}/{rounds}")
