"""Processes a topic as a queue, four records at a time: python worker.py TOPIC GROUP"""

import sys
from contextlib import suppress

import naru

topic, group = sys.argv[1:]


def handle(job: naru.Delivery) -> None:
    try:
        text = (job.value or b"").decode()
    except UnicodeDecodeError as error:
        raise naru.Reject(error) from error  # No retry can succeed.
    # A single write keeps the lines of concurrent handlers apart.
    sys.stdout.buffer.write(f"{topic}/{job.partition}@{job.offset}  {text}\n".encode())
    sys.stdout.buffer.flush()


with suppress(KeyboardInterrupt), naru.Client() as client:
    client.work(topic, handle, group=group, concurrency=4)
