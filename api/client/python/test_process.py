"""Tests of tasks that are cancelled, and of processes that fork or exit."""

import asyncio
import os
import subprocess
import sys
import unittest

from kissvdb import AsyncClient, Client

URL = os.environ["KISSVDB_URL"]

# A thread holds all locks of the client during the fork, as any call may do for a moment.
FORK = """
import os, signal, sys, threading
from kissvdb import Client, jobs

db = Client(sys.argv[1])
core, options, held = db._core, db._options, threading.Event()

def hold() -> None:
    for shared in options.reads, options.writes, options.session, core.nodes, jobs.new_job_id:
        shared._lock.acquire()
    held.set()
    threading.Event().wait()

threading.Thread(target=hold, daemon=True).start()
held.wait()
if os.fork() == 0:
    signal.alarm(20)
    db.get(db.put("forked", 1).key)
    db.queue("forked").push(1)
    db.close()
    os._exit(0)
sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
"""

# The parent's event loop has an idle connection, and shares its selector with the child.
FORK_BESIDE_LOOP = """
import asyncio, gc, os, sys
from kissvdb import AsyncClient

db = AsyncClient(os.environ["KISSVDB_URL"], timeout=20)
db = db.using(node=os.environ["KISSVDB_URL"])
loop = asyncio.new_event_loop()
loop.run_until_complete(db.query("SELECT 1"))
while asyncio.all_tasks(loop):
    loop.run_until_complete(asyncio.wait(asyncio.all_tasks(loop)))
if os.fork() == 0:
    asyncio.run(db.query("SELECT 2"))
    gc.collect()
    os._exit(0)
status = os.wait()[1]
loop.run_until_complete(db.query("SELECT 3"))
sys.exit(os.waitstatus_to_exitcode(status))
"""

WRITER = """
import atexit, gc, sys
from kissvdb import dbapi

class Writer:
    def __init__(self) -> None:
        self.connection = dbapi.connect(sys.argv[1], transaction_timeout=60)

    def write(self) -> None:
        self.connection.execute("INSERT INTO farewells VALUES (1)")
        self.connection.commit()

class Finalized(Writer):
    __del__ = Writer.write
"""

ENDINGS = [
    "w = Finalized()",
    "w = Finalized(); w.connection.execute('SELECT 1')",
    "w = Finalized(); w.cycle = w; del w; gc.collect()",
    "atexit.register(Writer().write)",
    "atexit.register(lambda: w.write()); w = Writer()",
]


class ProcessTest(unittest.TestCase):
    def run_program(self, program: str) -> None:
        command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", program, URL]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=30)
        self.assertEqual((ended.returncode, ended.stderr), (0, ""))

    def test_cancellation_at_any_point_ends_a_call(self) -> None:
        async def cancel_after(db: AsyncClient, turns: int) -> None:
            task = asyncio.create_task(db.cluster())
            for _ in range(turns):
                await asyncio.sleep(0)
            pending = task.cancel()
            await asyncio.wait([task])
            self.assertEqual(task.cancelled(), pending, f"after {turns} turns of the loop")

        async def run() -> None:
            async with AsyncClient(URL) as db:
                for turns in range(100):
                    await cancel_after(db, turns)

        asyncio.run(run())

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_child_does_not_wait_for_the_threads_of_its_parent(self) -> None:
        self.run_program(FORK)

    @unittest.skipUnless(hasattr(os, "fork"), "this system cannot fork")
    def test_child_leaves_the_connections_of_its_parents_loop_alone(self) -> None:
        self.run_program(FORK_BESIDE_LOOP)

    def test_finalizers_and_exit_handlers_commit(self) -> None:
        with Client(URL) as db:
            db.execute("CREATE TABLE farewells (n)")
            for ending in ENDINGS:
                with self.subTest(ending):
                    self.run_program(WRITER + ending)
                    db.execute("DELETE FROM farewells", expect_rows=1)
            db.execute("DROP TABLE farewells")
