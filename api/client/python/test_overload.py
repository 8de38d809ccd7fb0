"""Tests of the retry budget, with imitated nodes and a simulated clock."""

import asyncio
import json
import selectors
import unittest
from types import SimpleNamespace
from unittest.mock import patch

from kissvdb import Error
from kissvdb.call import Call
from kissvdb.core import Core
from kissvdb.options import Options, Session
from kissvdb.request import write_request
from kissvdb.sql import Statements
from kissvdb.transport import AsyncNet

CROWD = 500  # the number of concurrent calls


class Clock(selectors.DefaultSelector):
    """A selector that advances a simulated time instead of waiting."""

    now = 1.0

    def select(self, timeout=None):
        self.now += timeout
        return []


class OverloadTest(unittest.TestCase):
    def setUp(self):
        clock = Clock()
        patcher = patch("time.monotonic", lambda: clock.now)
        patcher.start()
        self.addCleanup(patcher.stop)
        self.loop = asyncio.SelectorEventLoop(clock)
        self.addCleanup(self.loop.close)
        self.attempts, self.probes, self.work, self.probe_takes = 0, 0, 0.02, 0.001
        self.core = Core(AsyncNet(), ["http://n1", "http://n2", "http://n3"], "", None)
        self.core.open, self.core.release = self.answer, lambda connection: None
        self.options = Options(Session(), 60, "")

    async def answer(self, e, request, headers, watchdog):
        status, body = 200, {"cluster": "c", "leader": "n1", "members": []}
        headers = {"kiss-node": e.host, "kiss-cluster": "c"}
        if request.path.startswith(("/v1/sql/", "/v1/state/")):
            self.attempts += 1
            for _ in range(int(self.work / watchdog.interval)):
                await asyncio.sleep(watchdog.interval)
                await watchdog.on_idle(0)
            await asyncio.sleep(self.work % watchdog.interval)
            if self.refuses(e.host, self.loop.time() - 1):
                status, body = 503, {"error": "overloaded", "message": ""}
                headers["retry-after"] = "1"
        elif request.path == "/readyz":
            self.probes += 1
            await asyncio.sleep(self.probe_takes)

        async def read():
            return json.dumps(body).encode()

        return SimpleNamespace(
            status=status, headers=headers, read=read, resent=False, connection=None
        )

    def query(self):
        return Statements(self.core, self.options).query({})

    def failures(self, patience, refuses, call=None):
        """Make a crowd of calls within a second, and return how many have failed."""
        self.refuses = refuses

        async def fails(i):
            await asyncio.sleep(i / CROWD)
            try:
                await asyncio.wait_for((call or self.query)(), patience)
            except (TimeoutError, Error):
                return True
            return False

        async def crowd():
            failed = sum(await asyncio.gather(*map(fails, range(CROWD))))
            await asyncio.sleep(120)  # No call may be retried after its caller has left.
            return failed

        return self.loop.run_until_complete(crowd())

    def assert_few_attempts(self, patience, call=None):
        self.failures(patience, lambda *_: True, call)
        self.assertLessEqual(self.attempts, 1.1 * CROWD, "the retries multiply the load")
        self.assertEqual(self.core.nodes.unverified(), [], "an overloaded node counts as down")

    def test_canceled_queries_are_hardly_retried(self):
        self.assert_few_attempts(3)

    def test_queries_with_a_short_timeout_are_hardly_retried(self):
        self.options = Options(Session(), 3, "")
        self.assert_few_attempts(60)

    def test_refused_begins_are_not_repeated_to_roll_them_back(self):
        sql = Statements(self.core, self.options)
        self.assert_few_attempts(3, lambda: sql.begin("immediate", None))

    def test_calls_outlast_a_short_overload(self):
        self.assertEqual(self.failures(3, lambda _, elapsed: elapsed < 1), 0)

    def test_patient_calls_outlast_a_long_overload(self):
        self.assertEqual(self.failures(60, lambda _, elapsed: elapsed < 50), 0)

    def test_reads_leave_an_overloaded_node_at_once(self):
        self.assertEqual(self.failures(1, lambda node, _: node == "n1"), 0)

    def test_patient_reads_find_the_only_idle_node(self):
        self.assertEqual(self.failures(60, lambda node, _: node != "n3"), 0)

    def test_renewals_do_not_wait_for_the_budget(self):
        touch = write_request("POST", "/v1/state/lease/touch", b"{}")
        self.failures(0.5, lambda *_: True, lambda: Call(self.core, self.options, touch).read())
        self.assertEqual(self.attempts, 2 * CROWD, "each renewal must be retried at once")

    def test_calls_that_wait_for_a_slow_node_share_its_probes(self):
        self.work, self.probe_takes = 10, 0.3
        self.assert_few_attempts(3)
        self.assertLessEqual(self.probes, CROWD / 10, "the probes multiply the load")
