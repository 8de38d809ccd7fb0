"""The number of rows in each statement of a bulk insert."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from operator import length_hint
from typing import Any

from .dbapi.values import size_of

MAX_REQUEST_BYTES = 16 << 20  # the nodes' default MAX_BODY_BYTES
MAX_RETURNED_BYTES = 4 << 20  # what a write may return on nodes of every version
BYTES_PER_VALUE = 8  # what each returned value counts besides its text or blob
REQUEST_BYTES_PER_VALUE = 32  # room for a placeholder, the punctuation, and a number's digits

# A statement may return all that it inserts, and can be retried only if that is at most 1 MiB.
PAGE_BYTES = 1 << 19


def page_size(rows: Sequence[Sequence[Any]], wanted: int, returned: Collection[int]) -> int:
    """Return a number of rows, at most `wanted`, at which no page is too large.

    `returned` holds the positions of the values that the statement returns. The pages shrink only
    if a node would refuse one, because each page succeeds or fails on its own.
    """
    # Counting characters, of at most four bytes each, is much faster than counting bytes.
    if 4 * max(sum(map(length_hint, row)) for row in rows) * wanted <= PAGE_BYTES:
        return wanted
    if all(_fits(rows[i : i + wanted], returned) for i in range(0, len(rows), wanted)):
        return wanted
    sizes = [sum(map(size_of, row)) for row in rows]
    size = min(wanted, len(rows))
    while size > 1:
        fullest = max(_weight(sizes[i : i + size]) for i in range(0, len(sizes), size))
        if fullest <= PAGE_BYTES:
            break
        size = max(size * PAGE_BYTES // fullest, size // 2)
    return size


def _fits(page: Sequence[Sequence[Any]], returned: Collection[int]) -> bool:
    """Return whether a page is within the limits on a request and on its result."""
    request = sum(_encoded_size(value) + REQUEST_BYTES_PER_VALUE for row in page for value in row)
    result = sum(size_of(row[i]) + BYTES_PER_VALUE for row in page for i in returned)
    return request <= MAX_REQUEST_BYTES and result <= MAX_RETURNED_BYTES


def _encoded_size(value: object) -> int:
    """Return about how many bytes a text or blob takes in JSON, or 0 for any other value."""
    if isinstance(value, str):
        return size_of(json.dumps(value, ensure_ascii=False))
    return size_of(value) * 4 // 3


def _weight(page: list[int]) -> int:
    """Return the size of a page without its largest row, which must not shrink all pages."""
    return sum(page) - max(page)
