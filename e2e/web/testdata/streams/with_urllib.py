"""Prints the event ids of a stream, using only the standard library."""

import sys
import time
import urllib.request

last = "0"
while True:
    try:
        request = urllib.request.Request(sys.argv[1], headers={"Last-Event-ID": last})
        with urllib.request.urlopen(request, timeout=60) as stream:
            for line in stream:
                if line.startswith(b"id: "):
                    last = line[4:].decode().strip()
                    print(last, flush=True)
    except OSError as error:
        print(error, file=sys.stderr)
    time.sleep(1)
