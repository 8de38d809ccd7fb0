"""Runs statements for TestTableRebuildsInPython: rebuild.py METHOD

Each line of input holds a URL and statements. Each line of output holds their errors.
"""

import json
import sys
from contextlib import closing
from typing import Iterator, List

from kissvdb import dbapi


def errors(url: str, statements: List[str]) -> Iterator[str]:
    with closing(dbapi.connect([url], isolation_level=None, transaction_timeout=60)) as connection:
        for statement in statements:
            try:
                getattr(connection, sys.argv[1])(statement)
            except dbapi.Error as error:
                yield f"{statement} {error}"


for line in sys.stdin:
    print(list(errors(*json.loads(line))), flush=True)
