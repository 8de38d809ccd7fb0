"""Tests of writes that are canceled after their shared request has been sent."""

import asyncio
import unittest
from typing import Any, List, Optional, Tuple
from unittest.mock import AsyncMock, Mock, patch

from kissvdb import AsyncClient, Put, Unavailable, UnknownOutcome
from kissvdb.http import Connection, Response, UnexpectedEOF


def response(status: int, body: bytes, node: str = "n1") -> Response:
    result = Response(Mock(), status, {"kiss-node": node})
    result.read = AsyncMock(return_value=body)
    return result


def succeeded(calls: int) -> Response:
    item = b'{"key":"k","revision":1,"expires_at_ms":null,"deleted":true}'
    return response(200, b'%s,"results":[%s]}' % (item[:-1], b",".join([item] * calls)))


def refused(status: int, code: bytes) -> Response:
    return response(status, b'{"error":"%s","message":""}' % code)


class StrayTest(unittest.IsolatedAsyncioTestCase):
    """A shared request puts the keys "stale" and "stays". The test decides how attempts end."""

    async def asyncSetUp(self) -> None:
        self.attempts: asyncio.Queue[bytes] = asyncio.Queue()
        self.endings: asyncio.Queue[Any] = asyncio.Queue()
        self.others: List[bytes] = []
        with patch("kissvdb.options.MAX_WRITES", 1):
            self.db = AsyncClient("http://node", wait_for_nodes=True).using(node="http://node")
        self.db._core._connect = self.connect
        self.ahead = asyncio.create_task(self.db.put("ahead", 1))
        self.stale = asyncio.create_task(self.db.put("stale", 1))
        self.stays = asyncio.create_task(self.db.put("stays", 1))
        self.first = await self.attempts.get()

    async def connect(self, _: object, fresh: bool, watchdog: object) -> Tuple[Connection, bool]:
        return Mock(round_trip=self.round_trip, received=False), not fresh

    async def round_trip(self, request: bytes, watchdog: object) -> Response:
        if b"ahead" in request:
            await asyncio.Future()
        if b"stays" not in request:
            self.others.append(request)
            return succeeded(1)
        self.attempts.put_nowait(request)
        ending = await self.endings.get()
        if isinstance(ending, Exception):
            raise ending
        return ending

    async def next_attempt(self, ending: Optional[object] = None) -> bytes:
        self.endings.put_nowait(ending or refused(429, b"rate_limited"))
        return await self.attempts.get()

    async def leave(self) -> None:
        self.stale.cancel()
        await asyncio.wait([self.stale])

    async def test_refused_group_drops_the_write(self) -> None:
        await self.leave()
        second = await self.next_attempt()
        self.assertNotIn(b"stale", second)
        (key,) = [line for line in self.first.splitlines() if line.startswith(b"Idempotency-Key")]
        self.assertNotIn(key, second)
        await self.db.put("stale", 2)
        self.endings.put_nowait(succeeded(1))
        await self.stays

    async def check_later_writes_wait(self, doubt: object) -> None:
        await self.next_attempt(doubt)
        await self.leave()
        later = asyncio.gather(
            self.db.put("stale", 2),
            self.db.session().delete("stale"),
            self.db.touch("stale", 1),
            self.db.put_many([Put("stale", 2)]),
        )
        self.assertEqual(await self.next_attempt(), self.first)
        with self.assertRaises(Unavailable):
            await self.db.using(timeout=0.001).put("stale", 3)
        await self.db.put("other", 1)
        self.assertEqual(len(self.others), 1)
        self.endings.put_nowait(succeeded(2))
        await asyncio.gather(later, self.stays)

    async def test_refusal_after_a_silent_repetition_is_inconclusive(self) -> None:
        await self.next_attempt(UnexpectedEOF())
        self.endings.put_nowait(refused(401, b"unauthorized"))
        await self.check_outcome_is_unknown()

    async def test_internal_error_of_a_proxy_is_inconclusive(self) -> None:
        self.endings.put_nowait(response(500, b"", node=""))
        await self.check_outcome_is_unknown()

    async def check_outcome_is_unknown(self) -> None:
        for put in (self.stale, self.stays):
            with self.assertRaises(UnknownOutcome):
                await put

    async def test_timeout(self) -> None:
        await self.check_later_writes_wait(refused(504, b"timeout"))

    async def test_lost_response(self) -> None:
        await self.check_later_writes_wait(ConnectionError())

    async def test_lost_response_on_a_reused_connection(self) -> None:
        await self.check_later_writes_wait(UnexpectedEOF())

    async def test_error_of_a_proxy(self) -> None:
        await self.check_later_writes_wait(response(503, b"", node=""))
