"""Tests that calls keep their user and replace refused tokens. See also TestCallKeepsItsUser."""

import json
import sqlite3
import sys
import threading
import unittest
from base64 import urlsafe_b64encode
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from queue import SimpleQueue
from typing import Any, Callable, Iterator, List, Tuple
from unittest.mock import Mock

from kissvdb import AccessDenied, Client, Unavailable, UnknownOutcome, dbapi
from kissvdb.tokens import may_replace
from test_gateway import EXPIRE, FORBID, LOSE, PASS, Exchange, GatewayCase, token

ANN, BOB = token("ann", 9), token("bob", 9)
OLD = [token("ann", n) for n in range(3)]


def credential(text: str) -> str:
    """Turn a JSON object into a token with these claims, and return any other text unchanged."""
    payload = urlsafe_b64encode(text.encode()).decode().rstrip("=")
    return f"e30.{payload}.c2ln" if text.startswith("{") else text


class Cache:
    """Returns its first token until the client reports that token as refused."""

    def __init__(self, *tokens: str) -> None:
        self.tokens = list(tokens)
        self.refused: List[str] = []

    def __call__(self) -> str:
        return self.tokens[0]

    def drop(self, refused: str) -> None:
        self.refused.append(refused)
        self.tokens = [t for t in self.tokens if t != refused] or self.tokens


class SharedCasesTest(unittest.TestCase):
    def test_shared_cases(self) -> None:
        for case in json.loads((Path(__file__).parent / "../testdata/tokens.json").read_bytes()):
            tokens = credential(case["refused"]), credential(case["fresh"])
            continues = [
                name
                for name in ("read", "write", "call", "unknown_write", "unknown_call")
                if may_replace(*tokens, writing_call="call" in name, unknown="unknown" in name)
            ]
            self.assertEqual(continues, case["continues"], case["name"])


class TokenTest(GatewayCase):
    def cached(self, *tokens: str) -> Tuple[Client, Cache]:
        cache = Cache(*tokens)
        return self.client(cache).using(on_refused=cache.drop), cache

    def sent(self) -> List[str]:
        return [exchange.token for exchange in self.gateway.seen]

    def test_refused_token(self) -> None:
        self.gateway.judge = lambda exchange: 401 if exchange.token in OLD else PASS
        calls: List[Callable[[Client], object]] = [
            lambda db: db.put("refused", 1),
            lambda db: list(db.query_rows("SELECT 1")),
            lambda db: next(db.live("SELECT 1")),
            lambda db: next(db.view(key_prefix="refused")),
        ]
        for call in calls:
            db, cache = self.cached(*OLD[:2], ANN)
            call(db)
            self.assertEqual(cache.refused, OLD[:2])
            for refused, last in [(OLD, ANN), (OLD[:1], OLD[0]), (OLD[:1], BOB), (OLD[:1], "")]:
                db, cache = self.cached(*refused, last)
                self.assertRaises(AccessDenied, call, db)
                self.assertEqual(cache.refused, refused)

    def test_only_refusals_in_a_row_are_limited(self) -> None:
        self.gateway.script(401, 401, 429, 401)
        self.cached(*OLD, ANN)[0].put("refused", 1)
        self.assertEqual(self.sent(), [*OLD, OLD[2], ANN])

    def test_forbidden_refuses_only_the_token_of_a_call(self) -> None:
        self.gateway.judge = lambda _: FORBID
        other = credential('{"sub":"ann","org":2}')
        for method, sql, want in [
            (Client.query, "SELECT 'CALL a'", []),
            (Client.execute, "CALL a", [ANN]),
            (Client.query, "CALL a", [ANN, other]),
            (lambda db, sql: next(db.live(sql)), "CALL a", [ANN, other]),
        ]:
            db, cache = self.cached(ANN, other)
            self.assertRaises(AccessDenied, method, db, sql)
            self.assertEqual(cache.refused, want)

    def test_open_stream_accepts_another_user(self) -> None:
        self.gateway.script(EXPIRE, 401, 401, EXPIRE, 401)
        next(self.cached(*OLD, BOB)[0].live("SELECT 1"))
        self.assertEqual(self.sent(), [OLD[0], *OLD, OLD[2], BOB])

    def test_open_stream_ends_without_another_token(self) -> None:
        self.gateway.script(EXPIRE, 401)
        self.assertRaises(AccessDenied, next, self.cached(ANN)[0].live("SELECT 1"))

    def test_failing_functions_do_not_hide_an_unknown_outcome(self) -> None:
        self.gateway.script(LOSE, 401)
        db = self.client([ANN].pop).using(on_refused=int)
        with self.assertLogs("kissvdb"):
            self.assertRaises(UnknownOutcome, db.put, "refused", 1)

    def test_only_reads_wait_for_a_first_token(self) -> None:
        failures = [OSError("the login service is down")] * 2

        def fetch() -> str:
            if failures:
                raise failures.pop()
            return ANN

        self.assertRaises(Unavailable, self.client(fetch).put, "refused", 1)
        self.client(fetch).query("SELECT 1")

    def test_update_does_not_write_with_a_late_first_token(self) -> None:
        fetch = Mock(side_effect=[OSError("the login service is down"), BOB])
        self.assertRaises(Unavailable, self.client(fetch).update, "late", lambda _: "Ann's text")

    def test_list_waits_for_the_successor_of_its_token(self) -> None:
        def keys(successor: str) -> List[str]:
            self.gateway.script(401)
            fetch = Mock(side_effect=[OLD[0], OSError("the login service is down"), successor])
            return [item.key for item in self.client(fetch).list("listed")]

        self.client(ANN).put("listed", 1)
        self.assertEqual(keys(ANN), ["listed"])
        self.assertRaises(AccessDenied, keys, BOB)

    def test_list_does_not_finalize_a_copy_of_its_client(self) -> None:
        finalize = Mock()
        db = self.client(lambda: ANN)
        db.__class__ = type("Finalized", (Client,), {"__del__": finalize})
        list(db.list("listed"))
        finalize.assert_not_called()

    def test_on_refused_must_be_a_plain_function(self) -> None:
        async def drop(token: str) -> None:
            pass

        for wrong in (drop, "text"):
            self.assertRaisesRegex(TypeError, "on_refused", Client, "http://n1", on_refused=wrong)

    def test_lock_outlasts_errors_of_the_token_function(self) -> None:
        answers, renewed = [ANN, None, OLD[0]], threading.Event()

        def fetch() -> str:
            answer = answers.pop()
            if answer is None:
                raise RuntimeError("the login service is down")
            return answer

        def judge(exchange: Exchange) -> int:
            if exchange.token == ANN:
                renewed.set()
            return 401 if exchange.path.endswith("/touch") and exchange.token != ANN else PASS

        self.gateway.judge = judge
        with self.assertLogs("kissvdb"), self.client(fetch).lock("token errors", 6):
            self.assertTrue(renewed.wait(60))

    def test_calls_of_a_refused_group_keep_their_user(self) -> None:
        refused = threading.Event()

        def judge(exchange: Exchange) -> int:
            if exchange.path == "/v1/tx":
                refused.set()
                return 413
            refused.wait(30)  # The later calls form a group behind this call.
            return PASS

        self.gateway.judge = judge
        self.crowd(lambda db, n: db.put(f"group:{n}", n), lambda: BOB if refused.is_set() else ANN)
        self.assertEqual(self.tokens(), {ANN})

    def ann_then_bob(self) -> Client:
        """Return a client whose user changes after the first call of the token function."""
        tokens = iter([ANN])
        return self.client(lambda: next(tokens, BOB))

    def test_transactions_and_jobs_keep_their_user(self) -> None:
        with self.ann_then_bob().sql_transaction(timeout=60) as sql:
            sql.query("SELECT 1")
        db, cache = self.cached(ANN)
        with db.transaction() as tx:
            cache.tokens = [BOB]
            for n in range(3):
                tx.push("kept", n)
        with self.ann_then_bob().queue("kept").claim(60) as job:
            job.extend(60)
        self.assertEqual(self.tokens(), {ANN})

    def test_worker_changes_its_user_between_jobs(self) -> None:
        for n in range(2):
            self.client(ANN).queue("shifts").push(n)
        self.gateway.seen.clear()
        self.ann_then_bob().queue("shifts").work(60, lambda job: job.extend(60), wait=0)
        self.assertEqual(self.sent(), [ANN] * 3 + [BOB] * 4)

    def test_waiting_worker_outlasts_its_user(self) -> None:
        def judge(exchange: Exchange) -> int:
            if not exchange.path.startswith("/v1/stream"):
                return PASS
            self.client(BOB).queue("idle").push(1)
            return 401

        self.gateway.judge = judge
        self.assertRaises(SystemExit, self.ann_then_bob().queue("idle").work, 60, sys.exit)

    def test_users_wait_for_jobs_with_their_own_tokens(self) -> None:
        streams: SimpleQueue[str] = SimpleQueue()

        def judge(exchange: Exchange) -> int:
            if exchange.path.startswith("/v1/stream"):
                streams.put(exchange.token)
            return PASS

        self.gateway.judge = judge
        db, cache = self.cached(ANN)
        queue = db.queue("two-users")
        with ThreadPoolExecutor(2) as pool, db:
            for user in (ANN, BOB):
                cache.tokens = [user]
                pool.submit(queue.claim, 60)
                self.assertEqual(streams.get(timeout=30), user)

    def test_driver_keeps_its_user(self) -> None:
        dbapi.connect(self.ann_then_bob()).executescript("CREATE TABLE kept(n); SELECT 1")
        db, cache = self.cached(ANN)

        def rows() -> Iterator[Any]:
            cache.tokens = [BOB]
            yield from [(1,)] * 2000

        connection = dbapi.connect(db, autocommit=True)
        connection.executemany("INSERT INTO kept VALUES (?)", rows())
        self.assertEqual(self.tokens(), {ANN})
        connection.execute("DROP TABLE kept")
        self.assertEqual(self.sent()[-1], BOB)

    def test_repeated_commit_keeps_its_permissions(self) -> None:
        cache = Cache(OLD[0], credential('{"sub":"ann","write":["*"]}'))
        connection = dbapi.connect(self.client(), cache, on_refused=cache.drop)
        connection.execute("BEGIN IMMEDIATE")
        self.gateway.script(LOSE, 401, 401, 401, only="/v1/sql/commit")
        for _ in range(2):
            self.assertRaisesRegex(sqlite3.Error, "may have taken effect", connection.commit)
        cache.tokens = [ANN]
        connection.commit()
        self.assertEqual(self.tokens(), {OLD[0], ANN})
