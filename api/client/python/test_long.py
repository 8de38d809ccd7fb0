"""Tests of long SQL statements."""

import sqlite3
import time
import unittest
from contextlib import closing
from unittest.mock import patch

from kissvdb import Client, UnknownOutcome, dbapi
from test_gateway import LOSE, PASS, URL, Exchange, Gateway

ENDLESS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"


class LongTest(unittest.TestCase):
    def setUp(self) -> None:
        self.gateway = Gateway()
        self.addCleanup(self.gateway.server_close)
        self.addCleanup(self.gateway.shutdown)
        self.db = Client(self.gateway.url).using(node=self.gateway.url)
        self.addCleanup(self.db.close)

    def test_transaction(self) -> None:
        for timeout, begin in ((60, None), (600, "600000")):
            self.gateway.seen.clear()
            with self.db.using(statement_timeout=timeout).sql_transaction() as tx:
                tx.execute("SAVEPOINT a")
                tx.query("SELECT 1")
            sent = [e.headers["Kiss-Statement-Timeout"] for e in self.gateway.seen]
            self.assertEqual(sent, [begin] + 3 * [f"{timeout}000"])

    def test_lost_after_ten_minutes(self) -> None:
        monotonic, skipped = time.monotonic, 0

        def lose_twice(_: Exchange) -> int:
            nonlocal skipped
            skipped += 600
            return LOSE if skipped <= 1200 else PASS

        self.gateway.judge = lose_twice
        with patch("time.monotonic", lambda: monotonic() + skipped):
            self.db.using(statement_timeout=3600).execute("CREATE TABLE created_once (a)")
        self.db.execute("DROP TABLE created_once")

    def test_driver(self) -> None:
        with closing(dbapi.connect(URL, statement_timeout=20)) as connection:
            with self.assertRaisesRegex(sqlite3.OperationalError, "not finished within"):
                connection.execute(ENDLESS)
        with self.assertRaises(ValueError):
            dbapi.connect(self.db, statement_timeout=-1)

    def test_abort_is_not_repeated(self) -> None:
        self.gateway.script(LOSE)
        with self.assertRaises(UnknownOutcome):
            self.db.abort_sql()
        self.assertFalse(self.db.abort_sql())
