"""Uploads and downloads."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote

from .call import Call
from .core import Core
from .errors import InvalidRequest
from .models import Result, Rows, from_numpy, param
from .options import Options
from .request import Kind, Request, as_text, path

Bytes = bytes | bytearray | memoryview
FileParams = Mapping[str, Any] | None

OCTET_STREAM = "application/octet-stream"
# The parameters that have a meaning on all routes.
COMMON_PARAMS = {"consistency", "min_offset", "wait_ms", "strict", "access_token"}

_SURROGATE = re.compile("[\ud800-\udfff]")
# A parameter of Content-Disposition, with its name and its quoted or plain value.
_DISPOSITION_PARAM = re.compile(r';\s*([^\s=;]+)=(?:"((?:[^"\\]|\\.)*)"|([^\s;]*))')


@dataclass(frozen=True)
class File:
    """The result of a download."""

    data: bytes = field(repr=False)
    type: str  #: the media type, such as image/png
    name: str | None = None  #: the column `name` of the query, if it has a value


async def upload(
    core: Core, options: Options, name: str, data: Bytes, params: FileParams, media_type: str
) -> Result:
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"data must be bytes, not {type(data).__name__}")
    media_type = media_type or ""  # mimetypes.guess_type gives None for an unknown type.
    if not (isinstance(media_type, str) and media_type.isascii() and media_type.isprintable()):
        raise InvalidRequest("invalid_argument", f"the type {media_type!r} is not printable ASCII")
    request = Request(
        "POST",
        path("file", name),
        bytes(data),
        _query(params),
        Kind.WRITE,
        media_type=as_text(media_type).strip() or OCTET_STREAM,
    )
    result = json.loads(await Call(core, options, request).read())
    objects = result.get("rows", [])
    rows = Rows(objects, result.get("columns") or list(objects[0] if objects else ()))
    return Result(result["rows_affected"], result["last_insert_id"], rows)


async def download(core: Core, options: Options, name: str, params: FileParams) -> File:
    call = Call(core, options, Request("GET", path("file", name), query=_query(params)))
    data = await call.read()
    file_name = _name_in(call.headers.get("content-disposition", ""))
    return File(data, call.headers.get("content-type", OCTET_STREAM), file_name)


def _query(params: FileParams) -> dict[str, str]:
    """Return the members of a query string, or raise if a node would not bind them as they are."""
    if params is None:
        return {}
    if not isinstance(params, Mapping):
        raise TypeError('params must be a mapping, such as {"id": 7}')
    query = {}
    for name, value in params.items():
        if name in COMMON_PARAMS:
            problem = f"the parameter {name} has a meaning on all routes"
            raise InvalidRequest("invalid_argument", f"{problem}; rename it in the statement")
        text = _text_of(value)
        if text is None or _SURROGATE.search(as_text(name) + text):
            problem = f"a URL cannot carry the parameter {name}"
            advice = "pass Unicode text or a finite number"
            raise InvalidRequest("invalid_argument", f"{problem}: {advice}")
        query[as_text(name)] = text
    return query


def _text_of(value: Any) -> str | None:
    """Return the text of an SQL parameter, or None if no text represents the value."""
    if isinstance(value, (list, tuple)):
        return None
    value = param(from_numpy(value))
    if isinstance(value, float):
        return float.__repr__(value) if math.isfinite(value) else None
    return as_text(value) if isinstance(value, (str, int)) and not isinstance(value, bool) else None


def _name_in(disposition: str) -> str | None:
    """Return the name in a Content-Disposition."""
    values = {
        name.lower(): plain or re.sub(r"\\(.)", r"\1", quoted)
        for name, quoted, plain in _DISPOSITION_PARAM.findall(disposition)
    }
    encoded = re.match(r"(?i)utf-8'[^']*'(.*)", values.get("filename*", ""))
    return unquote(encoded[1]) if encoded else values.get("filename")
