"""Calls that share a request: reads as keys of batch_get, and writes in a transaction."""

from __future__ import annotations

import json
from copy import copy
from functools import partial
from typing import Any, List, Optional

from .call import Call, Options
from .combiner import SEND_ALONE
from .core import Core
from .errors import Error, Unavailable, UnknownOutcome, new_error
from .request import Kind, Request

MAX_ELEMENT = 8000  # the size above which a call goes alone
REFUSAL_PAUSE = 1.0  # how long calls go alone after a node has refused a shared request as such

_encode = json.JSONEncoder(separators=(",", ":")).encode


async def combine(core: Core, options: Options, request: Request) -> Any:
    """Send a request, alone or in a group, and return the decoded response.

    The response to a read in a group is the item of its key.
    """
    if not request.shares or not options.combine or options.key:
        return await _send_alone(core, options, request)
    combiner = options.reads if request.kind is Kind.READ else options.writes
    if combiner.enter(id(request)):
        try:
            return await _send_alone(core, options, request)
        finally:
            combiner.exit(id(request))
    element = _element(request)
    if len(element) > MAX_ELEMENT:
        return await _send_alone(core, options, request)
    credential = core.credential()  # it may depend on the caller's thread or context
    send = partial(_send_group, core, options, request.kind, credential)
    try:
        result = await combiner.join(core.net, element, credential, send)
    except Error as error:
        raise copy(error) from error.__cause__  # each caller has its own traceback
    if result is SEND_ALONE:
        return await _send_alone(core, options, request)
    if isinstance(result, Call):
        raise result.not_found("document" if request.path.startswith("/v1/doc/") else "key")
    return result


async def _send_alone(core: Core, options: Options, request: Request) -> Any:
    return json.loads(await Call(core, options, request).read())


def _element(request: Request) -> bytes:
    """Return the part of a shared request for a call."""
    element = _encode(request.shares).encode()
    if request.body is None:
        return element
    if request.path.startswith("/v1/doc/"):
        return b'%s,"doc":%s}' % (element[:-1], request.body)
    return b"%s,%s" % (element[:-1], request.body[1:])


async def _send_group(
    core: Core, options: Options, kind: Kind, credential: str, elements: List[bytes]
) -> List[Any]:
    """Send calls of one kind in one request, and return their results.

    That of a key which does not exist is the Call.
    """
    reads = kind is Kind.READ
    at, name = ("/v1/state/batch_get", b"keys") if reads else ("/v1/tx", b"operations")
    body = b'{"%s":[%s]}' % (name, b",".join(elements))
    call = Call(core, options, Request("POST", at, body, kind=kind, credential=credential))
    try:
        results = json.loads(await call.read())["results"]
    except Error as error:
        refused = _refusal_of_group(error)
        if not refused:
            raise
        if refused.operation is None:  # for example by an older node
            (options.reads if reads else options.writes).pause(REFUSAL_PAUSE)
        return [SEND_ALONE] * len(elements)
    if len(results) != len(elements):
        raise new_error("unknown_outcome", f"{len(elements)} calls have {len(results)} results")
    return [call if result is None else result for result in results]


def _refusal_of_group(error: Error) -> Optional[Error]:
    """Return the response if the request certainly had no effect, and may fare better in parts."""
    if isinstance(error, UnknownOutcome):
        # The credential of the group was refused that operation in every attempt.
        cause = error.__cause__
        if isinstance(cause, Error) and cause.code == "forbidden" and cause.operation is not None:
            return cause
        return None
    return None if isinstance(error, Unavailable) and error.status != 507 else error
