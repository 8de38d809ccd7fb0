"""Tests of callers that leave a group. TestCombinedCalls has the rest."""

import asyncio
import unittest
from unittest.mock import patch

from kissvdb.combiner import SEND_ALONE, Combiner
from kissvdb.transport import AsyncNet


@patch("kissvdb.combiner.STALL_TIME", 3600)
class CombinerTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.combiner, self.sent, self.respond = Combiner(2), asyncio.Queue(), asyncio.Event()
        self.assertEqual([self.combiner.enter(n) for n in range(3)], [True, True, False])

    async def send(self, elements):
        self.sent.put_nowait((elements, asyncio.current_task()))
        await self.respond.wait()
        return [element.upper() for element in elements]

    async def join(self, *elements):
        join = self.combiner.join
        calls = [asyncio.create_task(join(AsyncNet(), e, "ann", self.send)) for e in elements]
        await asyncio.sleep(0)  # lets them start
        return calls

    async def leave(self, call):
        call.cancel()
        await asyncio.wait([call])

    async def test_others_stay(self):
        early, late, stays = await self.join(b"early", b"late", b"stays")
        await self.leave(early)
        self.combiner.exit(0)
        elements, _ = await self.sent.get()
        await self.leave(late)
        self.respond.set()
        self.assertEqual((elements, await stays), ([b"late", b"stays"], b"STAYS"))

    async def test_credentials_do_not_mix(self):
        await self.join(b"of ann")
        self.assertIs(await self.combiner.join(AsyncNet(), b"of bob", "bob", self.send), SEND_ALONE)

    async def test_last_caller_ends_the_request(self):
        (call,) = await self.join(b"only")
        self.combiner.exit(0)
        _, request = await self.sent.get()
        await self.leave(call)
        await asyncio.wait([request])
        self.assertTrue(request.cancelled())
        self.assertTrue(self.combiner.enter(3))
