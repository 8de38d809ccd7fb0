"""Tests of the parser of server-sent events."""

import json
import random
import unittest
from pathlib import Path
from typing import AsyncIterator, List

from kissvdb.sse import Frame, frames
from kissvdb.transport import iterate

CASES = json.loads((Path(__file__).parent / "../testdata/sse.json").read_bytes())


def read(stream: bytes, size: int) -> List[Frame]:
    """Return the frames of a stream that arrives in parts of the given size."""

    async def parts() -> AsyncIterator[bytes]:
        for start in range(0, len(stream), size):
            yield stream[start : start + size]

    return list(iterate(frames(parts())))


class SSETest(unittest.TestCase):
    def test_shared_cases(self) -> None:
        for case in CASES:
            stream = case["stream"].encode()
            want = [(e["event"], e["id"], e["data"].encode()) for e in case["events"]]
            for size in range(1, len(stream) + 1):
                self.assertEqual(read(stream, size), want, case["name"])

    def test_parts_do_not_matter(self) -> None:
        words = [b"\r", b"\n", b"\r\n", b"event:a\r", b"data:1", b"data", b"\xef\xbb\xbf", b"\xff"]
        for seed in range(500):
            stream = b"".join(random.Random(seed).choices(words, k=40))
            self.assertEqual(read(stream, 1 + seed % 7), read(stream, len(stream)), stream)
