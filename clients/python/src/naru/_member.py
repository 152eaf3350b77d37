"""The state of a group member, which outlives its streams. It neither blocks nor locks.

A new stream starts at the committed offsets, which lag behind the application. The member
acknowledges the records that it has already finished, instead of handing them out again. It never
chooses a position itself, so it cannot move a commit back or pass a gap.
"""

import time
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TypeAlias

from naru._records import Record, decode
from naru.v1 import consumer_pb2 as pb
from naru.v1.record_pb2 import PartitionOffset, TopicPartition

REPORT_INTERVAL = 0.1

Item: TypeAlias = Record | pb.Gap | pb.OpenTransaction
_Partition: TypeAlias = tuple[str, int]


@dataclass(slots=True)
class _Progress:
    """The records of a partition that are finished, but may not be committed."""

    committed: int = 0
    # The offset after the last finished record, by `ConsumedBatch.origin`. The records that take
    # over these offsets after a truncation, or in a recreated topic, have another origin.
    ends: dict[str, int] = field(default_factory=dict)

    def commit(self, offset: int) -> None:
        self.committed = max(self.committed, offset)
        self.ends = {origin: end for origin, end in self.ends.items() if end > offset}


@dataclass(slots=True)
class _Batch:
    """Records of one partition, which are unfinished from `index` on."""

    partition: _Partition
    message: pb.ConsumedBatch
    progress: _Progress
    index: int = 0

    @property
    def is_repeat(self) -> bool:
        """Whether the next record was finished in an earlier delivery."""
        records, end = self.message.records, self.progress.ends.get(self.message.origin, 0)
        return self.index < len(records) and records[self.index].offset < end


@dataclass(slots=True)
class _Session:
    """The state that ends with a stream."""

    send: Callable[[pb.ConsumeRequest], None] = lambda _: None
    batches: deque[_Batch] = field(default_factory=deque)
    revoking: set[_Partition] = field(default_factory=set)
    # The last gap of each partition, until it is acknowledged.
    gaps: dict[_Partition, pb.Gap] = field(default_factory=dict)
    unreported: dict[_Partition, int] = field(default_factory=dict)


class Member:
    """Turns frames into items. The application takes one item at a time, and finishes it."""

    def __init__(self) -> None:
        self._session = _Session()
        self._progress = defaultdict[_Partition, _Progress](_Progress)
        # Notices outlive their stream, because the next one would not report a recreated topic.
        self._notices = deque[pb.Gap | pb.OpenTransaction]()
        self._running: _Batch | None = None
        self._turn_began = time.monotonic()

    def attach(self, send: Callable[[pb.ConsumeRequest], None]) -> None:
        self._session = _Session(send)

    def detach(self) -> None:
        self._session = _Session()

    def apply(self, frame: pb.ConsumeResponse) -> None:
        session = self._session
        match frame.WhichOneof("frame"):
            case "batch" if frame.batch.records:
                partition = (frame.batch.topic, frame.batch.partition)
                batch = _Batch(partition, frame.batch, self._progress[partition])
                session.batches.append(batch)
                if batch.is_repeat:
                    self._skip_repeats(partition)
            case "gap":
                # The broker sends it only after the partition's earlier records are processed.
                partition = (frame.gap.topic, frame.gap.partition)
                self._progress[partition] = _Progress(frame.gap.next_offset)
                session.gaps[partition] = frame.gap
                if frame.gap not in self._notices:
                    self._notices.append(frame.gap)
            case "open_transaction" if frame.open_transaction not in self._notices:
                self._notices.append(frame.open_transaction)
            case "auto_committed":
                for entry in frame.auto_committed.offsets:
                    self._progress[entry.topic, entry.partition].commit(entry.offset)
            case "assigned":
                for entry in frame.assigned.partitions:
                    self._assign((entry.topic, entry.partition), entry.offset)
            case "revoking":
                session.revoking.update((p.topic, p.partition) for p in frame.revoking.partitions)
                if self._running is None:
                    self._release()

    def take(self) -> Item | None:
        if self._notices:
            return self._notices.popleft()
        if not self._session.batches:
            return None
        batch = self._running = self._session.batches[0]
        return decode(Record, *batch.partition, batch.message.records[batch.index])

    def finish(self, item: Item) -> None:
        if isinstance(item, Record):
            self._finish_record(item.offset + 1)
        elif isinstance(item, pb.Gap):
            partition = (item.topic, item.partition)
            if self._session.gaps.get(partition) == item:
                del self._session.gaps[partition]
                self._acknowledge(partition, item.next_offset)

    def report(self) -> None:
        """Send the progress that the broker does not have yet."""
        unreported, self._session.unreported = self._session.unreported, {}
        for partition, next_offset in unreported.items():
            self._acknowledge(partition, next_offset)

    def _finish_record(self, next_offset: int) -> None:
        session, batch, self._running = self._session, self._running, None
        assert batch is not None
        if origin := batch.message.origin:
            batch.progress.ends[origin] = next_offset
        if session.batches and session.batches[0] is batch:
            session.unreported[batch.partition] = next_offset
            batch.index += 1
            if batch.index == len(batch.message.records):
                session.batches.popleft()
                self.report()
        else:
            self._skip_repeats(batch.partition)
        if time.monotonic() - self._turn_began >= REPORT_INTERVAL:
            self._end_turn(batch.partition)
        if session.revoking:
            self._release()

    def _skip_repeats(self, partition: _Partition) -> None:
        """Stop at the first unfinished record, because an acknowledgement covers all before it."""
        session = self._session
        for batch in session.batches:
            if batch.partition != partition:
                continue
            while batch.is_repeat:
                session.unreported[partition] = batch.message.records[batch.index].offset + 1
                batch.index += 1
            if batch.index < len(batch.message.records):
                break
        session.batches = deque(b for b in session.batches if b.index < len(b.message.records))
        self.report()

    def _end_turn(self, served: _Partition) -> None:
        """Move a partition's batches behind the others, which need not wait for its backlog."""
        self.report()
        session = self._session
        session.batches = deque(sorted(session.batches, key=lambda b: b.partition == served))
        self._turn_began = time.monotonic()

    def _assign(self, partition: _Partition, offset: int) -> None:
        self._drop(partition)
        # Someone has moved the group back, so that the records are processed again.
        if offset < self._progress[partition].committed:
            del self._progress[partition]
        self._progress[partition].commit(offset)

    def _release(self) -> None:
        self.report()
        partitions = sorted(self._session.revoking)
        for partition in partitions:
            self._drop(partition)
        released = [TopicPartition(topic=topic, partition=index) for topic, index in partitions]
        self._session.send(pb.ConsumeRequest(released=pb.Released(partitions=released)))

    def _drop(self, partition: _Partition) -> None:
        session = self._session
        session.batches = deque(b for b in session.batches if b.partition != partition)
        session.revoking.discard(partition)
        session.gaps.pop(partition, None)
        session.unreported.pop(partition, None)

    def _acknowledge(self, partition: _Partition, next_offset: int) -> None:
        offset = PartitionOffset(topic=partition[0], partition=partition[1], offset=next_offset)
        self._session.send(pb.ConsumeRequest(processed=pb.Processed(offsets=[offset])))
