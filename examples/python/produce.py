"""Produces each line of stdin as a record: python produce.py TOPIC"""

import sys
import uuid

import grpc

from channel import connect, is_retriable
from naru.v1.producer_pb2 import ProduceRequest, ProduceResponse
from naru.v1.producer_pb2_grpc import ProducerServiceStub
from naru.v1.record_pb2 import Record

topic = sys.argv[1]


def produce(producer: ProducerServiceStub, value: bytes) -> ProduceResponse:
    # The idempotency key prevents duplicates on retry.
    key = str(uuid.uuid4())
    request = ProduceRequest(topic=topic, records=[Record(value=value)], idempotency_key=key)
    while True:
        try:
            return producer.Produce(request, timeout=10)
        except grpc.RpcError as error:
            if not is_retriable(error):
                raise


with connect() as channel:
    for line in sys.stdin:
        [written] = produce(ProducerServiceStub(channel), line.rstrip("\n").encode()).records
        print(f"{topic}/{written.partition}@{written.offset}", flush=True)
