"""A consumer and a worker for test/examples/broker-restarts.test.ts."""

import os
import sys
import threading

import naru


def handle(group: str, record: naru.Record) -> None:
    """Hold the record "slow" until the end of the standard input."""
    os.write(1, b"%s %s\n" % (group.encode(), record.value or b""))
    if record.value == b"slow":
        os.read(0, 1)


def consume() -> None:
    for record in client.consume(topic, group=group):
        handle(group, record)


topic, group, queue = sys.argv[1:]
client = naru.Client()
threading.Thread(target=consume).start()
client.work(topic, lambda job: handle(queue, job), group=queue, concurrency=4)
