"""The workload of transactions.test.ts. Usage: workload.py BOOTSTRAP NAME"""
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

bootstrap, name = sys.argv[1:]
partitions = range(3)
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": name,
                     "isolation.level": "read_committed", "enable.auto.commit": False})


def new_producer():
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name})
    producer.init_transactions()
    return producer


def write(producer, value, offset):
    producer.begin_transaction()
    for partition in partitions:
        producer.produce(name, value, partition=partition)
    producer.flush()
    offsets = [TopicPartition(name, 0, offset)]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())


producer = new_producer()
write(producer, "first", 1)
producer.commit_transaction()
write(producer, "aborted", 2)
producer.abort_transaction()
write(producer, "zombie", 3)
successor = new_producer()
try:
    producer.commit_transaction()
except KafkaException as error:
    print("fenced" if error.args[0].code() == KafkaError._FENCED else error)
print("offset", consumer.committed([TopicPartition(name, 0)])[0].offset)
write(successor, "last", 4)
successor.commit_transaction()

consumer.assign([TopicPartition(name, partition, 0) for partition in partitions])
finished = 0
while finished < len(partitions):
    value = consumer.poll().value().decode()
    print(value)
    finished += value == "last"
consumer.close()
