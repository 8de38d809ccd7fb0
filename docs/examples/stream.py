"""Prints every change of a cluster, in order and exactly once, and resumes after failures.

    python3 stream.py http://127.0.0.1:9917/v1/stream
"""

import sys
import time

import requests

last, cluster = "0", ""  # store these to resume after a restart of the program
while True:
    try:
        position = {"Last-Event-ID": last, "Kiss-Cluster": cluster}
        # Nodes send a keepalive every 15 seconds, so a minute of silence means a failure.
        with requests.get(sys.argv[1], headers=position, stream=True, timeout=60) as stream:
            stream.raise_for_status()
            event: dict[str, str] = {}
            for line in stream.iter_lines():
                if line:
                    name, _, value = line.decode().partition(": ")
                    event[name] = value
                    continue
                # Only an empty line shows that the event has arrived completely.
                if "id" in event:
                    last, cluster = event["id"], stream.headers.get("Kiss-Cluster", "")
                if "data" in event:
                    print(last, event["data"], flush=True)
                event = {}
    except requests.RequestException as error:
        print(error, file=sys.stderr)
    time.sleep(1)
