"""Consumes a topic as a member of a consumer group: python consume.py TOPIC GROUP"""

import sys
from contextlib import suppress

import naru

topic, group = sys.argv[1:]

with suppress(KeyboardInterrupt), naru.Client() as client:
    for record in client.consume(topic, group=group):
        text = (record.value or b"").decode(errors="replace")
        print(f"{topic}/{record.partition}@{record.offset}  {text}", flush=True)
