"""Batches of vectors, which may take several requests."""

from __future__ import annotations

import json
from collections.abc import Iterable
from itertools import islice
from typing import Any

from .call import Call
from .core import Core
from .errors import Error, InvalidRequest
from .models import encode, read_error
from .options import Options
from .request import write_request

# These are the nodes' default values of MAX_VECTOR_BATCH and MAX_BODY_BYTES.
MAX_ITEMS = 256
MAX_BYTES = 16 << 20


async def write_batch(
    core: Core, options: Options, at: str, member: str, items: Iterable[Any]
) -> list[Error | None]:
    """Send items in parts, and return the error of each item, or None.

    The size of the parts is halved whenever a part is too large.
    """
    options = options.keep_user()
    results: list[Error | None] = []
    pending: list[Any] = []
    source, size = iter(items), MAX_ITEMS
    while True:
        pending += islice(source, MAX_ITEMS - len(pending))
        if not pending:
            return results
        size = min(size, len(pending))
        try:
            part = options.for_part(len(results))
            results += await _write_part(core, part, at, member, pending[:size])
            del pending[:size]
        except Error as error:
            if size == 1 or not _too_large(error):
                error.results = results
                if error.operation is not None:
                    error.operation += len(results)
                raise
            size //= 2


async def _write_part(
    core: Core, options: Options, at: str, member: str, items: list[Any]
) -> list[Error | None]:
    body = encode({member: items})
    if len(items) > 1 and len(body) > MAX_BYTES:
        raise InvalidRequest("payload_too_large", "the batch is too large")
    response = json.loads(await Call(core, options, write_request("POST", at, body)).read())
    return [read_error(result) for result in response["results"]]


def _too_large(error: Error) -> bool:
    """Report whether a batch was refused for its size and certainly had no effect."""
    too_many = error.code == "invalid_argument" and "(MAX_VECTOR_BATCH)" in error.message
    return too_many or error.code == "payload_too_large"
