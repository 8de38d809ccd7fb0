"""Argument and result types, and their JSON forms."""

from __future__ import annotations

import json
import math
import re
import sys
from array import array
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from itertools import chain
from typing import Any, List, NamedTuple, cast
from uuid import UUID, uuid4

from .arguments import Integer, Name, Number, Vector, narrows_fields
from .errors import Error, new_error
from .request import as_name

# How many bytes of lines are parsed at a time. The allocator would return the memory of larger
# copies to the system after each query, and the page faults can take longer than the parsing.
PARSE_SIZE = 1 << 13

Filter = Mapping[str, Any]
"""Selects documents or vectors: {"city": "Lima", "age": {"$gte": 18}}. See docs/DOCUMENTS.md."""

Params = Iterable[Any] | Mapping[str, Any]
"""The parameters of an SQL statement: a sequence for ?, a mapping for :name.

Values are None, bool, int, float, str and bytes. A date, time or datetime is sent as the text
that SQLite's date functions read, a Decimal or UUID as its text. In a CALL, a list or tuple is
bound as JSON text, for json_each. It cannot contain bytes.
"""

Query = str | tuple[str, Params] | Sequence[Params]
"""A read-only SQL statement: its text, or its text and its parameters."""

TTL = Number | timedelta
"""A time to live, or another duration: seconds, or a timedelta."""

Sort = str | Sequence[str]
"""A field or a sequence of fields. A leading minus sorts in descending order."""


@dataclass(frozen=True)
class Item:
    """A key with its value."""

    key: str
    value: Any
    revision: int  #: 1 after the first write of the key; it never repeats
    expires: datetime | None = None  #: the expiry time, or None if it does not expire


@dataclass(frozen=True)
class _PutArguments:
    key: Name
    value: Any
    ttl: TTL | None = None
    if_revision: Integer | None = None
    keep_ttl: bool = False


@narrows_fields
class Put(_PutArguments):
    """A write of a key, for `put_many`. As with `Point`, the attributes have narrower types."""

    key: str
    ttl: float | timedelta | None = None
    if_revision: int | None = None


@dataclass(frozen=True)
class Document:
    """A document with its id."""

    id: str
    doc: Any  #: None in the result of a write if the token may not read the document
    revision: int
    expires: datetime | None = None  #: the expiry time, or None if it does not expire


@dataclass(frozen=True)
class _PointArguments:
    id: Name
    vector: Vector
    meta: Any = None
    ttl: TTL | None = None  #: the time to live to set when the point is written
    expires: datetime | None = None  #: the expiry time of a point that was read, if any


@narrows_fields
class Point(_PointArguments):
    """A vector with its id and metadata.

    The attributes have the types of a point that was read. A point that the program creates keeps
    its arguments, so its id may also be an integer or a UUID, and its vector any numbers.
    """

    id: str
    vector: list[float]
    ttl: float | timedelta | None = None


@dataclass(frozen=True)
class Hit:
    """A result of a search."""

    id: str
    score: float
    meta: Any  #: None unless the search is `with_meta`
    #: None unless the search is `with_vector`. Any stands for None, so callers need no check.
    vector: list[float] | Any = None
    #: The scores in the two rankings of a search with `text`. A score is None if its ranking lacks
    #: the hit. Nodes of version 0.4 report neither.
    vector_score: float | None = field(default=None, compare=False)
    text_score: float | None = field(default=None, compare=False)


@dataclass(frozen=True)
class Collection:
    """A collection of vectors, as seen by one node."""

    name: str
    dim: int
    metric: str
    count: int
    deleted: int  #: deleted vectors that occupy space until the next vacuum
    unindexed: int  #: vectors that this node has not yet added to a graph index
    memory: int = 0  #: approximate bytes of memory used on this node


class Rows(List[dict[str, Any]]):  # With list, the class would no longer be a Generic.
    """The rows of a query, as dicts by column name. If columns share a name, the last wins."""

    def __init__(self, rows: Iterable[dict[str, Any]] = (), columns: Iterable[str] = ()) -> None:
        super().__init__(rows)
        self.columns = list(columns)


class Live(NamedTuple):
    """The result of a live query at one offset."""

    offset: int
    rows: Rows


class LiveResults(NamedTuple):
    """The results of several live queries at one offset."""

    offset: int
    results: list[Rows]  #: the rows of each statement


@dataclass(frozen=True)
class Result:
    """The result of a statement that writes."""

    rows_affected: int
    last_insert_id: int
    rows: Rows  #: the rows of the RETURNING clause


@dataclass(frozen=True)
class Member:
    """A node of the cluster. The fields after `reachable` are set only if it is reachable."""

    id: str
    url: str = ""
    address: str = ""  #: the address that other nodes connect to
    voter: bool = False
    role: str = ""
    reachable: bool = False
    applied_offset: int = 0
    lag: int = 0  #: offsets behind the leader
    version: str = ""
    warnings: list[dict[str, str]] = field(default_factory=list)  #: conditions that need attention
    memory_parts: dict[str, int] = field(default_factory=dict)  #: bytes used for each purpose


@dataclass(frozen=True)
class Cluster:
    """One node's view of the cluster."""

    id: str
    node: str  #: id of the node that responded
    leader: str | None  #: the leader's member id, or None if unknown
    term: int
    members: list[Member]


@dataclass(frozen=True)
class Event:
    """A change of the store. docs/STREAM.md lists the types and their data.

    There are also three markers. `gap` reports that the events up to `offset` are no longer
    retained. `snapshot` starts a snapshot: discard your state, the current items follow. `progress`
    reports the position of the stream, and ends a snapshot.
    """

    type: str
    offset: int  #: position in the stream; pass it as `after` to resume
    data: dict[str, Any]
    time: datetime | None = None  #: the time of the change, by the store's clock
    tx: tuple[int, int] | None = None  #: first and last offset of its transaction
    #: The id of the cluster that `offset` belongs to. Pass it as `cluster` to resume.
    cluster: str = field(default="", compare=False)

    @property
    def key(self) -> str:
        """The key; for a document, doc:COLLECTION:ID."""
        return str(self.data.get("key", ""))

    @property
    def value(self) -> Any:
        """The value of the key, or the document."""
        return self.data.get("value")

    @property
    def collection(self) -> str:
        """The collection of a document or vector."""
        return str(self.data.get("collection", ""))

    @property
    def id(self) -> str:
        """The id of a document or vector."""
        return str(self.data.get("id", ""))


@dataclass
class View:
    """The state of the selected items at one offset."""

    offset: int
    #: The latest event of each key and document. They are ordered if `sort` or `limit` is set.
    items: dict[str, Event]
    vectors: dict[tuple[str, str], Event]  #: the latest event of each (collection, id)
    change: Event  #: the latest change; of type snapshot after a reload
    changes: list[Event] = field(default_factory=list)  #: all changes since the previous iteration


class _StoreTime(dict[str, int]):
    """The type that `store_time` returns, which tells it from user data with a "$now" key."""


def store_time(offset: TTL = 0) -> dict[str, int]:
    """Stand for the store's time in Unix milliseconds, plus an offset, in `update_matching`.

    Anywhere else, and within `literal`, the call raises InvalidRequest.
    """
    return _StoreTime({"$now": round(seconds(offset) * 1000)})


def allow_store_time(value: Any) -> Any:
    """Copy `value`, turning each `store_time` into a plain dict so that `encode` accepts it."""
    if isinstance(value, dict):
        return {k: v if k == "$literal" else allow_store_time(v) for k, v in value.items()}
    if isinstance(value, (list, tuple)):
        return [allow_store_time(element) for element in value]
    return value


def _has_store_time(value: Any) -> bool:
    if isinstance(value, dict):
        return isinstance(value, _StoreTime) or any(map(_has_store_time, value.values()))
    return isinstance(value, (list, tuple)) and any(map(_has_store_time, value))


def literal(value: Any) -> dict[str, Any]:
    """Protect a value in the `set` of `update_matching`, so that a "$now" in it stays as it is."""
    return {"$literal": value}


def from_numpy(value: Any) -> Any:
    """Convert NumPy's numbers and booleans, and their arrays. Return other values unchanged."""
    kind = getattr(getattr(value, "dtype", None), "kind", None)
    if kind == "f":
        return value.astype(float).tolist()  # tolist alone does not convert a longdouble.
    return value.tolist() if kind in ("b", "i", "u") else value


def encode(value: Any) -> bytes:
    """Return a value as JSON, in which a Decimal is a number with all its digits."""
    decimals: dict[str, str] = {}  # maps each placeholder to the digits that replace it

    def default(other: Any) -> Any:
        plain = from_numpy(other)
        if plain is not other:
            return plain
        if not isinstance(other, Decimal):
            raise TypeError(f"Object of type {type(other).__name__} is not JSON serializable")
        mark = uuid4().hex
        decimals[f'"{mark}"'] = _decimal(other)
        return mark

    text = json.dumps(
        value, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=default
    )
    if '{"$now":' in text and _has_store_time(value):
        message = "store_time() works only in the filter and set of an update, outside literal()"
        raise new_error("invalid_argument", message)
    if decimals:
        text = re.sub('"[0-9a-f]{32}"', lambda match: decimals.get(match[0], match[0]), text)
    return text.encode()


def _decimal(value: Decimal) -> str:
    if not value.is_finite():
        raise ValueError(f"{value} is not a finite number")
    return str(value)


def exact_fraction(text: str) -> float | Decimal:
    """Parse a JSON number as a float, or as a Decimal if it exceeds a float's limits."""
    too_long = re.search(r"[1-9]\d{16,}[1-9]", text.replace(".", ""))
    return Decimal(text) if too_long or math.isinf(float(text)) else float(text)


def omit_none(**members: Any) -> dict[str, Any]:
    """Return the members that are not None."""
    return {name: value for name, value in members.items() if value is not None}


def seconds(duration: TTL) -> float:
    plain: float | timedelta = from_numpy(duration)
    return plain.total_seconds() if isinstance(plain, timedelta) else plain


def milliseconds(ttl: TTL | None) -> int | None:
    return None if ttl is None else max(round(seconds(ttl) * 1000), 0)


def from_unix_ms(ms: int | None) -> datetime | None:
    if ms is None:
        return None
    try:
        return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=ms)
    except OverflowError:
        return datetime.max.replace(tzinfo=UTC)


def encode_vector(vector: Iterable[Any]) -> str:
    """Return a vector in base64, which is exact and takes a third of the space."""
    if _is_numpy_floats(vector):  # NumPy converts an array much faster than a loop does.
        with sys.modules["numpy"].errstate(all="ignore"):  # Rounding is no error.
            return b64encode(cast(Any, vector).astype("<f4").tobytes()).decode()
    values = array("f", vector)
    if sys.byteorder == "big":
        values.byteswap()
    return b64encode(values.tobytes()).decode()


def _is_numpy_floats(value: Any) -> bool:
    """Report whether a value is a plain, one-dimensional array of floating-point numbers."""
    numpy = sys.modules.get("numpy")
    is_plain = type(value) is getattr(numpy, "ndarray", None)
    return is_plain and value.ndim == 1 and value.dtype.kind == "f"


def put_options(
    ttl: TTL | None, if_revision: Integer | None = None, keep_ttl: bool = False
) -> dict[str, Any]:
    return omit_none(ttl_ms=milliseconds(ttl), if_revision=if_revision, keep_ttl=keep_ttl or None)


def update_members(filter: Filter, **changes: Any) -> dict[str, Any]:
    """Return the members of an update by filter, without the changes that are None."""
    return dict(allow_store_time({"filter": filter, **omit_none(**changes)}))


def put_operation(p: Put) -> dict[str, Any]:
    options = put_options(p.ttl, p.if_revision, p.keep_ttl)
    return {"key": as_name(p.key), "value": p.value, **options}


def point(p: Point) -> dict[str, Any]:
    vector = encode_vector(p.vector)
    return omit_none(id=as_name(p.id), vector_b64=vector, meta=p.meta, ttl_ms=milliseconds(p.ttl))


def point_update(id: Name, vector: Vector | None, meta: Any, meta_patch: Any) -> dict[str, Any]:
    members = omit_none(id=as_name(id), meta_patch=meta_patch)
    if vector is not None:
        members["vector_b64"] = encode_vector(vector)
    return members if meta is ... else {**members, "meta": meta}


def statement(sql: str, params: Params, expect_rows: Integer | None = None) -> dict[str, Any]:
    if isinstance(params, (str, bytes)):
        raise TypeError("params must be a sequence or a mapping, such as [value]")
    values: Params
    if isinstance(params, Mapping):
        values = {name: param(value) for name, value in params.items()}
    else:
        values = [param(value) for value in params]
    return omit_none(sql=sql, params=values, expect_rows=expect_rows)


def param(value: Any) -> Any:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {"blob": b64encode(value).decode()}
    if isinstance(value, (list, tuple)):
        return _in_array(value)
    if isinstance(value, datetime):
        if value != value:  # pandas.NaT marks a missing time.
            return None
        return value.isoformat(" ")  # This format sorts correctly against CURRENT_TIMESTAMP.
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, Decimal):
        return _decimal(value)
    return str(value) if isinstance(value, UUID) else value


def _in_array(value: Any) -> Any:
    """Convert an array parameter, or a value in it, as `param` converts a single value."""
    if isinstance(value, (list, tuple)):
        return [_in_array(element) for element in value]
    if isinstance(value, dict) and not isinstance(value, _StoreTime):
        return {name: _in_array(member) for name, member in value.items()}
    if isinstance(value, (bytes, bytearray, memoryview)):
        problem = "an array in params has bytes, which JSON cannot express"
        raise TypeError(f"{problem}: pass them in hexadecimal, for unhex()")
    return param(value)


def read_blob(data: dict[str, Any]) -> Any:
    """Decode an object of an SQL response if it is a blob. The rows must be arrays."""
    return b64decode(data["blob"]) if "blob" in data else data


def split_lines(lines: bytes, size: int) -> Iterator[bytes]:
    """Yield parts of about `size` bytes that consist of whole lines."""
    start = 0
    while start < len(lines):
        end = lines.find(b"\n", start + size) + 1 or len(lines)
        yield lines[start:end]
        start = end


def parse_lines(lines: bytes, decoder: json.JSONDecoder) -> list[Any]:
    """Parse lines of JSON as the elements of arrays, which is faster than one by one."""
    values: list[Any] = []
    for part in split_lines(lines, PARSE_SIZE):
        elements = part.rstrip().replace(b"\n", b",")
        values += decoder.decode(f"[{elements.decode()}]")
    return values


def read_lines(lines: bytes) -> list[Any]:
    """Decode lines that hold one JSON value each."""
    values = parse_lines(lines, json.JSONDecoder())
    if len(values) != lines.count(b"\n"):
        raise ValueError("the answer does not have one JSON value per line")
    return values


def read_dicts(columns: Sequence[str], rows: list[list[Any]]) -> list[dict[str, Any]]:
    """Decode rows that are arrays into dicts by column name."""
    if dict in set(map(type, chain.from_iterable(rows))):  # Unlike the next loop, this runs in C.
        rows = [[read_blob(v) if isinstance(v, dict) else v for v in row] for row in rows]
    return [dict(zip(columns, row)) for row in rows]


def read_item(data: dict[str, Any], value: Any = None) -> Item:
    expires = from_unix_ms(data["expires_at_ms"])
    return Item(data["key"], data.get("value", value), data["revision"], expires)


def read_error(result: dict[str, Any]) -> Error | None:
    """Return the error of one operation of a batch, or None if it succeeded."""
    error = result.get("error")
    return new_error(error["error"], error["message"]) if error else None


def read_document(data: dict[str, Any]) -> Document:
    expires = from_unix_ms(data.get("expires_at_ms"))
    return Document(data["id"], data.get("doc"), data["revision"], expires)


def read_documents(data: dict[str, Any]) -> list[Document]:
    return [read_document(document) for document in data["documents"]]


def read_point(data: dict[str, Any]) -> Point:
    expires = from_unix_ms(data.get("expires_at_ms"))
    return Point(data["id"], data.get("vector", []), data["meta"], expires=expires)


def read_hits(data: dict[str, Any]) -> list[Hit]:
    return [_read_hit(hit) for hit in data["hits"]]


def _read_hit(data: dict[str, Any]) -> Hit:
    # The constructor of a frozen class would take longer than the parsing of the response.
    hit = object.__new__(Hit)
    vars(hit).update(
        id=data["id"],
        score=data["score"],
        meta=data["meta"],
        vector=data.get("vector"),
        vector_score=data.get("vector_score"),
        text_score=data.get("text_score"),
    )
    return hit


def read_collection(data: dict[str, Any]) -> Collection:
    """Decode a collection from a describe or list response, whose field names differ."""
    return Collection(
        name=data["collection"],
        dim=data["dim"],
        metric=data["metric"],
        count=data["live_count"] if "live_count" in data else data["count"],
        deleted=data["deleted_count"] if "deleted_count" in data else data["deleted"],
        unindexed=data["unindexed"],
        memory=data.get("memory", 0),
    )


def read_rows(data: dict[str, Any]) -> Rows:
    """Decode the rows of a result, which are arrays if it lists its columns."""
    columns, rows = data.get("columns"), data.get("rows", [])
    return Rows(read_dicts(columns, rows) if columns else rows, columns or [])


def read_result(data: dict[str, Any]) -> Result:
    return Result(data["rows_affected"], data["last_insert_id"], read_rows(data))


def read_cluster(data: dict[str, Any]) -> Cluster:
    names = Member.__dataclass_fields__
    members = [
        Member(**{name: m[name] for name in names if m.get(name) is not None})
        for m in data["members"]
    ]
    return Cluster(data["cluster"], data["node"], data["leader"], data["term"], members)
