"""Combines concurrent calls: reads into one batch_get, and writes into one transaction."""

from __future__ import annotations

import json
import sys
import time
from copy import copy
from dataclasses import replace
from functools import partial
from typing import Any

from .call import Call, new_key, proxy_refused
from .combiner import SEND_ALONE, Group, Results
from .core import Core, NotConnected
from .credential import User
from .errors import Error, Unavailable, UnknownOutcome, new_error
from .http import Response
from .nodes import Endpoint
from .options import Options
from .request import Kind, Request

MAX_ELEMENT = 8000  # the size in bytes above which a call is sent in its own request
# How many seconds combining is suspended after a node has refused a shared request as a whole.
REFUSAL_PAUSE = 1.0

_encode = json.JSONEncoder(separators=(",", ":")).encode


async def combine(core: Core, options: Options, request: Request) -> Any:
    """Send a request, alone or in a group, and return the decoded response.

    A combined read always returns a key-value item, even if it reads a document.
    """
    if not _may_share(options, request) or core.strays.before(request):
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
    send = partial(_send_group, core, options, request.kind)
    stray = partial(core.strays.add, request)
    user = options.user()
    try:
        result = await combiner.join(core.net, element, user, send, stray)
    except Error as error:
        raise copy(error) from error.__cause__  # The copy gives each caller its own traceback.
    if result is SEND_ALONE:
        return await _send_alone(core, options, request, user)
    if isinstance(result, Call):
        raise result.not_found("document" if request.path.startswith("/v1/doc/") else "key")
    return result


def _may_share(options: Options, request: Request) -> bool:
    """Report whether `request` may be combined with other calls."""
    if not request.shares or not options.combine or options.key:
        return False
    # While the interpreter exits, the threads that send shared requests no longer run.
    return not sys.is_finalizing()


async def _send_alone(
    core: Core, options: Options, request: Request, user: User | None = None
) -> Any:
    return json.loads(await Call(core, options, request, user).read())


def _element(request: Request) -> bytes:
    """Encode `request` as an element of a shared request."""
    element = _encode(request.shares).encode()
    if request.body is None:
        return element
    if request.path.startswith("/v1/doc/"):
        return b'%s,"doc":%s}' % (element[:-1], request.body)
    return b"%s,%s" % (element[:-1], request.body[1:])


class Abandoned(Exception):
    """All calls of a shared request have been canceled."""


class GroupCall(Call):
    """The request of a group, and the state of its retries."""

    def __init__(self, core: Core, options: Options, kind: Kind, group: Group) -> None:
        reads = kind is Kind.READ
        at = "/v1/state/batch_get" if reads else "/v1/tx"
        shared = replace(options, api_key=group.credential.value)
        super().__init__(core, shared, Request("POST", at, kind=kind))
        self.combiner = options.reads if reads else options.writes
        self.elements: dict[object, bytes] = {}  #: the encoded form of each call in the request
        self._group = group
        self._credential = group.credential.value
        self._callers_serve = options.user().handles_refusals()
        # This is set once an attempt may have taken effect. Retries must then repeat the request
        # unchanged.
        self._fixed = False

    async def read(self) -> bytes:
        return await self._retry(self._attempt)

    async def check(self, e: Endpoint, response: Response) -> None:
        self._fixed = self._fixed or response.resent
        await super().check(e, response)

    async def _after_refusal(self) -> str:
        if not self._callers_serve or not self._group.elements:
            return ""
        left = self.deadline - time.monotonic()
        return await self._group.credential.after_refusal(self._credential, self._may_renew(), left)

    async def _attempt(self, e: Endpoint) -> bytes:
        if not self._fixed:
            self._offer()
        if not self._group.elements:
            raise Abandoned
        try:
            return await self._read(e)
        except (Error, OSError) as error:
            self._fixed = self._fixed or not _had_no_effect(error)
            if not self._fixed:
                self.combiner.settle(self._group)
            raise

    def _offer(self) -> None:
        """Build the request from the calls that have not been canceled."""
        elements = self.combiner.offer(self.core.net, self._group)
        if len(elements) == len(self.elements):
            return
        name = b"keys" if self.request.kind is Kind.READ else b"operations"
        body = b'{"%s":[%s]}' % (name, b",".join(elements.values()))
        self.elements = elements
        self.request = replace(self.request, body=body)
        self._key = new_key(self.core.skew)


def _had_no_effect(error: Exception) -> bool:
    """Report whether an attempt was unsent or definitely refused."""
    if not isinstance(error, Error):
        return isinstance(error, NotConnected)
    if not error.node:
        return proxy_refused(error.status)
    return error.code not in ("timeout", "internal")


async def _send_group(core: Core, options: Options, kind: Kind, group: Group) -> Results:
    """Send calls of one kind in one request, and return their results.

    The result for a missing key is the Call itself, from which the caller builds a NotFound error.
    """
    call = GroupCall(core, options, kind, group)
    try:
        results = json.loads(await call.read())["results"]
    except Abandoned:
        return {}
    except Error as error:
        refused = _refusal_of_group(error)
        if not refused:
            raise
        # If no operation is named, the request was refused as a whole, for example by an older
        # node.
        if refused.operation is None:
            call.combiner.pause(REFUSAL_PAUSE)
        return dict.fromkeys(call.elements, SEND_ALONE)
    elements = call.elements
    if len(results) != len(elements):
        raise new_error("unknown_outcome", f"{len(elements)} calls have {len(results)} results")
    return dict(zip(elements, [call if result is None else result for result in results]))


def _refusal_of_group(error: Error) -> Error | None:
    """Return the refusal if the request had no effect and its calls may succeed separately."""
    if isinstance(error, UnknownOutcome):
        # All attempts had the same permissions, so a forbidden operation was refused every time and
        # nothing was written.
        cause = error.__cause__
        if isinstance(cause, Error) and cause.code == "forbidden" and cause.operation is not None:
            return cause
        return None
    if error.status == 401 and error.node:
        return None  # The calls share their token, and the group has already tried to replace it.
    return None if isinstance(error, Unavailable) and error.status != 507 else error
