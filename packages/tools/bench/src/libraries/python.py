"""Runs one load with naru or confluent-kafka. See protocol.ts for the arguments and the output."""

import json
import random
import statistics
import sys
import time
import uuid

client_name, load, addresses, topic = sys.argv[1:5]
count, warm_up, value_bytes = map(int, sys.argv[5:8])
compression = sys.argv[8]
VALUES = [random.randbytes(value_bytes).hex()[value_bytes:].encode() for _ in range(1000)]
KEYS = [b"key-%d" % n for n in range(1000)]
GROUP = str(uuid.uuid4())
BATCH, BATCH_TIMEOUT = 500, 0.01


class Meter:
    """Measures from its creation. `skipped` records came before that."""

    def __init__(self, skipped=0):
        self.records = count - skipped
        self.started, self.cpu = time.perf_counter(), time.process_time()

    def report(self, **fields):
        seconds, cpu = time.perf_counter() - self.started, time.process_time() - self.cpu
        print(
            json.dumps({"records": self.records, "seconds": seconds, "cpuSeconds": cpu, **fields})
        )


def write(produce, produce_and_wait, flush):
    """Both functions take the arguments of the library's own `produce`."""
    for n in range(warm_up):
        produce_and_wait(topic, VALUES[n % 1000], key=KEYS[n % 1000])
    send = produce if load == "batched-writes" else produce_and_wait
    meter = Meter()
    for n in range(count):
        send(topic, VALUES[n % 1000], key=KEYS[n % 1000])
    flush()
    meter.report()


def write_at_a_distance(client):
    for n in range(warm_up):
        client.produce(topic, VALUES[n % 1000], key=KEYS[n % 1000]).result()
    meter, times = Meter(), []
    for n in range(count):
        time.sleep(max(0, meter.started + n / 100 - time.perf_counter()))
        sent = time.perf_counter()
        future = client.produce(topic, VALUES[n % 1000], key=KEYS[n % 1000])
        future.add_done_callback(lambda _, sent=sent: times.append(time.perf_counter() - sent))
    client.flush()
    meter.report(medianMs=statistics.median(times) * 1000)


def work(client):
    meter, seen, checksum = None, 0, 0

    def handle(job):
        nonlocal meter, seen, checksum
        seen += 1
        checksum += job.offset + len(job.value)
        meter = meter or Meter(seen)
        if seen == count:
            meter.report(checksum=checksum)
            client.close()

    client.work(topic, handle, group=GROUP)


def run_naru():
    import naru

    with naru.Client(addresses, compression=None if compression == "none" else compression) as client:
        meter, seen, checksum = None, 0, 0
        if load == "consume-batches":
            with client.consume(topic, group=GROUP) as consumer:
                for records in consumer.batches(BATCH, timeout=BATCH_TIMEOUT):
                    for record in records:
                        checksum += record.offset + len(record.value)
                    seen += len(records)
                    meter = meter or (seen and Meter(seen))
                    if seen >= count:
                        return meter.report(checksum=checksum)
        elif load == "consume-loop":
            with client.consume(topic, group=GROUP) as consumer:
                for record in consumer:
                    checksum += record.offset + len(record.value)
                    seen += 1
                    meter = meter or Meter(seen)
                    if seen >= count:
                        return meter.report(checksum=checksum)
        elif load == "jobs":
            work(client)
        elif load == "distant-writes":
            write_at_a_distance(client)
        else:
            write(
                client.produce, lambda *a, key: client.produce(*a, key=key).result(), client.flush
            )


def run_confluent():
    from confluent_kafka import Consumer, Producer

    if load.endswith("-writes"):
        config = {"bootstrap.servers": addresses, "acks": "all", "enable.idempotence": True}
        config["compression.type"] = compression
        # Without a limit on the queue, `produce` cannot raise BufferError.
        producer = Producer({**config, "queue.buffering.max.messages": 0})

        def produce_and_wait(*args, key):
            producer.produce(*args, key=key)
            producer.flush()

        return write(producer.produce, produce_and_wait, producer.flush)

    config = {"bootstrap.servers": addresses, "group.id": GROUP, "auto.offset.reset": "earliest"}
    # By default, librdkafka stops fetching for a second whenever its queue is full.
    consumer = Consumer({**config, "fetch.queue.backoff.ms": 10})
    consumer.subscribe([topic])
    meter, seen, checksum = None, 0, 0
    if load == "consume-batches":
        while seen < count:
            messages = consumer.consume(BATCH, BATCH_TIMEOUT)
            for message in messages:
                checksum += message.offset() + len(message.value())
            seen += len(messages)
            meter = meter or (seen and Meter(seen))
    else:
        while seen < count:
            message = consumer.poll()
            checksum += message.offset() + len(message.value())
            seen += 1
            meter = meter or Meter(seen)
    meter.report(checksum=checksum)
    consumer.close()


{"naru": run_naru, "confluent-kafka": run_confluent}[client_name]()
