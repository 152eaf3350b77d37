"""Reads topics, with and without a group."""

import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator

from naru._cluster import Cluster, Retry
from naru._notices import Notices
from naru._records import Record, decode
from naru._stream import EndOfStream, Stream
from naru.v1 import consumer_pb2 as pb
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub
from naru.v1.record_pb2 import PartitionOffset, TopicPartition

REPORT_INTERVAL = 0.1
_IDLE = pb.ConsumeRequest(idle={})


def tail(
    cluster: Cluster, request: pb.TailRequest, notices: Notices
) -> Generator[Record, None, None]:
    retry = Retry(cluster, f"tail {request.topic}")
    while not cluster.closed.is_set():
        with (
            retry.attempt() as channel,
            Stream[None, pb.TailResponse](
                lambda _: ConsumerServiceStub(channel).Tail(request), retry, read_ahead=2
            ) as stream,
            cluster.reader(stream.stop),
        ):
            try:
                while frame := stream.receive():
                    for gap in frame.gaps:
                        notices.gap(gap)
                    for transaction in frame.open_transactions:
                        notices.open_transaction(transaction)
                    for record in frame.batch.records:
                        if cluster.closed.is_set():
                            return
                        yield decode(Record, request.topic, frame.batch.partition, record)
                    request.cursor = frame.cursor
            except EndOfStream:
                if request.until_end:
                    return
                raise


def consume(
    cluster: Cluster, start: pb.ConsumeStart, notices: Notices
) -> Generator[Record, None, None]:
    retry = Retry(cluster, f"consume in group {start.group}")
    while not cluster.closed.is_set():
        with (
            retry.attempt() as channel,
            Stream(ConsumerServiceStub(channel).Consume, retry, idle=_IDLE) as stream,
        ):
            stream.send(pb.ConsumeRequest(start=start))
            session = _Session(stream, notices)
            with cluster.reader(session.leave):
                try:
                    yield from session
                finally:
                    session.leave()


class _Session:
    """The state of one Consume stream. Neither records nor progress carry over to the next."""

    def __init__(
        self, stream: Stream[pb.ConsumeRequest, pb.ConsumeResponse], notices: Notices
    ) -> None:
        self._stream = stream
        self._notices = notices
        # Each batch with the index of its next record.
        self._batches = deque[tuple[pb.ConsumedBatch, int]]()
        self._unreported: Record | None = None
        self._turn_began = time.monotonic()

    def __iter__(self) -> Iterator[Record]:
        while True:
            # Frames come first, so that a revocation or failure does not wait behind the backlog.
            while self._stream.ready or not self._batches:
                if (frame := self._stream.receive()) is None:
                    return
                self._handle(frame)
            batch, index = self._batches.popleft()
            is_last = index + 1 == len(batch.records)
            if not is_last:
                self._batches.appendleft((batch, index + 1))
            record = decode(Record, batch.topic, batch.partition, batch.records[index])
            yield record
            self._unreported = record
            is_turn_over = time.monotonic() - self._turn_began >= REPORT_INTERVAL
            if is_last or is_turn_over:
                self._report()
            if is_turn_over:
                self._end_turn(record)

    def leave(self) -> None:
        """Commit and leave the group, from any thread. Has no effect after a stream failure."""
        self._stream.interrupt()
        self._report()
        self._stream.finish()

    def _handle(self, frame: pb.ConsumeResponse) -> None:
        match frame.WhichOneof("frame"):
            case "batch" if frame.batch.records:
                self._batches.append((frame.batch, 0))
            case "gap":
                # The broker sends it only after the partition's earlier records are processed.
                self._notices.gap(frame.gap)
                self._acknowledge(frame.gap.topic, frame.gap.partition, frame.gap.next_offset)
            case "open_transaction":
                self._notices.open_transaction(frame.open_transaction)
            case "assigned":
                self._drop(frame.assigned.partitions)
            case "revoking":
                self._drop(frame.revoking.partitions)
                released = pb.Released(partitions=frame.revoking.partitions)
                self._stream.send(pb.ConsumeRequest(released=released))

    def _end_turn(self, last: Record) -> None:
        """Move a partition's batches behind the others, which need not wait for its backlog."""
        served = (last.topic, last.partition)
        self._batches = deque(
            sorted(self._batches, key=lambda entry: (entry[0].topic, entry[0].partition) == served)
        )
        self._turn_began = time.monotonic()

    def _drop(self, partitions: Iterable[TopicPartition | PartitionOffset]) -> None:
        self._report()
        dropped = {(entry.topic, entry.partition) for entry in partitions}
        self._batches = deque(
            (batch, index)
            for batch, index in self._batches
            if (batch.topic, batch.partition) not in dropped
        )

    def _report(self) -> None:
        if last := self._unreported:
            self._acknowledge(last.topic, last.partition, last.offset + 1)
            self._unreported = None

    def _acknowledge(self, topic: str, partition: int, next_offset: int) -> None:
        offset = PartitionOffset(topic=topic, partition=partition, offset=next_offset)
        self._stream.send(pb.ConsumeRequest(processed=pb.Processed(offsets=[offset])))
