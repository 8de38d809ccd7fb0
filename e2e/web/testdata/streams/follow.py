"""Prints events as JSON. The arguments are URL, "stream" or "snapshot", an offset and a cluster."""

import json
import sys
from typing import Any, Dict

import kissvdb

url, mode, after, cluster = sys.argv[1:]
options: Dict[str, Any] = {"cluster": cluster} if cluster else {}
for event in kissvdb.Client(url).stream(int(after), snapshot=mode == "snapshot", **options):
    print(json.dumps(vars(event), default=str), flush=True)
