"""Tests of kissvdb.dbapi, most of which compare it with the module sqlite3."""

import os
import random
import re
import sqlite3
import threading
import unittest
from datetime import date, datetime
from typing import Any, Callable, Dict, Tuple
from unittest import mock

from kissvdb import Client, dbapi
from kissvdb.sql import TransactionStatements
from kissvdb.nodes import Destination

URL = os.environ["KISSVDB_URL"]

SCHEMA = """
    CREATE TABLE parent (id INTEGER PRIMARY KEY, v UNIQUE CHECK (v IS NOT 'bad'));
    CREATE TABLE child (parent INTEGER NOT NULL REFERENCES parent ON DELETE CASCADE);
    CREATE TABLE dates (day DATE, at TIMESTAMP);
"""
DROP = "DROP TABLE child; DROP TABLE IF EXISTS parent; DROP TABLE dates"
INSERT, ALL = "INSERT INTO parent (v) VALUES (?)", "SELECT * FROM parent"


def observe(connection, step):
    """Run a step, and return all that a program can tell afterwards.

    A step is a statement, a statement with its parameters, or a function of a cursor.
    """
    cursor = connection.cursor()
    try:
        if callable(step):
            step(cursor)
        else:
            cursor.execute(*([step] if isinstance(step, str) else step))
        rows = repr(cursor.fetchall())  # repr distinguishes 1.0 from 1.
    except sqlite3.ProgrammingError:
        return "misuse", connection.in_transaction  # the message depends on Python's version
    except Exception as error:
        return type(error), str(error), connection.in_transaction
    return rows, cursor.description, cursor.rowcount, cursor.lastrowid, connection.in_transaction


# In these templates, {a|b} is replaced by either a or b, and each ? gets a value.
TEMPLATES = [
    "INSERT {|OR IGNORE|OR REPLACE} INTO parent {(v) VALUES (?)|VALUES (?, ?)}",
    "INSERT INTO parent (v) VALUES (?) ON CONFLICT (v) DO {NOTHING|UPDATE SET v = v}",
    "INSERT INTO child VALUES (?)",
    "UPDATE {|OR IGNORE} parent SET v = ? WHERE id = ?",
    "DELETE FROM {parent WHERE v|child WHERE parent} = ?",
    "SELECT rowid, * FROM {parent|child} ORDER BY 1",
    "SELECT count(*), total(v), ? FROM parent JOIN child ON parent = id",
    "{BEGIN|BEGIN IMMEDIATE|COMMIT|ROLLBACK}",
    "{SAVEPOINT|RELEASE|ROLLBACK TO} {s|t}",
    "{SELEC 1|SELECT * FROM missing|SELECT abs(1 << 63)}",
]


def random_step(source):
    template = source.choice(TEMPLATES)
    sql = re.sub(r"{(.*?)}", lambda match: source.choice(match[1].split("|")), template)
    values = [*range(1, 9), *range(1, 9), None, 2.5, "ñ", "bad", b"\x01"]
    return sql, source.choices(values, k=sql.count("?"))


def commit(cursor):
    cursor.connection.commit()


def rollback(cursor):
    cursor.connection.rollback()


def many(sql, parameters):
    return lambda cursor: cursor.executemany(sql, parameters)


def script(text):
    return lambda cursor: cursor.executescript(text)


class DBAPITest(unittest.TestCase):
    def setUp(self):
        self.db = self.connect()
        self.db.executescript(SCHEMA)
        self.addCleanup(self.db.executescript, DROP)

    def connect(self, **options):
        connection = dbapi.connect([URL], **{"transaction_timeout": 60, **options})
        self.addCleanup(connection.close)
        return connection

    def compare(self, *steps, **options):
        ours, twin = self.connect(**options), sqlite3.connect(":memory:", **options)
        self.addCleanup(twin.close)
        twin.executescript(SCHEMA)
        for step in (*steps, rollback, ALL, "SELECT * FROM child"):
            self.assertEqual(observe(ours, step), observe(twin, step), step)

    def test_values(self):
        values = [None, True, -(2**63), 2**63 - 1, 2**63, 2.0, -0.0, 1e300, 0.1, 5e-324]
        values += [float("inf"), float("-inf"), float("nan"), "", "ñ\n\0'", "1", [], object()]
        values += [b"", b"\0\xff", bytearray(b"a"), memoryview(b"b"), date(2024, 2, 29)]
        self.compare(
            *[("SELECT ?1, typeof(?1)", [value]) for value in values],
            *[(INSERT, [value]) for value in values[:16]],
            commit,
        )

    def test_converters(self):
        self.compare(
            ("INSERT INTO dates VALUES (?, ?)", [date(2024, 2, 29), datetime(2024, 2, 29, 1, 2)]),
            "INSERT INTO dates VALUES (NULL, NULL)",
            'SELECT *, max(day) AS "last [date]" FROM dates GROUP BY day',
            detect_types=dbapi.PARSE_DECLTYPES | dbapi.PARSE_COLNAMES,
        )

    def test_parameters(self):
        self.compare(
            ("SELECT -- :e\n:a, @b, $c, :a, ':d'", {"a": 1, "b": 2, "c": 3, "other": object()}),
            ("SELECT ?2, ?, ?1 /* ? */, 1 AS [?], 2 AS a$b", (1, 2, 3)),
            ("SELECT :a", {}),
            ("SELECT ?", {"a": 1}),
            ("SELECT ?", ()),
            ("SELECT ?", "ab"),
            ("SELECT ?", 1),
        )

    def test_statements(self):
        self.compare(
            "",
            " -- nothing",
            "SELECT 1 AS a, 2 AS a;  -- end",
            "SELECT 1; SELECT 2",
            "SELEC 1",
            "SELECT 'open",
            "SELECT * FROM nothing",
            ALL,
            "/* first */ insert into parent values (7, 'a'), (8, 'b')",
            "UPDATE parent SET v = v || v",
            "INSERT INTO parent VALUES (7, 'c')",
            "INSERT INTO parent VALUES (9, 'aa')",
            "INSERT INTO parent VALUES (9, 'bad')",
            "INSERT INTO parent VALUES ('x', 'x')",
            "INSERT INTO child VALUES (NULL)",
            "INSERT OR IGNORE INTO parent VALUES (7, 'c')",
            "REPLACE INTO parent VALUES (0, 'zero') RETURNING id, v",
            "DELETE FROM parent WHERE id = 99 RETURNING id",
            commit,
            "WITH n AS (SELECT 20) INSERT INTO parent SELECT *, 'with' FROM n",
            "WITH n AS (SELECT 20) SELECT * FROM n",
            "PRAGMA main.table_info(child)",
            "PRAGMA user_version = 7",
            "PRAGMA user_version",
            "PRAGMA synchronous = OFF",
        )

    def test_transactions(self):
        self.compare(
            *[(INSERT, [1]), "BEGIN", "CREATE TABLE undone (a)", rollback, "SELECT * FROM undone"],
            *["COMMIT", "ROLLBACK", "RELEASE a", commit],
            *["BEGIN foo", "ROLLBACK a", "RELEASE", "SAVEPOINT a b"],
            *['BEGIN /* c */ TRANSACTION "t 1"', "COMMIT TRANSACTION t1"],
            *['SAVEPOINT "a""b"', 'RELEASE "A""B"'],
            *["BEGIN IMMEDIATE TRANSACTION", (INSERT, [2]), "END;"],
            *["begin", ALL, "SAVEPOINT a", (INSERT, [3]), "RELEASE a", "ROLLBACK TRANSACTION"],
            *["SAVEPOINT a", (INSERT, [4]), "SAVEPOINT b", 'SAVEPOINT "A"', (INSERT, [5])],
            *["RELEASE a", "ROLLBACK TO b", "RELEASE c", "ROLLBACK TO SAVEPOINT b", "RELEASE A"],
            *[(INSERT, [6]), lambda c: setattr(c.connection, "isolation_level", None)],
            *[(INSERT, [7]), rollback, "BEGIN", (INSERT, [8])],
        )

    def test_executemany(self):
        self.compare(
            many(INSERT, []),
            many(INSERT, [[n] for n in range(2100)]),
            many("UPDATE parent SET v = -v WHERE v > :n", [{"n": 2000}, {"n": 1990}]),
            many(INSERT, [["a"], ["b"], ["a"], ["c"]]),
            many(INSERT, [["d"], [], ["e"]]),
            many(ALL, [[]]),
            commit,
        )

    def test_executemany_sends_few_requests_of_limited_size(self):
        with Client(URL) as client:
            db = dbapi.connect(client, isolation_level=None)
            for count, width in ((1025, 1), (3, 200000)):
                db.execute(ALL + " LIMIT 0")
                before = client.offset
                db.executemany(INSERT, ([f"{n:{width}}"] for n in range(count)))
                self.assertEqual(client.offset - before, 2)  # each request is one event

    def test_executescript(self):
        self.compare(
            (INSERT, [1]),
            script(
                """CREATE TRIGGER t AFTER INSERT ON parent BEGIN
                       INSERT INTO child SELECT CASE WHEN 1 THEN new.id END; SELECT ';';
                   END;; INSERT INTO parent (v) VALUES ('a;b'); SELECT 1"""
            ),
            script("INSERT INTO parent VALUES (5, 5); INSERT INTO parent VALUES (5, 6); BEGIN"),
            script("BEGIN; DELETE FROM child; ROLLBACK; BEGIN; DELETE FROM child"),
        )

    def test_foreign_keys(self):
        self.compare(
            *["PRAGMA foreign_keys = ON", "INSERT INTO child VALUES (1)"],
            *["PRAGMA foreign_keys = OFF", "PRAGMA foreign_keys", "PRAGMA defer_foreign_keys = 1"],
            *["INSERT INTO child VALUES (1)", (INSERT, [1]), commit, "PRAGMA defer_foreign_keys"],
            *["PRAGMA foreign_keys = OFF", "PRAGMA foreign_keys", "DELETE FROM parent"],
            *["SELECT * FROM child", (INSERT, [2]), commit],
            *["PRAGMA foreign_keys = ON", "DELETE FROM parent", "SELECT * FROM child"],
        )

    def test_rebuilding_a_table_does_not_cascade(self):
        self.compare(
            *[(INSERT, [1]), "INSERT INTO child VALUES (1)", "DROP TABLE nothing"],
            "CREATE TABLE new (id INTEGER PRIMARY KEY, v)",
            *["INSERT INTO new SELECT * FROM parent", "DROP TABLE parent"],
            *["ALTER TABLE new RENAME TO parent", commit],
        )
        self.assertRaises(dbapi.IntegrityError, self.db.execute, "DROP TABLE parent")
        self.assertEqual(self.db.execute("SELECT * FROM child").fetchall(), [(1,)])
        self.assertRaises(dbapi.IntegrityError, self.db.execute, "INSERT INTO child VALUES (9)")
        self.db.rollback()

    def test_drop_does_not_cascade_after_a_pragma_that_sqlite3_ignores(self) -> None:
        db = self.connect()
        db.executescript("INSERT INTO parent VALUES (1, 1); INSERT INTO child VALUES (1)")
        db.execute("PRAGMA foreign_keys=OFF")
        db.autocommit = False
        db.executescript("PRAGMA foreign_keys=ON; DROP TABLE parent")
        self.assertEqual(db.execute("SELECT * FROM child").fetchall(), [(1,)])

    def test_connection_keeps_no_literals(self) -> None:
        db = self.connect()
        db.execute("CREATE TABLE IF NOT EXISTS dates (day)")
        db.execute("INSERT INTO parent (v) SELECT 1 FROM json_each('[1]') JOIN dates ON 2 IN (3)")
        db.rollback()
        self.assertEqual(set(db._session._rebuilds._tables), {"DATES", "JSON_EACH", "PARENT"})

    def test_large_results(self):
        numbers = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 12000) SELECT "
        # The overflow occurs only in the last row of the result.
        overflow = numbers + "abs(-9223372036854763808 - i) FROM n"
        self.compare(numbers + "i FROM n", overflow, "BEGIN", numbers + "i FROM n", overflow)

    def test_subclass_changes_rows(self):
        class ListCursor(dbapi.Cursor):
            def __next__(self):
                return list(super().__next__())

        cursor = self.db.cursor(ListCursor).execute("VALUES (1), (2), (3)")
        fetched = cursor.fetchone(), cursor.fetchmany(), cursor.fetchall()
        self.assertEqual(fetched, ([1], [[2]], [[3]]))

    def test_cursors_and_rows(self):
        self.db.row_factory = sqlite3.Row
        cursor = self.db.execute("SELECT column1 AS n FROM (VALUES (1), (2), (3), (4), (5))")
        row = cursor.fetchone()
        self.assertEqual((row["N"], row[0], dict(row), tuple(row)), (1, 1, {"n": 1}, (1,)))
        rest = cursor.fetchmany(), cursor.fetchmany(2), list(cursor), cursor.fetchall()
        self.assertEqual([len(rows) for rows in rest], [1, 2, 1, 0])
        cursor.close()
        self.assertRaises(dbapi.ProgrammingError, cursor.fetchone)
        other = self.connect()
        other.execute(INSERT, [1])
        other.close()
        self.assertRaises(dbapi.ProgrammingError, other.commit)
        with self.assertRaises(dbapi.IntegrityError) as refused, self.db:
            self.db.executemany(INSERT, [[1], [1]])
        self.assertEqual(refused.exception.sqlite_errorname, "SQLITE_CONSTRAINT_UNIQUE")
        self.assertEqual(self.db.execute(ALL).fetchall(), [])
        version = self.db.execute("SELECT sqlite_version()").fetchone()[0]
        self.assertGreaterEqual(tuple(map(int, version.split("."))), dbapi.sqlite_version_info)

    def test_no_part_of_an_ended_transaction_commits(self):
        self.db.execute(INSERT, [1])
        twice = "INSERT OR ROLLBACK INTO parent (v) VALUES (?)"
        self.assertRaises(dbapi.IntegrityError, self.db.executemany, twice, [[2], [2]])
        self.assertRaises(dbapi.OperationalError, self.db.execute, INSERT, [3])
        self.assertRaises(dbapi.OperationalError, self.db.commit)
        self.db.rollback()
        self.assertEqual(self.db.execute(ALL).fetchall(), [])

    def test_large_value_fails_only_its_statement(self):
        limit = 8 << 20
        self.db.execute(INSERT, [1])
        for value in ("x" * (limit + 1), "é" * (limit // 2 + 1), bytes(limit + 1)):
            for sql in (INSERT, "SELECT ?"):
                self.assertRaisesRegex(dbapi.DataError, "too big", self.db.execute, sql, [value])
        self.assertRaises(dbapi.DataError, self.db.executemany, INSERT, [[2], [value], [3]])
        self.db.commit()
        self.assertEqual(self.db.execute(ALL).fetchall(), [(1, 1), (2, 2)])

    def test_getlimit(self) -> None:
        statements: Dict[str, Callable[[int], Tuple[Any, ...]]] = {
            "LENGTH": lambda n: ("SELECT length(zeroblob(?))", [n]),
            "SQL_LENGTH": lambda n: ("SELECT" + "1".rjust(n - len("SELECT")),),
            "COLUMN": lambda n: ("SELECT 1" + ", 1" * (n - 1),),
            "EXPR_DEPTH": lambda n: ("SELECT 1" + " + 1" * (n - 1),),
            "COMPOUND_SELECT": lambda n: (" UNION ".join(["SELECT 1"] * n),),
            "FUNCTION_ARG": lambda n: ("SELECT max(1" + ", 1" * (n - 1) + ")",),
            "LIKE_PATTERN_LENGTH": lambda n: ("SELECT 'a' LIKE ?", ["a" * n]),
            "VARIABLE_NUMBER": lambda n: (f"SELECT ?{n}", [1] * n),
        }
        for name, statement in statements.items():
            with self.subTest(name):
                limit = self.db.getlimit(getattr(sqlite3, "SQLITE_LIMIT_" + name))
                self.db.execute(*statement(limit))
                self.assertRaises(dbapi.DatabaseError, self.db.execute, *statement(limit + 1))
        self.assertEqual(self.db.getlimit(sqlite3.SQLITE_LIMIT_ATTACHED), 0)
        self.compare(lambda cursor: cursor.connection.getlimit(-1))

    def test_large_row_fails_only_the_first_statement(self):
        zeros = "INSERT INTO parent (v) VALUES (zeroblob(?))"
        self.assertRaises(dbapi.DataError, self.db.executemany, zeros, [[1], [9_000_000]])
        self.db.commit()
        self.db.execute("BEGIN")
        self.assertRaises(dbapi.DataError, self.db.execute, zeros, [9_000_000])
        self.assertRaises(dbapi.DataError, self.db.execute, "SELECT zeroblob(9000000) || ''")
        self.db.execute(zeros, [2])
        self.db.execute("ROLLBACK")
        self.assertEqual(self.db.execute(ALL).fetchall(), [(1, bytes(1))])

    def test_transaction_that_has_lost_its_lock_cannot_commit(self):
        large = "INSERT INTO parent (v) VALUES (zeroblob(9000000))"
        for level, begin in [
            (None, lambda: self.db.execute("BEGIN IMMEDIATE")),
            (None, lambda: self.db.execute("BEGIN EXCLUSIVE")),
            ("IMMEDIATE", lambda: self.db.executemany(INSERT, [])),
        ]:
            self.db.isolation_level = level
            begin()
            self.assertRaises(dbapi.DataError, self.db.execute, large)
            self.assertRaisesRegex(dbapi.OperationalError, "too big", self.db.execute, INSERT, [1])
            self.assertRaisesRegex(dbapi.OperationalError, "too big", self.db.commit)
            self.db.rollback()

    def test_ended_transaction_names_its_cause(self):
        for step, cause in [
            ("INSERT INTO parent (v) VALUES (zeroblob(9000000))", "too big"),
            ("INSERT OR ROLLBACK INTO parent (v) VALUES (1)", "UNIQUE constraint failed"),
        ]:
            self.db.execute(INSERT, [1])
            self.assertRaisesRegex(dbapi.DatabaseError, cause, self.db.execute, step)
            for later in (ALL, "DELETE FROM parent", "COMMIT", "COMMIT", ALL, "COMMIT"):
                with self.assertRaisesRegex(dbapi.OperationalError, cause) as ended:
                    self.db.execute(later)
                self.assertNotIn("time", str(ended.exception))
            self.db.rollback()
            self.assertEqual(self.db.execute(ALL).fetchall(), [])

    def test_idle_transaction_names_its_timeout(self):
        idle = self.connect(transaction_timeout=0.5)
        idle.execute("BEGIN IMMEDIATE")
        self.db.execute(INSERT, [1])  # This waits until the other transaction has timed out.
        self.db.commit()
        self.assertRaisesRegex(dbapi.OperationalError, "transaction_timeout", idle.commit)
        # A program that goes on and retries the commit must not store half of its transaction.
        self.assertRaises(dbapi.OperationalError, idle.execute, INSERT, [2])
        self.assertRaises(dbapi.OperationalError, idle.commit)

    def test_arguments_of_sqlite3_that_mean_something_else(self):
        self.assertRaises(ValueError, dbapi.connect, "app.db")
        self.assertRaises(TypeError, dbapi.connect, URL, 5.0)
        self.assertRaises(ValueError, dbapi.connect, URL, timeout=0)
        self.assertRaises(dbapi.NotSupportedError, setattr, self.db, "text_factory", bytes)

    def test_locked(self):
        self.db.execute(INSERT, [1])
        with self.assertRaisesRegex(dbapi.OperationalError, "database is locked"):
            # The abandoned begin request may still get the lock, and would hold it until the
            # transaction times out.
            self.connect(timeout=0.3, transaction_timeout=0.1).execute(INSERT, [2])
        self.db.rollback()

    def test_busy_timeout(self):
        self.db.execute(INSERT, [1])
        other = self.connect(busy_timeout=20)
        self.assertEqual(other.execute("PRAGMA busy_timeout").fetchall(), [(20,)])
        for other.isolation_level in ("", None):
            with self.assertRaisesRegex(dbapi.OperationalError, "database is locked") as refused:
                other.execute(INSERT, [2])
            self.assertEqual(refused.exception.sqlite_errorname, "SQLITE_BUSY")
            self.assertEqual(other.execute("PRAGMA busy_timeout = 0").fetchall(), [(0,)])
        self.db.rollback()

    def test_random_statements(self):
        source = random.Random(1)
        self.compare("PRAGMA foreign_keys=ON", *(random_step(source) for _ in range(1500)))

    def test_vacuum(self):
        self.compare("VACUUM", (INSERT, [1]), "VACUUM main")

    def test_lastrowid_after_an_upsert(self):
        upsert = INSERT + " ON CONFLICT (v) DO UPDATE SET v = v"
        self.compare((INSERT, [7]), commit, (upsert, [7]), "INSERT INTO parent VALUES (0, 0)")

    def test_a_running_call_keeps_its_transaction(self):
        pinged, ping = threading.Semaphore(0), TransactionStatements.ping

        async def counted(transaction):
            await ping(transaction)
            pinged.release()

        def slowly():
            yield [1]
            for _ in range(10):  # Ten pings take longer than the transaction timeout.
                self.assertTrue(pinged.acquire(timeout=60))
            yield [2]

        with mock.patch.object(TransactionStatements, "ping", counted):
            with self.connect(transaction_timeout=2) as connection:
                connection.executemany(INSERT, slowly())
        self.assertEqual(self.db.execute(ALL).fetchall(), [(1, 1), (2, 2)])

    def test_functions_in_python(self):
        for name in ("lower", "regexp", "parent"):
            self.db.create_function(name, 1, str, deterministic=True)
        self.db.create_collation("nocase", max)
        self.db.execute("INSERT INTO parent (v) VALUES ('lower(x)')")
        for sql in ("SELECT LOWER (1)", "SELECT 1 REGEXP 1", "SELECT 1 COLLATE NOCASE"):
            self.assertRaisesRegex(dbapi.OperationalError, "in Python", self.db.execute, sql)
        self.db.create_function("lower", 1, None)
        self.assertEqual(self.db.execute("SELECT lower('A')").fetchall(), [("a",)])
        self.db.rollback()

    def test_drafts_are_sent_again(self):
        answers = []
        while not answers or not self.db._session.transaction.statements._journal._drafts:
            sql = "INSERT INTO parent (v) VALUES (random()) RETURNING *"
            answers += self.db.execute(sql).fetchall()
        nodes = self.db._session._statements._core.nodes
        other = nodes.others(nodes.pick(Destination.LEADER)[0])[0]
        with mock.patch.object(nodes, "pick", return_value=(other, True)):
            self.db.commit()
        self.assertEqual(self.db.execute(ALL).fetchall(), answers)

    def test_commit_by_the_id_is_whole_or_refused(self) -> None:
        def commit(connection: dbapi.Connection) -> None:
            connection.execute(INSERT, [1])
            body = {"transaction": connection._session.transaction.statements._id}
            with Client(URL) as client:
                follower = next(m for m in client.cluster().members if m.url != URL)
                client.using(node=follower.url).call("POST", "/v1/sql/commit", body)

        with self.assertRaisesRegex(Exception, "drafts_missing"):
            commit(self.db)
        self.db.rollback()
        with Client(URL, drafts=False) as client:
            for plain in (dbapi.connect(URL, drafts=False), dbapi.connect(client)):
                commit(plain)
                plain.close()
                self.assertEqual(self.db.execute("DELETE FROM parent").rowcount, 1)
                self.db.commit()

    def test_connections_see_each_others_commits(self):
        def count(connection):
            for _ in range(10):
                with connection:
                    (n,) = connection.execute("SELECT count(*) FROM parent").fetchone()
                    connection.execute(INSERT, [n])

        with Client(URL) as client:
            options = {"autocommit": False, "isolation_level": "IMMEDIATE"}
            pool = [dbapi.connect(client, transaction_timeout=60, **options) for _ in range(4)]
            threads = [threading.Thread(target=count, args=[connection]) for connection in pool]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
        self.assertEqual(self.db.execute("SELECT count(*) FROM parent").fetchone(), (40,))


if __name__ == "__main__":
    unittest.main()
