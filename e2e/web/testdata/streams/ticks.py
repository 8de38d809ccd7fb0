"""Prints the values of the key "tick" as one client reads them, and as another client follows them.

The argument is the URL of a node.
"""

import os
import sys
import threading
import time

import kissvdb


def report(cell: str, value: object) -> None:
    os.write(1, f"{cell} {value}\n".encode())


def read(db: kissvdb.Client) -> None:
    while True:
        try:
            report("reader", db.get("tick").value)
        except Exception as error:
            report("reader", repr(error))
        time.sleep(0.1)


threading.Thread(target=read, args=[kissvdb.Client(sys.argv[1])], daemon=True).start()
for event in kissvdb.Client(sys.argv[1]).stream(0, key_prefix="tick"):
    report("stream", event.value)
