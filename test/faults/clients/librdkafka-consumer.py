"""Consumes a topic in a group and prints `PARTITION OFFSET` for each record."""
import sys

from confluent_kafka import Consumer

bootstrap, topic = sys.argv[1:]
consumer = Consumer({
    "bootstrap.servers": bootstrap,
    "group.id": "librdkafka",
    "auto.offset.reset": "earliest",
    "session.timeout.ms": 10_000,
    # Reconnect eagerly, to meet brokers while they are still starting.
    "reconnect.backoff.max.ms": 100,
})
consumer.subscribe([topic])
while True:
    for message in consumer.consume(1_000, timeout=0.1):
        if message.error():
            print(message.error(), file=sys.stderr)
        else:
            print(message.partition(), message.offset())
    sys.stdout.flush()
