"""Tests of the choice of nodes, with imitated nodes and a simulated clock."""

import json
import unittest
from collections import Counter
from unittest.mock import Mock, patch

from kissvdb.core import Core, DeadlineExceeded, Watchdog
from kissvdb.live import MAX_LAG, live
from kissvdb.nodes import Destination
from kissvdb.options import Options, Session
from kissvdb.sql import Statements
from kissvdb.transport import BlockingNet, run

NEARBY, DISTANT = 0.001, 0.35


class LatencyTest(unittest.TestCase):
    """The client is configured with n1 and n2, which are near. The leader n3 is distant."""

    def setUp(self):
        self.now, self.work, self.overloaded = 1.0, {}, ()
        self.latency = {"n1": NEARBY, "n2": 3 * NEARBY, "n3": DISTANT}
        clock = patch("kissvdb.core.time", Mock(monotonic=lambda: self.now))
        clock.start()
        self.addCleanup(clock.stop)
        self.connect("http://n1", "http://n2")

    def connect(self, *urls):
        net = BlockingNet()
        net.spawn, net.sleep = run, self.advance
        self.core = Core(net, list(urls), "", None)
        self.core.open, self.core.release = self.answer, lambda connection: None
        self.sql = Statements(self.core, Options(Session(), 60, ""))
        self.assertNotIn("n3", self.count(20))

    async def advance(self, seconds):
        self.now += seconds

    async def answer(self, e, request, headers, watchdog):
        self.now += self.latency[e.host]
        status, body = 200, {"transaction": "0f"}
        if request.path == "/readyz":
            self.now += DISTANT
            if self.now > watchdog.deadline:
                raise DeadlineExceeded
        elif request.path == "/v1/cluster":
            members = [{"id": n, "url": f"http://{n}", "reachable": True} for n in self.latency]
            body = {"cluster": "c", "leader": "n3", "members": members}
        elif request.path != "/v1/health":
            self.calls[e.host] += 1
            self.now += self.work.get(e.host, 0)
            if e.host in self.overloaded:
                status, body = 503, {"error": "overloaded", "message": ""}

        async def read():
            return json.dumps(body).encode()

        async def parts():
            yield b'event: result\ndata: {"offset":1,"results":[{"rows":[],"columns":[]}]}\n\n' * 2

        headers = {"kiss-node": e.host, "kiss-cluster": "c"}
        return Mock(status=status, headers=headers, read=read, parts=parts, resent=False)

    def count(self, times, call=None):
        """Repeat a call, by default a read, and return the number of requests by node."""
        self.calls = Counter()
        for _ in range(times):
            run(call() if call else self.sql.query({}))
            self.now += 0.25
        return self.calls

    def assert_spread(self, *nodes):
        calls = self.count(100)
        self.assertEqual(set(calls), set(nodes))
        self.assertGreater(min(calls.values()), 45)

    def test_slow_calls_leave_a_node_near(self):
        self.work = {"n1": 1}
        self.assert_spread("n1", "n2")

    def test_reads_stay_on_the_only_endpoint_while_it_is_near(self):
        self.connect("http://n1")
        self.assertEqual(self.count(100), {"n1": 100})
        self.test_reads_follow_latency()

    def test_slow_live_loop_stays_on_its_node(self):
        async def iterate():
            self.now += 2 * MAX_LAG
            await results.__anext__()

        self.connect("http://n1")
        with patch("kissvdb.live.time", Mock(monotonic=lambda: self.now)):
            results = live(self.core, Options(Session(), 60, ""), "SELECT 1", ())
            self.assertEqual(self.count(12, iterate), {"n1": 12})

    def test_reads_follow_latency(self):
        self.latency.update(n1=DISTANT, n3=NEARBY)
        self.count(100)
        self.assert_spread("n2", "n3")

    def test_reads_fail_over_to_a_distant_node(self):
        self.overloaded = ("n1", "n2")
        self.assertEqual(self.count(5)["n3"], 5)

    def test_writes_stay_on_a_distant_leader(self):
        self.assertEqual(self.count(2, lambda: self.sql.execute({})), {"n3": 2})
        leader, _ = self.core.nodes.pick(Destination.LEADER)
        watchdog = Watchdog(self.core, leader, self.now + 60)
        self.assertFalse(run(self.core.should_fail_over(leader, watchdog)))

    def test_transaction_stays_on_one_near_node(self):
        async def transact():
            tx = await self.sql.begin("immediate", None)
            await tx.query({})
            await tx.commit()

        self.assertEqual(self.count(2, transact), {"n1": 6})
