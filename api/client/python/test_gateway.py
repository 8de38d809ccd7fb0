"""Tests of what reaches a node, through a gateway that records, refuses and loses requests."""

import asyncio
import json
import os
import threading
import unittest
import warnings
from base64 import urlsafe_b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from enum import Enum
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Callable, List, Set
from unittest.mock import patch
from urllib.parse import urlsplit

from kissvdb import AsyncClient, Client, InvalidRequest, Unavailable, UnknownOutcome, dbapi

URL = os.environ["KISSVDB_URL"]

# A verdict says whether the gateway passes, loses or holds a response, or answers like a node that
# forbids the request or ends a stream. Any other verdict is the HTTP status of its own refusal.
PASS, LOSE, HOLD, FORBID, EXPIRE = range(5)
CROWD = 40  # concurrent calls, most of which may join groups


def token(subject: str, expires: int) -> str:
    parts = [{"alg": "HS256"}, {"sub": subject, "exp": expires}, "signature"]
    return ".".join(urlsafe_b64encode(json.dumps(p).encode()).decode().rstrip("=") for p in parts)


class Exchange(BaseHTTPRequestHandler):
    server: "Gateway"

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        self.server.seen.append(self)
        verdict = self.server.judge(self)
        if verdict == FORBID:
            return self.answer(403, b'{"error":"forbidden","message":"no such statement"}')
        if verdict == EXPIRE:
            return self.answer(200, b"event: ping\ndata: alive\n\nevent: expired\ndata: {}\n\n")
        if verdict > HOLD:
            return self.send_error(verdict)
        with closing(HTTPConnection(urlsplit(URL).netloc)) as node:
            node.request(self.command, self.path, body, dict(self.headers))
            response = node.getresponse()
            if verdict == HOLD:
                self.rfile.read()  # This blocks until the client gives up.
            if verdict != PASS:
                return
            self.send_response(response.status)
            for name in ("Kiss-Node", "Kiss-Offset", "Kiss-Cluster"):
                self.send_header(name, response.headers.get(name, "0"))
            self.end_headers()
            for part in iter(response.read1, b""):
                self.wfile.write(part)

    do_GET = do_PUT = do_POST = do_DELETE = forward

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Kiss-Node", "n1")
        self.send_header("Kiss-Cluster", "cluster")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *message: Any) -> None:
        pass


class Gateway(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Exchange)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.seen: List[Exchange] = []
        self.judge: Callable[[Exchange], int] = lambda _: PASS
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def script(self, *verdicts: int, only: str = "") -> None:
        """Set the verdicts on the next requests to the path prefix `only`. Other requests pass."""
        rest = iter(verdicts)
        self.judge = lambda exchange: next(rest, PASS) if exchange.path.startswith(only) else PASS

    def handle_error(self, *request: Any) -> None:
        pass  # Clients close their streams.


class Name(str, Enum):
    USERS = "enum-users"
    ANN = "enum-ann"
    CLUSTER = "/v1/cluster"


class Revision(int, Enum):
    ABSENT = 0


class GatewayCase(unittest.TestCase):
    def setUp(self) -> None:
        self.gateway = Gateway()
        self.addCleanup(self.gateway.server_close)
        self.addCleanup(self.gateway.shutdown)

    def client(self, api_key: Any = "") -> Client:
        db = Client(self.gateway.url, api_key).using(node=self.gateway.url)
        self.addCleanup(db.close)
        return db

    def crowd(self, call: Callable[[AsyncClient, int], Any], api_key: Any = "") -> List[Any]:
        async def run() -> List[Any]:
            async with AsyncClient(self.gateway.url, api_key).using(node=self.gateway.url) as db:
                return await asyncio.gather(*(call(db, n) for n in range(CROWD)))

        return asyncio.run(run())

    def tokens(self) -> Set[str]:
        return {exchange.token for exchange in self.gateway.seen}


class GatewayTest(GatewayCase):
    def test_write_in_doubt_outlasts_an_error_of_the_token_function(self) -> None:
        tokens = [token("ann", 1)]
        self.gateway.script(LOSE)
        self.assertEqual(self.client(tokens.pop).put("token-error", 1).revision, 1)

    def expiring_token(self, successor: str = "ann") -> Callable[[], str]:
        """Lose the response to the first shared or begin request, and expire Ann's token."""
        expired, lost = token("ann", 1), threading.Event()
        keys: Set[str] = set()

        def judge(exchange: Exchange) -> int:
            key = exchange.headers["Idempotency-Key"]
            if exchange.path not in ("/v1/tx", "/v1/sql/begin"):
                lost.wait(30)  # The later calls form a group behind this call.
            elif not lost.is_set():
                keys.add(key)
                lost.set()
                return LOSE
            return 401 if key in keys and exchange.token == expired else PASS

        self.gateway.judge = judge
        return lambda: token(successor, 2) if lost.is_set() else expired

    def test_enums_stand_for_their_values(self) -> None:
        db = self.client(Name.ANN)
        users = db.documents(Name.USERS)
        users.put(Name.ANN, 1)
        found = self.crowd(lambda db, _: db.documents(Name.USERS).get(Name.ANN), Name.ANN)
        self.assertEqual({document.doc for document in found}, {1})
        users.touch(Name.ANN, 60)
        self.assertEqual(users.update(Name.ANN, lambda n: n + 1).doc, 2)
        db.using(key=Name.ANN).put(Name.ANN, 1, if_revision=Revision.ABSENT)
        self.assertEqual([item.key for item in db.list(Name.ANN)], ["enum-ann"])
        self.assertEqual(len(next(db.view(collection=Name.USERS)).items), 1)
        self.assertIn("members", db.call("GET", Name.CLUSTER))
        for exchange in self.gateway.seen:
            self.assertNotIn("Name.", exchange.path + str(exchange.headers))

    def test_concurrent_writes_renew_their_token(self) -> None:
        items = self.crowd(lambda db, n: db.put(f"renewed:{n}", n), self.expiring_token())
        self.assertEqual({item.revision for item in items}, {1})

    def test_group_renews_the_token_in_the_threads_of_its_callers(self) -> None:
        local, fresh = threading.local(), self.expiring_token()
        db = self.client(lambda: local.token())
        with ThreadPoolExecutor(CROWD, initializer=lambda: setattr(local, "token", fresh)) as pool:
            items = list(pool.map(lambda n: db.put(f"threads:{n}", n), range(CROWD)))
        self.assertEqual({item.revision for item in items}, {1})

    def test_group_is_not_repeated_by_another_bearer(self) -> None:
        with self.assertRaises(UnknownOutcome):
            self.crowd(lambda db, n: db.put(f"bearer:{n}", n), self.expiring_token("bob"))

    def test_begin_renews_the_token_of_its_thread(self) -> None:
        local = threading.local()
        local.token = self.expiring_token()
        with self.client(lambda: local.token()).sql_transaction():
            pass

    def test_unanswered_begin_releases_the_lock(self) -> None:
        db = self.client()
        self.gateway.script(HOLD)
        with self.assertRaises(Unavailable), db.using(timeout=0.2).sql_transaction(timeout=60):
            pass
        with db.using(timeout=20).sql_transaction():
            pass

    @patch("kissvdb.sql.LAST_BEGIN_WAIT", 20)
    def test_begin_releases_the_lock_that_it_gets_while_its_loop_ends(self) -> None:
        db, holder = self.client(), ExitStack()
        sent, released = threading.Event(), threading.Event()
        holder.callback(released.set)
        holder.enter_context(db.sql_transaction(timeout=60))
        release = threading.Timer(0.1, holder.close)

        # The last attempt, which alone has a limit, overtakes the interrupted attempts.
        def judge(exchange: Exchange) -> int:
            if "Kiss-Busy-Timeout" in exchange.headers:
                if release.ident is None:  # The client may retry, for example in an election.
                    release.start()
            elif exchange.path == "/v1/sql/begin":
                sent.set()
                released.wait(30)
            return PASS

        async def leave_waiting() -> "asyncio.Task[Any]":
            waiter = AsyncClient(self.gateway.url).using(node=self.gateway.url)
            task = asyncio.create_task(waiter.sql_transaction(timeout=60).__aenter__())
            await asyncio.to_thread(sent.wait, 30)
            return task

        self.gateway.judge = judge
        asyncio.run(leave_waiting())
        release.join()
        for _ in range(2):  # The first transaction might overtake the interrupted attempt too.
            with db.using(timeout=20).sql_transaction():
                pass

    def test_proxy_limits_the_size(self) -> None:
        self.gateway.judge = lambda exchange: 413 if exchange.path == "/v1/tx" else PASS
        self.crowd(lambda db, n: db.put(f"limited:{n}", n))
        self.gateway.script(413, LOSE, 413)
        self.assertRaises(InvalidRequest, self.client().put, "limited", 1)
        self.assertRaises(UnknownOutcome, self.client().put, "limited", 1)

    def test_derived_client_sends_only_its_own_key(self) -> None:
        db = self.client("admin").using(api_key="tenant").session().using(timeout=30)
        with ThreadPoolExecutor(CROWD) as pool:
            list(pool.map(lambda n: db.get(db.put(f"tenant:{n}", n).key), range(CROWD)))
        next(db.view(key_prefix="tenant:"))
        with db.lock("tenant", 60), db.sql_transaction(timeout=60) as tx:
            tx.query("SELECT 1")
        self.assertEqual(self.tokens(), {"tenant"})

    def test_connection_on_a_shared_client_sends_its_own_key(self) -> None:
        dbapi.connect(self.client("admin"), "tenant").execute("SELECT 1")
        self.assertEqual(self.tokens(), {"tenant"})

    def test_missing_token_does_not_select_the_clients_key(self) -> None:
        admin = self.client("admin")
        self.assertRaises(TypeError, admin.using, api_key=None)
        admin.using(api_key="").cluster()
        self.assertEqual(self.tokens(), {""})

    def test_token_as_idempotency_key_warns(self) -> None:
        with self.assertWarnsRegex(UserWarning, "api_key") as caught:
            self.client().using(key=token("ann", 1))
        self.assertEqual(caught.filename, __file__)
        with warnings.catch_warnings():
            warnings.filterwarnings("error", category=UserWarning)
            for key in ("order-1", "order.1.2", "año.1.2", "MQ.1.2"):
                self.client().using(key=key)
