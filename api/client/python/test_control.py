"""Checks the shared cases against the driver's parser, and transaction cases against SQLite."""

import json
import sqlite3
import unittest
from contextlib import closing
from pathlib import Path

from kissvdb.dbapi.control import parse_control
from kissvdb.dbapi.parse import parse
from kissvdb.dbapi.pragma import is_ignored

CASES = Path(__file__).parent.parent / "testdata" / "transaction_control.json"

KEYWORDS = ("BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE")
SQLITE_SAVEPOINT = 32
SAVEPOINT_VERBS = {"BEGIN": "savepoint", "RELEASE": "release", "ROLLBACK": "rollback_to"}


def by_driver(sql):
    try:
        return parse_control(parse(sql)) or ("other", "", "")
    except sqlite3.OperationalError:
        return "invalid", "", ""


def by_sqlite(sql):
    found = []

    def authorize(action, operation, name, *_):
        """Record transaction control, and skip it."""
        if action == sqlite3.SQLITE_TRANSACTION:
            found.append((operation.lower(), "", ""))
        elif action == SQLITE_SAVEPOINT:
            found.append((SAVEPOINT_VERBS[operation], "", name.encode().lower().decode()))
        else:
            return sqlite3.SQLITE_OK
        return sqlite3.SQLITE_IGNORE

    with closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        db.execute("CREATE TABLE t (a)")
        db.set_authorizer(authorize)
        try:
            db.executescript(sql)
        except sqlite3.OperationalError:
            return "invalid" if sql.split()[0] in KEYWORDS else "other", "", ""
        if not found or sql.startswith("EXPLAIN"):
            return "other", "", ""
        if found[0][0] != "begin":
            return found[0]
        db.set_authorizer(lambda *_: sqlite3.SQLITE_OK)
        program = db.execute("EXPLAIN " + parse(sql).sql).fetchall()
        locks = any(opcode == "Transaction" for _, opcode, *_ in program)
        return "begin", "immediate" if locks else "deferred", ""


class ControlTest(unittest.TestCase):
    def test_cases(self):
        for case in json.loads(CASES.read_text(encoding="utf-8")):
            want = case["verb"], case.get("mode", ""), case.get("name", "")
            with self.subTest(case["sql"]):
                self.assertEqual(by_sqlite(case["sql"]), want)
                self.assertEqual(by_driver(case["sql"]), want)

    def test_pragmas(self):
        cases = json.loads(CASES.with_name("pragmas.json").read_text(encoding="utf-8"))
        for pragma in cases["ignored"] + cases["queries"]:
            ignored = is_ignored(*parse("PRAGMA " + pragma).pragma())
            self.assertEqual(ignored, pragma in cases["ignored"], pragma)


if __name__ == "__main__":
    unittest.main()
