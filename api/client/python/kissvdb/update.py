"""Read-modify-write with optimistic concurrency."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from .call import Call
from .core import Core
from .errors import Conflict, Error, InvalidRequest, NotFound
from .models import TTL, exact_fraction, milliseconds
from .options import Options
from .request import Request, read_request

Write = Callable[..., Request]
"""Builds the request that writes a value, given the value and the parameters of a put."""


async def update(
    core: Core,
    options: Options,
    paths: Sequence[str],
    change: Callable[[Any], Any],
    default: Any,
    ttl: TTL | None,
    write: Write,
) -> tuple[dict[str, Any], Any]:
    """Update an item, and return the response to the write and the value written.

    The item is read at the first of `paths` that the node accepts.
    """
    options = options.keep_user()
    while True:
        old = await _read(core, options, paths)
        value = change(old.get("value", old.get("doc", default)))
        try:
            if ttl is None and old.get("expires_at_ms"):
                response = await _keep_expiry(core, options, old, value, write)
            else:
                request = write(value, if_revision=old.get("revision", 0), ttl_ms=milliseconds(ttl))
                response = await Call(core, options, request).read()
        except Conflict:
            continue  # a concurrent write came first
        return json.loads(response), value


async def _read(core: Core, options: Options, paths: Sequence[str]) -> dict[str, Any]:
    """Return an item without rounding its numbers; empty if there is none."""
    try:
        body = await Call(core, options, read_request(paths[0])).read()
    except NotFound:
        return {}
    except InvalidRequest:
        if len(paths) == 1:
            raise
        return await _read(core, options, paths[1:])
    return dict(json.loads(body, parse_float=exact_fraction))


async def _keep_expiry(
    core: Core, options: Options, old: dict[str, Any], value: Any, write: Write
) -> bytes:
    """Replace an item and keep its expiry.

    If some node does not support keep_ttl yet, write the remaining time as a TTL.
    """
    request = write(value, if_revision=old["revision"], keep_ttl=True)
    try:
        return await Call(core, options, replace(request, tentative=True)).read()
    except Error as error:
        if error.code not in ("invalid_argument", "overloaded"):
            raise
    # Prefer the node's clock. The skew comes from the Date header, which is truncated to seconds.
    now = time.time() + min(max(0, core.skew), core.skew + 1)
    left = milliseconds(old["expires_at_ms"] / 1000 - now)
    return await Call(core, options, write(value, if_revision=old["revision"], ttl_ms=left)).read()
