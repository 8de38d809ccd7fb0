"""The number of rows in each statement of a bulk insert."""

from __future__ import annotations

from operator import length_hint
from typing import Any, List, Sequence

from .dbapi.values import size_of

# A statement may return all that it inserts, and can be retried only if that is at most 1 MiB.
PAGE_BYTES = 1 << 19


def page_size(rows: Sequence[Any], wanted: int, max_parameters: int) -> int:
    """Return a number of rows, at most `wanted`, at which no page is too large.

    The largest row of a page is not counted, so that one such row does not shrink all pages.
    """
    if isinstance(rows[0], dict):
        rows = [row.values() for row in rows]
    # Counting characters, of at most four bytes each, is much faster than counting bytes.
    if 4 * max(sum(map(length_hint, row)) for row in rows) * wanted <= PAGE_BYTES:
        return wanted
    sizes = [sum(map(size_of, row)) for row in rows]
    # Beyond this size, SQLAlchemy would move the boundaries of the pages.
    size = min(wanted, len(rows), max_parameters // len(rows[0]))
    while size > 1:
        fullest = max(_weight(sizes[i : i + size]) for i in range(0, len(sizes), size))
        if fullest <= PAGE_BYTES:
            break
        size = max(size * PAGE_BYTES // fullest, size // 2)
    return size


def _weight(page: List[int]) -> int:
    return sum(page) - max(page)
