"""Tests of the encoding of URLs, and of the parsing of responses."""

import random
import socket
import unittest
from typing import Any, Dict, Tuple
from urllib.parse import parse_qsl, quote

from kissvdb.http import MAX_HEAD, Connection
from kissvdb.request import Request, escape
from kissvdb.transport import BlockingTransport, run

RESPONSE = (
    b"HTTP/1.1 100 Continue\r\n\r\n"
    b"HTTP/1.1 404 Not Found\r\nKiss-Node:  n1 \r\nDate: 10:00\r\nContent-Length: 4\r\n\r\n\r\n\r\n"
)


class Parts(BlockingTransport):
    """A connection on which a response arrives in parts of one size."""

    def __init__(self, response: bytes, size: int) -> None:
        self._parts = (response[at : at + size] for at in range(0, len(response), size))

    async def send(self, data: memoryview, timeout: float) -> int:
        return len(data)

    async def receive(self, timeout: float) -> bytes:
        return next(self._parts, b"")


class Patient:
    def timeout(self) -> float:
        return 60

    def on_progress(self, sent: bool) -> None:
        pass

    async def on_idle(self, seconds: float) -> None:
        raise TimeoutError


def exchange(transport: Any) -> Tuple[int, Dict[str, str], bytes]:
    response = run(Connection(transport, ("", 0, False)).round_trip(b"GET", Patient()))
    return response.status, response.headers, run(response.read())


class ResponseTest(unittest.TestCase):
    def test_parts_of_every_size(self) -> None:
        headers = {"kiss-node": "n1", "date": "10:00", "content-length": "4"}
        bare_line_feeds = RESPONSE[:-4].replace(b"\r", b"") + RESPONSE[-4:]
        for response in (RESPONSE, bare_line_feeds):
            for size in range(1, len(response) + 1):
                self.assertEqual(exchange(Parts(response, size)), (404, headers, b"\r\n\r\n"))

    def test_head_that_is_cut_off(self) -> None:
        for end in range(len(RESPONSE)):
            with self.assertRaisesRegex(ConnectionError, "closed"):
                exchange(Parts(RESPONSE[:end], 7))

    def test_endless_head(self) -> None:
        with self.assertRaisesRegex(ConnectionError, "too long"):
            exchange(Parts(b"HTTP/1.1 200 OK\r\n" + b"a: b\r\n" * MAX_HEAD, 1 << 16))

    def test_other_protocol_is_recognized_at_once(self) -> None:
        near, far = socket.socketpair()
        with near, far, self.assertRaisesRegex(ConnectionError, "not HTTP"):
            far.sendall(b"SSH-2.0")
            exchange(BlockingTransport(near))


class EscapeTest(unittest.TestCase):
    def test_like_the_standard_library(self) -> None:
        generator = random.Random(1)
        characters = [*map(chr, range(128)), "é", "٣", "😀"]
        for _ in range(5000):
            text = "".join(generator.choices(characters, k=generator.randrange(1, 4)))
            self.assertEqual(escape(text), quote(text, safe=""))
            query = Request("GET", "/", query={text: text}).target().partition("?")[2]
            self.assertEqual(parse_qsl(query), [(text, text)])
