"""Follows a topic from the earliest offset: python tail.py TOPIC"""

import sys
from contextlib import suppress

import naru

[topic] = sys.argv[1:]

with suppress(KeyboardInterrupt), naru.Client() as client:
    for record in client.tail(topic, start="earliest"):
        text = (record.value or b"").decode(errors="replace")
        print(f"{topic}/{record.partition}@{record.offset}  {text}", flush=True)
