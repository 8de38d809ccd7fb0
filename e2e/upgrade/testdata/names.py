"""Prints the public API of the Python client in a folder, one fact per line."""

import dataclasses
import importlib
import inspect
import sys
from typing import Any


def parameters(name: str, function: Any) -> None:
    try:
        given = list(inspect.signature(function).parameters.values())
    except ValueError:  # Built-in callables may have no signature.
        return
    positional = [p for p in given if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    for count in range(sum(p.default is p.empty for p in positional), len(positional) + 1):
        print(f"{name}({', '.join(p.name for p in positional[:count])})")
    for p in given:
        if p not in positional:
            print(f"{name}: {p.kind.description} {p.name}")
    print(f"{name} requires the keywords", [p.name for p in given if p.kind is p.KEYWORD_ONLY and p.default is p.empty])


def describe(name: str, value: Any) -> None:
    print(name, "is a coroutine" if inspect.iscoroutinefunction(value) else "exists")
    if inspect.isfunction(value) or inspect.isclass(value):
        parameters(name, value)
    if not inspect.isclass(value):
        return
    for base in value.__mro__:
        print(name, "is a", base.__name__)
    for field in dataclasses.fields(value) if dataclasses.is_dataclass(value) else ():
        print(f"{name}.{field.name} exists")
    for member in dir(value):
        if not member.startswith("_"):
            describe(f"{name}.{member}", getattr(value, member))


sys.dont_write_bytecode = True
sys.path.insert(0, sys.argv[1])
package = importlib.import_module("kissvdb")
for exported in package.__all__:
    describe(exported, getattr(package, exported))
