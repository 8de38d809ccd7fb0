"""Tests of locks and queues beyond ../testdata/cases.json. See test_client.py."""

import asyncio
import os
import unittest
from concurrent.futures import ThreadPoolExecutor

from kissvdb import AsyncClient, Client, Conflict, Error, InvalidRequest

URL = os.environ["KISSVDB_URL"]
HOUR = 3600


class RecipeTest(unittest.TestCase):
    def setUp(self) -> None:
        self.threads = ThreadPoolExecutor(4)
        self.addCleanup(self.threads.shutdown)
        self.db = Client(URL)
        self.addCleanup(self.db.close)

    def wait_for_documents(self, name: str, count: int) -> None:
        """Wait until the lock `name` has `count` holders and waiters in total."""
        views = self.db.view(collection="locks", filter={"name": name})
        next(view for view in views if len(view.items) == count)

    def test_lock_excludes_threads(self) -> None:
        def increment(_: int) -> int:
            with self.db.lock("threads", HOUR) as lock:
                self.db.put("guarded", self.db.get("guarded").value + [lock.token])
                return lock.token

        self.db.put("guarded", [])
        tokens = sorted(set(self.threads.map(increment, range(8))))
        self.assertEqual((self.db.get("guarded").value, len(tokens)), (tokens, 8))

    def test_lost_lock(self) -> None:
        with self.assertRaises(Conflict) as lost, self.db.lock("lost", HOUR) as lock:
            with self.db.transaction() as tx:
                tx.check_lock(lock)
                tx.delete_documents("locks", {"name": "lost"})
            with self.assertRaises(Conflict), self.db.transaction() as tx:
                tx.check_lock(lock)
        self.assertEqual((lost.exception.code, lock.lost), ("lock_lost", True))
        self.assertRaises(RuntimeError, lock.__enter__)
        self.assertRaises(InvalidRequest, self.db.lock, "lost", 0)

    def test_waiter_queues_again(self) -> None:
        def acquire() -> int:
            with self.db.lock("again", HOUR) as lock:
                return lock.token

        with self.db.lock("again", HOUR):
            waiter = self.threads.submit(acquire)
            self.wait_for_documents("again", 2)
            locks = self.db.documents("locks")
            locks.delete(list(locks.find({"name": "again"}))[1].id)
            self.wait_for_documents("again", 2)
        self.assertGreater(waiter.result(), 0)

    def test_close_ends_waiters(self) -> None:
        other = Client(URL)
        with self.db.lock("close", HOUR):
            worker = self.threads.submit(other.queue("empty").claim, HOUR)
            waiter = self.threads.submit(other.lock("close", HOUR).__enter__)
            self.wait_for_documents("close", 2)
            other.close()
            self.assertRaises(Error, waiter.result)
            self.assertRaises(Error, worker.result)

    def test_workers_get_each_job_once(self) -> None:
        queue = self.db.queue("workers")

        def work() -> int:
            with queue.claim(HOUR) as job:
                return int(job.payload["$now"])

        workers = [self.threads.submit(work) for _ in range(4)]
        with self.db.transaction() as tx:
            for n in range(4):
                tx.push("workers", {"$now": n}, delay=n / 100)
        self.assertEqual(sorted(worker.result() for worker in workers), [0, 1, 2, 3])
        self.assertIsNone(queue.try_claim(HOUR, wait=0.001))
        self.assertEqual(self.db.documents("workers").count(), 0)

    def test_block_settles_job(self) -> None:
        queue = self.db.queue("blocks")
        queue.push(None)
        with self.assertRaises(ZeroDivisionError), queue.claim(HOUR):
            raise ZeroDivisionError
        with queue.claim(HOUR) as job, self.db.transaction() as tx:
            tx.ack(job)
        self.assertEqual((job.attempts, self.db.documents("blocks").count()), (2, 0))

    def test_cancellation_leaves_nothing(self) -> None:
        async def main() -> None:
            async with AsyncClient(URL) as db:
                queue = db.queue("cancel")
                await queue.push(None)
                for call in (db.lock("cancel", HOUR).__aenter__(), queue.claim(HOUR)):
                    task = asyncio.ensure_future(call)
                    await asyncio.sleep(0)  # Let the call start.
                    task.cancel()
                    with self.assertRaises(asyncio.CancelledError):
                        await task
                async with db.lock("cancel", HOUR), await queue.claim(HOUR) as job:
                    self.assertEqual(job.attempts, 1)

        asyncio.run(main())
