"""Consumes a topic as a member of a consumer group: python consume.py TOPIC GROUP"""

import queue
import sys
import uuid

import grpc

from channel import connect, is_retriable
from naru.v1.consumer_pb2 import ConsumeRequest, ConsumeStart, Processed
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub
from naru.v1.record_pb2 import Earliest, PartitionOffset, Position

topic, group = sys.argv[1:]

start = ConsumeStart(
    group=group,
    topics=[topic],
    auto_offset_reset=Position(earliest=Earliest()),
    # Reusing the member id on reconnect restores the assignment immediately.
    member_id=str(uuid.uuid4()),
)


def consume(consumer: ConsumerServiceStub) -> None:
    requests = queue.SimpleQueue()
    requests.put(ConsumeRequest(start=start))
    try:
        for response in consumer.Consume(iter(requests.get, None)):
            if not response.HasField("batch"):
                continue
            batch = response.batch
            for record in batch.records:
                print(f"{topic}/{batch.partition}@{record.offset}  {record.value.decode()}", flush=True)
            # Acknowledge after processing: unacknowledged records are redelivered.
            done = PartitionOffset(topic=topic, partition=batch.partition, offset=record.offset + 1)
            requests.put(ConsumeRequest(processed=Processed(offsets=[done])))
    finally:
        requests.put(None)


with connect() as channel:
    while True:
        try:
            consume(ConsumerServiceStub(channel))
        except KeyboardInterrupt:
            break
        except grpc.RpcError as error:
            if not is_retriable(error):
                raise
