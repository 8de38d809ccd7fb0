"""The results of a ranked search of documents."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from .models import Document, read_document


class Fragment(NamedTuple):
    """A part of a string. It is plain text: escape it before use in HTML."""

    text: str
    match: bool  #: whether the fragment is highlighted


@dataclass(frozen=True)
class FacetValue:
    """A value of a field, and the number of matches that have it."""

    value: Any
    count: int


@dataclass(frozen=True)
class DocumentHit(Document):
    """A document that matches a search."""

    score: float = 0
    #: The slice bounds of the matching words in each field, if `highlight` was requested.
    highlights: dict[str, list[tuple[int, int]]] = field(default_factory=dict)

    def fragments(self, field: str) -> list[Fragment]:
        """Split the string in a field at the boundaries of its highlights.

        `field` has the form of the keys of `highlights`. The result is empty if `doc` has no such
        string.
        """
        doc = {"": self.doc} if isinstance(self.doc, str) else self.doc
        text = self.id if field == "$id" else _string_at(doc, field.split("."))
        bounds = [0, *(at for pair in self.highlights.get(field, ()) for at in pair), len(text)]
        parts = (text[start:end] for start, end in zip(bounds, bounds[1:]))
        return [Fragment(part, i % 2 == 1) for i, part in enumerate(parts) if part]


@dataclass(frozen=True)
class SearchResult:
    """One page of the matches of a search."""

    hits: list[DocumentHit]  #: the hits, best first unless `sort` is given
    count: int  #: the total number of matches
    facets: dict[str, list[FacetValue]]  #: up to 100 values for each field, most frequent first


def _string_at(value: Any, path: list[str]) -> str:
    """Return the string at a path of names and list indexes, or an empty one."""
    if not path:
        return value if isinstance(value, str) else ""
    if isinstance(value, list) and path[0].isdecimal() and int(path[0]) < len(value):
        return _string_at(value[int(path[0])], path[1:])
    if not isinstance(value, dict):
        return ""
    ends = range(len(path), 0, -1)  # a name may contain dots
    texts = (_string_at(value.get(".".join(path[:end])), path[end:]) for end in ends)
    return next(filter(None, texts), "")


def _read_hit(data: dict[str, Any]) -> DocumentHit:
    highlights = {
        name: [(start, end) for start, end in ranges]
        for name, ranges in data.get("highlights", {}).items()
    }
    return DocumentHit(**vars(read_document(data)), score=data["score"], highlights=highlights)


def read_search_result(data: dict[str, Any]) -> SearchResult:
    facets = {
        name: [FacetValue(v["value"], v["count"]) for v in values]
        for name, values in data.get("facets", {}).items()
    }
    return SearchResult([_read_hit(hit) for hit in data["hits"]], data["count"], facets)
