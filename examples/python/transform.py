"""Copies records to other topics in upper case, exactly once.

python transform.py GROUP INSTANCE SOURCE TARGET...

Each running copy needs its own INSTANCE name, and must keep it when it restarts.
"""

import queue
import sys
import threading
import time
from contextlib import contextmanager

import grpc

from channel import connect, is_retriable
from naru.v1.consumer_pb2 import ConsumeRequest, ConsumeStart, Processed
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub
from naru.v1.producer_pb2 import (
    TRANSACTION_END_COMMIT,
    TopicWrite,
    TransactRequest,
    TransactStart,
    TransactStep,
)
from naru.v1.producer_pb2_grpc import ProducerServiceStub
from naru.v1.record_pb2 import ISOLATION_LEVEL_READ_COMMITTED, PartitionOffset, Position, Record

group, instance, source, *targets = sys.argv[1:]
name = f"{group}-{instance}"


@contextmanager
def stream(method):
    """Opens a bidi stream. Yields a function that sends a request, and the responses."""
    requests = queue.SimpleQueue()
    responses = method(iter(requests.get, None))
    try:
        yield requests.put, responses
    finally:
        responses.cancel()
        requests.put(None)


def polls(frames):
    """Yields all batches that have arrived since the last time, to share one transaction."""
    arrived = queue.SimpleQueue()

    def receive():
        try:
            for frame in frames:
                if frame.HasField("batch"):
                    arrived.put(frame.batch)
        except grpc.RpcError as error:
            arrived.put(error)

    threading.Thread(target=receive, daemon=True).start()
    while True:
        items = [arrived.get() for _ in range(max(1, arrived.qsize()))]
        if isinstance(items[-1], grpc.RpcError):
            raise items[-1]
        yield items


def transaction_for(batches) -> TransactStep:
    records = [Record(value=record.value.upper()) for batch in batches for record in batch.records]
    next_offsets = {batch.partition: batch.records[-1].offset + 1 for batch in batches}
    return TransactStep(
        writes=[TopicWrite(topic=target, records=records) for target in targets],
        offsets=[
            PartitionOffset(topic=source, partition=partition, offset=offset)
            for partition, offset in next_offsets.items()
        ],
        member=batches[0].member,
        end=TRANSACTION_END_COMMIT,
    )


def run(channel: grpc.Channel) -> None:
    with (
        stream(ProducerServiceStub(channel).Transact) as (transact, confirmations),
        stream(ConsumerServiceStub(channel).Consume) as (consume, frames),
    ):
        # Fence the previous run first, so that the committed offsets are final.
        transact(TransactRequest(start=TransactStart(transactional_id=name, group=group)))
        next(confirmations)
        start = ConsumeStart(
            group=group,
            member_id=name,
            topics=[source],
            auto_offset_reset=Position(earliest={}),
            isolation_level=ISOLATION_LEVEL_READ_COMMITTED,
            manual_commit=True,
            credit_bytes=64 * 1024,  # Bounds the size of a transaction.
        )
        consume(ConsumeRequest(start=start))
        for batches in polls(frames):
            step = transaction_for(batches)
            transact(TransactRequest(step=step))
            next(confirmations)
            consume(ConsumeRequest(processed=Processed(offsets=step.offsets)))
            print(f"committed {len(step.writes[0].records)} records", flush=True)


with connect() as channel:
    while True:
        try:
            run(channel)
        except KeyboardInterrupt:
            break
        except grpc.RpcError as error:
            # The last commit may or may not have succeeded. The committed offsets reflect which.
            if not is_retriable(error) and error.code() != grpc.StatusCode.ABORTED:
                raise
            print(f"restarting: {error.details()}", file=sys.stderr)
            time.sleep(0.1)
