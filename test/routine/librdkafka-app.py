"""Writes to every topic, and reads them in a group of each protocol.

Prints `sent VALUE` and `GROUP VALUE` for the records of the first topic, and `error NAME TEXT` for
each error that reaches the application. Ends when stdin is closed.
"""
import select
import sys
import time
from itertools import count

from confluent_kafka import Consumer, KafkaException, Producer

bootstrap, lasting_topic, *passing_topics = sys.argv[1:]
topics = [lasting_topic, *passing_topics]


def report(error):
    print("error", error.name(), error.str())


def on_delivery(error, message):
    if error is not None:
        report(error)
    elif message.topic() == lasting_topic:
        print("sent", message.value().decode())


common = {
    "bootstrap.servers": bootstrap,
    "error_cb": report,
    "log_level": 0,
    # The defaults would leave most changes unnoticed until the test is over.
    "topic.metadata.refresh.interval.ms": 500,
    "topic.metadata.propagation.max.ms": 500,
    "reconnect.backoff.max.ms": 200,
}
producer = Producer(common | {"allow.auto.create.topics": False, "on_delivery": on_delivery})
groups = {"classic": {"heartbeat.interval.ms": 500}, "consumer": {}}
reading = common | {"auto.offset.reset": "earliest"}
consumers = {
    name: Consumer(reading | configs | {"group.id": name, "group.protocol": name})
    for name, configs in groups.items()
}
for consumer in consumers.values():
    consumer.subscribe(topics)

for number in count():
    if select.select([sys.stdin], [], [], 0)[0]:
        break
    for topic in topics:
        try:
            producer.produce(topic, str(number), key=str(number))
        except KafkaException as exception:
            report(exception.args[0])
    producer.poll(0)
    for name, consumer in consumers.items():
        for message in consumer.consume(1_000, timeout=0):
            if message.error():
                report(message.error())
            elif message.topic() == lasting_topic:
                print(name, message.value().decode())
    sys.stdout.flush()
    time.sleep(0.05)
