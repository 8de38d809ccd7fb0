"""The answers to questions, and the status of the embedding of a collection."""

from __future__ import annotations

import json
import math
import time
from dataclasses import dataclass, field, fields, replace
from typing import Any

from .call import Call
from .core import Core
from .errors import explain_missing_route, new_error
from .options import Options
from .request import Request

MIN_PAUSE, MAX_PAUSE = 0.02, 0.5  # the seconds between two requests for the status


@dataclass(frozen=True)
class PassageHit:
    """A part of the text of a document."""

    id: str  #: the id of the document
    field: str  #: the field that contains the passage
    passage: str
    score: float
    revision: int  #: the revision of the document
    doc: Any = None  #: the requested fields of the document, if any
    #: The cosine between the passage and the question. It is None if the answer is not `semantic`,
    #: or if the node is of version 0.8.
    similarity: float | None = None


@dataclass(frozen=True)
class Answer:
    """The passages that best match a question."""

    hits: list[PassageHit]  #: the hits, best first
    #: False if the question could not be embedded, so that the hits are ranked by words alone.
    semantic: bool


@dataclass(frozen=True)
class EmbeddingFailure:
    """Why a document, or one of its passages, was set aside."""

    id: str
    error: str


@dataclass(frozen=True)
class EmbeddingStatus:
    """The arguments of `set_embedding`, and how far the cluster has got with them."""

    model: str
    fields: list[str]
    passage_bytes: int
    max_passages: int
    filter_fields: list[str] = field(default_factory=list)
    dimensions: int | None = None
    passage_prefix: str = ""
    question_prefix: str = ""
    passages: int = 0  #: the number of passages that have a vector
    queued: int = 0  #: the number of documents that wait
    failed: int = 0  #: the number of passages and documents that were set aside
    failures: list[EmbeddingFailure] = field(default_factory=list)  #: the first few of those
    error: str | None = None  #: the last error
    next: EmbeddingStatus | None = None  #: the setting to which a switch is pending
    #: Whether no switch is pending, and every change that the client has seen is embedded or set
    #: aside.
    ready: bool = False
    title_field: str | None = None
    #: Whether the cluster does not switch to this setting, because answers would be lost. `error`
    #: says why.
    held: bool = False


def _known(cls: Any, data: dict[str, Any]) -> dict[str, Any]:
    """Return the members of a response that are fields of a dataclass."""
    return {f.name: data[f.name] for f in fields(cls) if data.get(f.name) is not None}


def read_answer(data: dict[str, Any]) -> Answer:
    return Answer([PassageHit(**_known(PassageHit, hit)) for hit in data["hits"]], data["semantic"])


def read_status(data: dict[str, Any]) -> EmbeddingStatus:
    known = _known(EmbeddingStatus, data)
    known["failures"] = [EmbeddingFailure(f["id"], f["error"]) for f in known.get("failures", ())]
    if "next" in known:
        known["next"] = read_status(known["next"])
    return EmbeddingStatus(**known)


async def send_embed(core: Core, options: Options, request: Request) -> Any:
    """Send a request to a route below /v1/embed, and return the decoded response."""
    with explain_missing_route("embed documents"):
        return json.loads(await Call(core, options, request).read())


async def wait_until_ready(
    core: Core, options: Options, request: Request, timeout: float | None
) -> EmbeddingStatus:
    """Repeat a request for the status until it is ready, a switch is held, or time runs out."""
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    options = options.keep_user()
    await send_embed(core, options, request)
    # Keep asking about the offset of that response, because a busy collection is never ready at the
    # latest offset.
    options = replace(options, consistency="local", min_offset=options.session.offset)
    pause = MIN_PAUSE
    while True:
        status = read_status(await send_embed(core, options, request))
        if status.next and status.next.held:
            raise new_error("switch_held", status.next.error or "")
        left = deadline - time.monotonic()
        if status.ready or left <= 0:
            return status
        await core.net.sleep(min(pause, left))
        pause = min(2 * pause, MAX_PAUSE)
