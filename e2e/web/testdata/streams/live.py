"""Prints the results of a live query as JSON. The arguments are a URL and a statement."""

import json
import sys

import kissvdb

url, sql = sys.argv[1:]
for live in kissvdb.Client(url).using(consistency="local").live(sql):
    print(json.dumps(live._asdict()), flush=True)
