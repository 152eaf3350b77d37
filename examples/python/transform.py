"""Copies records to other topics in upper case, exactly once.

python transform.py GROUP INSTANCE SOURCE TARGET...

Each running copy needs its own INSTANCE name, and must keep it when it restarts.
"""

import queue
import sys
import threading
import time
from contextlib import suppress

import grpc

import naru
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
from naru.v1.record_pb2 import PartitionOffset, Record

group, instance, source, *targets = sys.argv[1:]
name = f"{group}-{instance}"

# A rebalance, a failed broker, or what a proxy makes of a broken stream.
RESTART_CODES = {
    grpc.StatusCode.ABORTED,
    grpc.StatusCode.CANCELLED,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.INTERNAL,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.UNKNOWN,
}


class Restart(Exception):
    """A stream has failed, and new streams may succeed."""


class Stream:
    """A bidi stream whose responses are read in the background."""

    def __init__(self, method):
        requests = queue.SimpleQueue()
        self.send = requests.put
        self._call = method(iter(requests.get, None))
        self._arrived = queue.SimpleQueue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, error, traceback):
        # A failed broker would not respond to a half-close.
        if kind is Restart:
            self._call.cancel()
        self.send(None)
        self._reader.join(timeout=3)

    def receive(self, timeout):
        """Returns all responses that have arrived, and waits if there is none."""
        count = max(1, self._arrived.qsize())
        try:
            responses = [self._arrived.get(timeout=timeout) for _ in range(count)]
        except queue.Empty:
            raise Restart("the broker is silent") from None
        if isinstance(responses[-1], Exception):
            raise responses[-1]
        return responses

    def _read(self):
        try:
            for response in self._call:
                self._arrived.put(response)
            self._arrived.put(Restart("the stream has ended"))
        except grpc.RpcError as error:
            self._arrived.put(Restart(error.details()) if error.code() in RESTART_CODES else error)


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
        Stream(ProducerServiceStub(channel).Transact) as producer,
        Stream(ConsumerServiceStub(channel).Consume) as consumer,
    ):
        # Fence the previous run first, so that the committed offsets are final.
        producer.send(TransactRequest(start=TransactStart(transactional_id=name, group=group)))
        producer.receive(timeout=15)
        start = ConsumeStart(
            group=group,
            member_id=name,
            topics=[source],
            manual_commit=True,
            credit_records=500,  # Per partition. Bounds the size of a transaction.
        )
        consumer.send(ConsumeRequest(start=start))
        while True:
            # An idle stream has a frame every three seconds. A revocation needs no code: it
            # completes when the batches before it are processed.
            frames = consumer.receive(timeout=8)
            for gap in (frame.gap for frame in frames if frame.HasField("gap")):
                print(f"records were lost:\n{gap}", file=sys.stderr)
            if batches := [frame.batch for frame in frames if frame.HasField("batch")]:
                step = transaction_for(batches)
                producer.send(TransactRequest(step=step))
                producer.receive(timeout=15)
                consumer.send(ConsumeRequest(processed=Processed(offsets=step.offsets)))
                print(f"committed {len(step.writes[0].records)} records", flush=True)


with suppress(KeyboardInterrupt), naru.Client() as client:
    while True:
        try:
            with client.channel() as channel:
                run(channel)
        except Restart as reason:
            # The last commit may or may not have succeeded. The committed offsets reflect which.
            print(f"restarting: {reason}", file=sys.stderr)
            time.sleep(0.1)
