"""Arguments whose types JSON lacks, or that stand for text."""

import asyncio
import os
import sqlite3
import unittest
from contextlib import closing
from uuid import UUID

from kissvdb import AsyncClient, Client, InvalidRequest, Point, Put, dbapi
from kissvdb.models import encode_vector

try:
    import numpy
except ImportError:
    numpy = None

URL = os.environ["KISSVDB_URL"]


class ArgumentTest(unittest.TestCase):
    def setUp(self):
        self.db = Client(URL)
        self.addCleanup(self.db.close)


class NameTest(ArgumentTest):
    def test_integers_and_uuids_stand_for_their_text(self):
        docs, vectors = self.db.documents(2031), self.db.vectors(2031)
        vectors.create(dim=1)
        self.addCleanup(vectors.drop)
        for id in (7, 0, UUID(int=1)):
            with self.subTest(id):
                self.db.put_many([Put(id, 1)], atomic=True)
                self.assertEqual(self.db.add(id).key, str(id))
                docs.put(id, {"n": 1})
                with self.db.transaction() as tx:
                    tx.patch_document(2031, id, {"n": 2})
                    tx.delete(id)
                    tx.upsert_vectors(2031, [Point(id, [1])])
                self.assertEqual(docs.get(id), docs.get(str(id)))
                self.assertEqual(docs.get(id).doc, {"n": 2})
                vectors.update(id, meta={"n": 3})
                self.assertEqual(vectors.get(id).meta, {"n": 3})
                vectors.delete(id)
                vectors.add(id, [1])
                self.assertEqual(vectors.delete_many([id]), [None])

    def test_idempotency_keys_and_queues(self):
        once = self.db.using(key=0)
        self.assertEqual([once.add("added once").value for _ in range(2)], [1, 1])
        queue = self.db.using(key=UUID(int=2)).queue(2032)
        self.assertEqual((queue.name, queue.push(1)), ("2032", str(UUID(int=2))))

    def test_combined_calls(self):
        ids = [*range(20), *(UUID(int=i) for i in range(20))]

        async def write_and_read():
            async with AsyncClient(URL) as db:
                docs = db.documents("numbered")
                await asyncio.gather(*(docs.put(i, {}) for i in ids), *(db.put(i, 1) for i in ids))
                found = await asyncio.gather(*map(docs.get, ids))
                items = await asyncio.gather(*map(db.get, ids))
                return [doc.id for doc in found] + [item.key for item in items]

        self.assertEqual(asyncio.run(write_and_read()), [str(id) for id in ids] * 2)

    def test_other_types_are_refused(self):
        for id in (None, True, 7.0, b"7", ("7",)):
            with self.subTest(id), self.assertRaisesRegex(InvalidRequest, type(id).__name__):
                self.db.documents("d").get(id)


@unittest.skipUnless(numpy, "needs NumPy")
class NumPyTest(ArgumentTest):
    def test_parameters(self):
        cases = [
            (numpy.int64(2**53 + 1), 2**53 + 1, "integer"),
            (numpy.uint8(200), 200, "integer"),
            (numpy.bool_(True), 1, "integer"),
            (numpy.float32(2), 2.0, "real"),
            (numpy.longdouble(0.5), 0.5, "real"),
        ]
        sql = "SELECT ?1, typeof(?1)"
        for value, *want in cases:
            with self.subTest(type(value)):
                self.assertEqual(list(self.db.query(sql, [value])[0].values()), want)

    def test_driver_binds_as_sqlite3(self):
        """Programs look up the rows that they have stored with such parameters."""
        sql = "SELECT ?1, typeof(?1)"
        sqlite3.register_adapter(numpy.int16, int)
        self.addCleanup(sqlite3.adapters.pop, (numpy.int16, sqlite3.PrepareProtocol))
        kinds = (numpy.int16, numpy.int64, numpy.bool_, numpy.float32, numpy.float64)
        values = [kind(7) for kind in kinds] + [numpy.array([1, 2], "uint8")]
        with closing(dbapi.connect(URL)) as ours, closing(sqlite3.connect(":memory:")) as twin:
            for value in values:
                with self.subTest(type(value)):
                    want = twin.execute(sql, [value]).fetchone()
                    self.assertEqual(ours.execute(sql, [value]).fetchone(), want)

    def test_values_filters_and_ids(self):
        docs, seven = self.db.documents("numpy"), numpy.int64(7)
        docs.put(seven, {"n": seven, "all": numpy.array([0.5, 1], "float32")})
        self.assertEqual(docs.get("7").doc, {"n": 7, "all": [0.5, 1]})
        self.assertEqual(docs.count({"n": seven}), 1)

    def test_options(self):
        two, minute = numpy.int64(2), numpy.float32(60)
        with Client(URL, timeout=minute, page_size=two) as db:
            docs = db.using(timeout=minute, min_offset=two).session(two).documents("options")
            for id in range(3):
                docs.put(id, {}, ttl=minute)
            self.assertEqual(len(list(docs.find(limit=two))), 2)
            with db.lock("options", minute, timeout=minute) as lock:
                self.assertFalse(lock.wait_lost(numpy.float32(0.01)))

    def test_vector_is_rounded_in_any_error_state(self):
        with numpy.errstate(all="raise"):
            self.assertEqual(encode_vector(numpy.array([1e-60, 1])), encode_vector([0, 1]))

    def test_times_do_not_become_numbers(self):
        for value in (numpy.datetime64(1, "ns"), numpy.timedelta64(1, "ns")):
            with self.assertRaisesRegex(TypeError, type(value).__name__):
                self.db.query("SELECT ?", [value])
