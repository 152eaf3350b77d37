"""Consumes a topic in a group, but asks for its committed offsets only after a line on stdin.

Prints `assigned`, and then the offset of each record or the text of each error.
"""
import sys

from confluent_kafka import Consumer

bootstrap, topic, group, protocol = sys.argv[1:]


def on_assign(_, partitions):
    if partitions:
        print("assigned", flush=True)
        sys.stdin.readline()


# A heartbeat would reveal a new coordinator before the OffsetFetch.
rare_heartbeats = {"heartbeat.interval.ms": 100_000, "session.timeout.ms": 300_000}
consumer = Consumer(
    {"bootstrap.servers": bootstrap, "group.id": group, "group.protocol": protocol}
    | (rare_heartbeats if protocol == "classic" else {})
)
consumer.subscribe([topic], on_assign=on_assign)
while True:
    if (message := consumer.poll(1)) is not None:
        print(message.error() or message.offset(), flush=True)
