"""Follows a topic from the earliest offset: python tail.py TOPIC"""

import sys

import grpc

from channel import connect, is_retriable
from naru.v1.consumer_pb2 import TailRequest
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub
from naru.v1.record_pb2 import Earliest, Position

topic = sys.argv[1]
request = TailRequest(topic=topic, position=Position(earliest=Earliest()))

with connect() as channel:
    while True:
        try:
            for response in ConsumerServiceStub(channel).Tail(request):
                for record in response.batch.records:
                    print(f"{topic}/{response.batch.partition}@{record.offset}  {record.value.decode()}", flush=True)
                # Offsets at which to resume after a stream failure.
                request.next_offsets.update(response.next_offsets)
        except KeyboardInterrupt:
            break
        except grpc.RpcError as error:
            if not is_retriable(error):
                raise
