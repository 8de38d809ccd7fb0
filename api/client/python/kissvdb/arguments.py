"""The types of arguments that have several forms. They import nothing from NumPy."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Protocol, SupportsFloat, TypeVar
from uuid import UUID

T = TypeVar("T")


class NumPyNumber(Protocol):
    """A scalar of NumPy, such as a float32."""

    @property
    def dtype(self) -> object: ...

    def __float__(self) -> float: ...


class NumPyInteger(NumPyNumber, Protocol):
    """An integer of NumPy, such as an int64."""

    def __index__(self) -> int: ...


class Writer(Protocol):
    """A file that is open for writing bytes."""

    def write(self, data: bytes, /) -> object: ...


Integer = int | NumPyInteger
Number = float | NumPyNumber

Name = str | Integer | UUID
"""A key, an id or the name of a collection. An integer or a UUID stands for its text."""

Vector = Iterable[SupportsFloat]
"""The numbers of a vector, such as a list or an array of NumPy."""


def narrows_fields(cls: type[T]) -> type[T]:
    """Mark a subclass of a frozen dataclass that gives some fields narrower types.

    Type checkers do not take it for a dataclass, so they check arguments against the base class.
    Libraries that inspect fields, such as Pydantic, see the narrow types.
    """
    return dataclass(frozen=True)(cls)
