"""Mirrors the collection `customers` and the table `invoices` into an SQLite file, exactly once.

    python3 mirror.py http://127.0.0.1:9917 mirror.db

The table is `invoices (id INTEGER PRIMARY KEY, total)`. After an error, start the program again.
"""

import json
import sqlite3
import sys
from typing import Any, Callable, Dict, Iterator, List, Set

import kissvdb

SCHEMA = """
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS customers (id TEXT PRIMARY KEY, doc TEXT);
CREATE TABLE IF NOT EXISTS invoices (id INTEGER PRIMARY KEY, total);
CREATE TABLE IF NOT EXISTS position AS SELECT '' AS cluster, 0 AS last;
"""
PAGE = 500

Query = Callable[[str, List[Any]], kissvdb.Rows]


class Mirror:
    def __init__(self, source: kissvdb.Client, target: sqlite3.Connection) -> None:
        self.source, self.target = source, target
        self.stale_ids: Set[int] = set()  # the rows that must be read again
        self.stale_table = False  # whether all rows must be read again

    def sync(self) -> None:
        """Update the mirrored data and the stored stream position in one local transaction."""
        with self.target:
            self.catch_up()
            self.copy_rows(self.source.query)
            # The rows may be newer than the position. If so, the stream reports them now.
            self.catch_up()
            if self.stale_ids or self.stale_table:
                with self.source.sql_transaction("immediate") as tx:  # blocks other SQL writes
                    self.catch_up()
                    self.copy_rows(tx.query)

    def wait(self) -> None:
        """Wait for the next change or progress event. Progress arrives every 15 seconds."""
        next(event for event in self.events() if not is_caught_up(event))

    def events(self) -> Iterator[kissvdb.Event]:
        cluster, last = self.target.execute("SELECT cluster, last FROM position").fetchone()
        return self.source.stream(
            last,
            cluster=cluster,
            collection="customers",
            tables=["invoices"],
            snapshot=True,
            progress=True,
        )

    def catch_up(self) -> None:
        """Apply events until the position includes every change that earlier queries saw."""
        for event in self.events():
            if is_caught_up(event):
                position = (event.cluster, event.offset)
                self.target.execute("UPDATE position SET cluster = ?, last = ?", position)
                return
            self.apply(event)

    def apply(self, event: kissvdb.Event) -> None:
        if event.type == "snapshot":  # The stream cannot resume, so reload everything.
            self.target.execute("DELETE FROM customers")
            self.stale_table = True
        elif event.type == "state_updated":
            row = (event.id, json.dumps(event.value))
            self.target.execute("REPLACE INTO customers VALUES (?, ?)", row)
        elif event.type == "state_deleted":
            self.target.execute("DELETE FROM customers WHERE id = ?", [event.id])
        elif event.type == "sql_executed":
            changes = event.data.get("changes", [])
            ids = {change["rowid"] for change in changes if change["table"] == "invoices"}
            self.stale_ids |= ids
            if event.data.get("more") or not ids:  # The event does not list all changed rows.
                self.stale_table = True

    def copy_rows(self, query: Query) -> None:
        if self.stale_table:
            self.copy_table(query)
        else:
            self.copy_ids(query, sorted(self.stale_ids))
        self.stale_ids, self.stale_table = set(), False

    def copy_table(self, query: Query) -> None:
        self.target.execute("DELETE FROM invoices")
        rows = query("SELECT * FROM invoices ORDER BY id LIMIT ?", [PAGE])
        while rows:
            self.insert(rows)
            last = rows[-1]["id"]
            rows = query("SELECT * FROM invoices WHERE id > ? ORDER BY id LIMIT ?", [last, PAGE])

    def copy_ids(self, query: Query, ids: List[int]) -> None:
        where = "WHERE id IN (SELECT value FROM json_each(?))"
        for start in range(0, len(ids), PAGE):
            page = json.dumps(ids[start:start + PAGE])
            self.target.execute(f"DELETE FROM invoices {where}", [page])
            self.insert(query(f"SELECT * FROM invoices {where}", [page]))

    def insert(self, rows: List[Dict[str, Any]]) -> None:
        self.target.executemany("INSERT INTO invoices VALUES (:id, :total)", rows)


def is_caught_up(event: kissvdb.Event) -> bool:
    """Report whether all existing events were sent. This never happens inside a transaction."""
    return event.type == "progress" and "head" in event.data


def main(endpoint: str, path: str) -> None:
    target = sqlite3.connect(path)
    target.executescript(SCHEMA)
    mirror = Mirror(kissvdb.Client(endpoint), target)
    while True:
        mirror.sync()
        mirror.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
