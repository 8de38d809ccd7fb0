"""Puts or gets through a Python library; see the type script in ../libraries.go.

One caller uses the blocking client, and several use asyncio.
"""

import asyncio
import base64
import random
import sys
import time
from typing import Any, Callable, Iterator

import kissvdb
import redis
import redis.asyncio

Call = Callable[[str], Any]  # takes a key


class Run:
    """Counts the calls that end after the warm-up."""

    def __init__(self, keys: int, warm_up: float, duration: float) -> None:
        self.count = keys
        self.start = time.monotonic() + warm_up
        self.end = self.start + duration
        self.done = 0

    def keys(self) -> Iterator[str]:
        """Yield the key of each call of one caller."""
        while time.monotonic() < self.end:
            yield f"peers-{random.randrange(self.count):08}"
            self.done += self.start < time.monotonic() < self.end


def value() -> str:
    return base64.urlsafe_b64encode(random.randbytes(192)).decode()


def calls(product: str, address: str, blocking: bool) -> dict[str, Call]:
    """Return the put and the get of a new client."""
    client: Any
    if product != "redis":
        client = (kissvdb.Client if blocking else kissvdb.AsyncClient)(f"http://{address}")
        return {"put": lambda key: client.put(key, value()), "get": client.get}
    library: Any = redis if blocking else redis.asyncio
    client = library.from_url(f"redis://{address}")

    def put(key: str) -> Any:
        return client.pipeline(transaction=False).set(key, value()).wait(1, 0).execute()

    return {"put": put, "get": client.get}


async def concurrently(run: Run, call: Call, callers: int) -> None:
    async def caller() -> None:
        for key in run.keys():
            if await call(key) is None:
                raise KeyError(key)

    await asyncio.gather(*(caller() for _ in range(callers)))


def main() -> None:
    product, address, operation, callers, keys, warm_up, duration = sys.argv[1:]
    call = calls(product, address, blocking=callers == "1")[operation]
    run = Run(int(keys), float(warm_up), float(duration))
    if callers == "1":
        for key in run.keys():
            if call(key) is None:
                raise KeyError(key)
    else:
        asyncio.run(concurrently(run, call, int(callers)))
    print(round(run.done / float(duration)))


if __name__ == "__main__":
    main()
