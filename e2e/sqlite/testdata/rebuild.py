"""Runs the requests of TestTableRebuildsInPython. See programWay for the protocol."""

import json
import sys
from typing import Dict

from kissvdb import dbapi

connections: Dict[int, dbapi.Connection] = {}

for line in sys.stdin:
    number, url, statements = json.loads(line)
    if number not in connections:
        connections[number] = dbapi.connect([url], isolation_level=None, transaction_timeout=60)
    try:
        if not statements:
            connections.pop(number).close()
        elif len(statements) == 1:
            connections[number].execute(statements[0])
        else:
            connections[number].executescript(";".join(statements))
        print(json.dumps(""), flush=True)
    except dbapi.Error as error:
        print(json.dumps(str(error)), flush=True)
