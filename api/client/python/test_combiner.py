"""Tests of canceling calls that share a request. See also TestCombinedCalls."""

import asyncio
import unittest
from unittest.mock import Mock, patch

from kissvdb.combiner import SEND_ALONE, Combiner
from kissvdb.credential import User
from kissvdb.transport import AsyncNet

ANN, BOB = User("ann", None), User("bob", None)


@patch("kissvdb.combiner.STALL_TIME", 3600)
class CombinerTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.combiner, self.sent, self.respond = Combiner(2), asyncio.Queue(), asyncio.Event()
        self.assertEqual([self.combiner.enter(n) for n in range(3)], [True, True, False])

    async def send(self, group):
        elements = self.combiner.offer(AsyncNet(), group)
        self.sent.put_nowait((list(elements.values()), asyncio.current_task()))
        await self.respond.wait()
        return {call: element.upper() for call, element in elements.items()}

    async def join(self, *elements):
        joins = [self.combiner.join(AsyncNet(), e, ANN, self.send, Mock()) for e in elements]
        calls = [asyncio.create_task(join) for join in joins]
        await asyncio.sleep(0)  # Let the calls start.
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
        result = await self.combiner.join(AsyncNet(), b"of bob", BOB, self.send, Mock())
        self.assertIs(result, SEND_ALONE)

    async def test_last_caller_ends_the_request(self):
        (call,) = await self.join(b"only")
        self.combiner.exit(0)
        _, request = await self.sent.get()
        await self.leave(call)
        await asyncio.wait([request])
        self.assertTrue(request.cancelled())
        self.assertTrue(self.combiner.enter(3))
