"""The syntax of server-sent events."""

from __future__ import annotations

from codecs import BOM_UTF8
from collections.abc import AsyncGenerator, AsyncIterable

Frame = tuple[str, int | None, bytes]  # type, id and data


async def frames(parts: AsyncIterable[bytes]) -> AsyncGenerator[Frame]:
    """Yield the events that have a type and data. An incomplete last event is dropped."""
    kind, id = "", None
    data: list[bytes] = []
    async for line in _lines(parts):
        name, _, value = line.partition(b":")
        value = value.removeprefix(b" ")
        if name == b"event":
            kind = value.decode(errors="replace")
        elif name == b"id":
            id = int(value) if value else None
        elif name == b"data":
            data.append(value)
        elif not line:
            text = b"\n".join(data)
            if kind and text.strip():
                yield kind, id, text
            kind, id, data = "", None, []


async def _lines(parts: AsyncIterable[bytes]) -> AsyncGenerator[bytes]:
    """Yield the lines without their terminators, which are CRLF, LF or CR."""
    pieces: list[bytes] = []  # the pieces of the current line
    mark: bytes = BOM_UTF8  # Only the first line may begin with a byte order mark.
    after_cr = False
    async for part in parts:
        for piece in part.splitlines(keepends=True):
            completes_crlf = after_cr and piece == b"\n"
            after_cr = piece.endswith(b"\r")
            if completes_crlf:
                continue
            pieces.append(piece.rstrip(b"\r\n"))
            if after_cr or piece.endswith(b"\n"):
                yield b"".join(pieces).removeprefix(mark)
                pieces, mark = [], b""
