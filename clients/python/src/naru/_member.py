"""The state of a group member, which outlives its streams. It neither blocks nor locks.

The application *takes* records, and later *finishes* all of them at once. Only finished records are
reported to the broker, which commits them and *confirms* that. Times are monotonic seconds.

A new stream starts at the committed offsets, which lag behind the application. The member reports
the records that it has already finished, instead of handing them out again. It never chooses a
position itself, so it cannot move a commit back or pass a gap.

For example, the application has finished offset 4 and taken 5 when the broker stops, and the commit
is 3. The next stream delivers 3 to 9. The member reports 3 and 4 at once, and 5 when it is
finished. The application continues with 6.
"""

import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from naru._decoding import Records, records_of
from naru._records import Record
from naru.v1 import consumer_pb2 as pb
from naru.v1.record_pb2 import PartitionOffset, Position, TopicPartition

# How long the application gets the records of one partition while others have records too.
TURN_DURATION = 0.1
# How long after a change of the assignment a missing partition may still be assigned or confirmed.
ASSIGNMENT_TIMEOUT = 5.0
# Finished batches are reported once they are this share of the window, so that it stays filled.
REPORT_SHARE = 0.25

Partition = tuple[str, int]


@dataclass
class _Progress:
    """The records of a partition that are finished, but may not be committed."""

    committed: int = 0
    reported: int = 0
    # The offset after the last finished record, by `ConsumedBatch.origin`. The records that take
    # over these offsets after a truncation, or in a recreated topic, have another origin.
    ends: dict[str, int] = field(default_factory=dict)


@dataclass(slots=True)
class _Batch:
    """Records of one partition, which wait for the application from `index` on."""

    partition: Partition
    origin: str
    records: Records
    size: int
    is_window_full: bool
    progress: _Progress
    index: int = 0
    # Whether the current stream has delivered the batch, and waits for its report.
    is_current: bool = True
    # The last result of `peek`, after the indexes at which it starts and stops.
    peeked: tuple[int, int, list[Record]] = (0, 0, [])

    def peek(self, count: int) -> list[Record]:
        """Decode the next records, shortly before they are taken. This needs no lock.

        A whole window of decoded records would burden the garbage collector and the CPU's cache.
        """
        start = self.index
        stop = min(start + count, self.size)
        if self.peeked[:2] != (start, stop):
            self.peeked = (start, stop, self.records.decode(start, stop))
        return self.peeked[2]

    @property
    def is_repeat(self) -> bool:
        """Whether the next record was finished in an earlier delivery."""
        end = self.progress.ends.get(self.origin, 0)
        return self.index < self.size and end > 0 and self.records.offset_at(self.index) < end


@dataclass(slots=True)
class Cursor:
    """Lets a loop move through a batch without the member's lock.

    Before the application gets another of `records`, the loop checks the time against `ends_at`,
    and increments `index`. That finishes one record and takes the next, as `catch_up` finds later.
    """

    batch: _Batch
    records: Iterator[Record]
    index: int
    ends_at: float


@dataclass
class Seek:
    """A change of position, which is complete once the broker has applied and committed it."""

    is_applied: bool = False
    is_committed: bool = False
    # Whether the broker will say no more about it.
    has_ended: bool = False


@dataclass
class _Session:
    """The state that ends with a stream."""

    send: Callable[[pb.ConsumeRequest], None] = lambda _: None
    assigned: set[Partition] = field(default_factory=set)
    # When a partition that is not in `assigned` counts as lost.
    lost_at: float = math.inf
    batches: deque[_Batch] = field(default_factory=deque)
    # The number of records that wait in `batches`, and of the batches that have filled a window.
    record_count: int = 0
    full_count: int = 0
    # The number of records that were taken since the last report.
    taken_count: int = 0
    revoking: set[Partition] = field(default_factory=set)
    # The last gap of each partition, until it is acknowledged.
    gaps: dict[Partition, pb.Gap] = field(default_factory=dict)
    unreported: dict[Partition, int] = field(default_factory=dict)
    # The seeks that are not applied yet. Their partitions' records are from the old position.
    seeks: dict[Partition, Seek] = field(default_factory=dict)
    # For each Commit that has no response yet, the seek that it stores, if any.
    commits: deque[Seek | None] = field(default_factory=deque)

    def keep(self, batches: Iterable[_Batch]) -> None:
        self.batches = deque(b for b in batches if b.index < b.size)
        self.record_count = sum(b.size - b.index for b in self.batches)
        self.full_count = sum(b.is_window_full for b in self.batches)


class Member:
    """Turns frames into records and notices, and the application's progress into requests."""

    def __init__(self) -> None:
        # Notices outlive their stream, because the next one would not report a recreated topic.
        self.notices: deque[pb.Gap | pb.OpenTransaction] = deque()
        # Each batch from which unfinished records were taken, with the offset after the last one.
        self.taken: list[tuple[_Batch, int]] = []
        # The offset after the last finished record of each partition, until it is committed.
        self.unconfirmed: dict[Partition, int] = {}
        # Counts the times that a partition was lost with finished records that are not committed.
        self.loss_count = 0
        self._session = _Session()
        self._progress: defaultdict[Partition, _Progress] = defaultdict(_Progress)
        self._is_commit_urgent = False
        self._turn_ends = 0.0
        self._cursor: Cursor | None = None

    def attach(self, send: Callable[[pb.ConsumeRequest], None]) -> None:
        self._session = _Session(send)

    def detach(self) -> None:
        self._interrupt()
        for batch, _ in self.taken:
            batch.is_current = False
        for seek in filter(None, self._session.commits):
            seek.has_ended = True
        self._session = _Session()

    def is_ready(self, count: int) -> bool:
        """Whether there is a notice, or it is useless to wait any longer for `count` records."""
        session = self._session
        return bool(session.record_count >= count or session.full_count or self.notices)

    def may_seek(self, partition: Partition) -> bool:
        session = self._session
        is_owned = partition in session.assigned and partition not in session.revoking
        return is_owned and partition not in session.seeks

    def apply(self, frame: pb.ConsumeResponse, now: float) -> None:
        session = self._session
        kind = frame.WhichOneof("frame")
        self.catch_up()
        if kind in ("gap", "open_transaction", "assigned", "revoking"):
            self._interrupt()
        if kind == "batch":
            self._add_batch(frame.batch)
        elif kind == "gap":
            self._add_gap(frame.gap)
        elif kind == "open_transaction" and frame.open_transaction not in self.notices:
            self.notices.append(frame.open_transaction)
        elif kind == "auto_committed":
            for entry in frame.auto_committed.offsets:
                self._confirm((entry.topic, entry.partition), entry.offset)
        elif kind == "committed" and (seek := session.commits.popleft()):
            seek.is_committed, seek.has_ended = seek.is_applied, True
            session.seeks = {p: other for p, other in session.seeks.items() if other is not seek}
        elif kind == "assigned":
            session.lost_at = now + ASSIGNMENT_TIMEOUT
            for entry in frame.assigned.partitions:
                self._assign((entry.topic, entry.partition), entry.offset)
        elif kind == "revoking":
            session.revoking.update((p.topic, p.partition) for p in frame.revoking.partitions)
            self._release()
        elif kind == "revoked":
            session.lost_at = now + ASSIGNMENT_TIMEOUT
            session.assigned -= {(p.topic, p.partition) for p in frame.revoked.partitions}

    def tick(self, now: float, *, is_streaming: bool = False) -> None:
        """Report the progress so far, and give up on that of the partitions that are lost.

        While batches stream in, a report for each would cost more than the batch.
        """
        if not is_streaming or now >= self._turn_ends:
            self.catch_up()
            self.report()
        if now >= self._session.lost_at:
            for partition in self.unconfirmed.keys() - self._session.assigned:
                self.loss_count += 1
                del self.unconfirmed[partition]

    def upcoming(self, count: int) -> list[tuple[_Batch, int]]:
        """Return the batches that hold the next `count` records, each with the count for `peek`."""
        batches = []
        for batch in self._session.batches:
            if count <= 0:
                break
            batches.append((batch, count))
            count -= batch.size - batch.index
        return batches

    def take(self, count: int) -> list[Record]:
        """Return up to `count` records, or none while there is a notice, which may precede them."""
        assert not self.taken
        if self.notices:
            return []
        # This comes first, so that a KeyboardInterrupt during the slow part takes no record.
        parts = [(batch, batch.peek(rest)) for batch, rest in self.upcoming(count)]
        session = self._session
        records: list[Record] = []
        for batch, part in parts:
            batch.index += len(part)
            records += part
            self.taken.append((batch, part[-1].offset + 1))
            if batch.index == batch.size:
                session.full_count -= session.batches.popleft().is_window_full
        session.record_count -= len(records)
        session.taken_count += len(records)
        return records

    def finish(self, now: float) -> None:
        """Mark the taken records as finished."""
        self._end_cursor()
        if not self.taken:
            return
        session, taken = self._session, self.taken
        self.taken = []
        for batch, end in taken:
            self._finish_up_to(batch, end)
        window = session.taken_count + session.record_count
        is_report_due = session.taken_count >= REPORT_SHARE * window and any(
            batch.is_current and batch.index == batch.size for batch, _ in taken
        )
        if now >= self._turn_ends:
            # The other partitions need not wait for the backlog of this one.
            session.keep(sorted(session.batches, key=lambda b: b.partition == batch.partition))
            self._turn_ends = now + TURN_DURATION
            is_report_due = True
        if is_report_due:
            self.report()
        if session.revoking:
            self._release()

    def open_cursor(self) -> Cursor | None:
        """After `take(1)`, offer the next records for which `finish` and `take(1)` only move on.

        The cursor ends wherever they would do more, such as reporting or releasing.
        """
        batch, _ = self.taken[0]
        is_due = self._session.revoking or self.notices or not batch.is_current
        if batch.index + 1 < batch.size and not is_due:
            records = batch.records.iterate(batch.index, batch.size - 1)
            self._cursor = Cursor(batch, records, batch.index, self._turn_ends)
        return self._cursor

    def catch_up(self) -> None:
        """Account for the records that the cursor has passed."""
        if (cursor := self._cursor) is None or (index := cursor.index) == cursor.batch.index:
            return
        batch, session = cursor.batch, self._session
        self._finish_up_to(batch, batch.records.offset_at(index - 2) + 1)
        self.taken = [(batch, batch.records.offset_at(index - 1) + 1)]
        # The loop may have taken one more record just as its batch was dropped.
        if batch.is_current:
            session.record_count -= index - batch.index
            session.taken_count += index - batch.index
        batch.index = index

    def finish_notice(self) -> None:
        notice = self.notices.popleft()
        partition = (notice.topic, notice.partition)
        if isinstance(notice, pb.Gap) and self._session.gaps.get(partition) == notice:
            del self._session.gaps[partition]
            self._session.unreported[partition] = notice.next_offset
            self.report()

    def report(self) -> None:
        """Tell the broker which records are finished, so that it sends more."""
        session = self._session
        if not session.unreported:
            return
        offsets = [
            PartitionOffset(topic=topic, partition=index, offset=offset)
            for (topic, index), offset in session.unreported.items()
        ]
        for partition, offset in session.unreported.items():
            progress = self._progress[partition]
            progress.reported = max(progress.reported, offset)
        # Built first, so that a KeyboardInterrupt during that work leaves the report to `tick`.
        request = pb.ConsumeRequest(processed=pb.Processed(offsets=offsets))
        session.unreported, session.taken_count = {}, 0
        session.send(request)
        if self._is_commit_urgent:
            self._send_commit(None)

    def commit_now(self) -> None:
        """Ask for a commit, on later streams too, instead of waiting for the periodic one."""
        self.catch_up()
        if self.unconfirmed and not self._is_commit_urgent:
            self.report()
            self._is_commit_urgent = True
            self._send_commit(None)

    def seek(self, partition: Partition, to: Position) -> Seek:
        """Drop the partition's records, including taken ones, and ask for another position."""
        session = self._session
        self._end_cursor()
        self._drop(partition)
        self.taken = [(batch, end) for batch, end in self.taken if batch.partition != partition]
        self._reset(partition, 0)
        seek = session.seeks[partition] = Seek()
        name = TopicPartition(topic=partition[0], partition=partition[1])
        session.send(pb.ConsumeRequest(seek=pb.Seek(partition=name, to=to)))
        self._send_commit(seek)
        self._release()
        return seek

    def _interrupt(self) -> None:
        """Make a loop return to the member before its next record."""
        if self._cursor is not None:
            self._cursor.ends_at = -math.inf
            self.catch_up()

    def _end_cursor(self) -> None:
        self._interrupt()
        self._cursor = None

    def _finish_up_to(self, batch: _Batch, end: int) -> None:
        if batch.origin:
            batch.progress.ends[batch.origin] = end
        if batch.is_current:
            self._session.unreported[batch.partition] = self.unconfirmed[batch.partition] = end
        else:
            self._finish_outdated(batch, end)

    def _add_batch(self, message: pb.ConsumedBatch) -> None:
        session, partition = self._session, (message.topic, message.partition)
        records, progress = records_of(message.topic, message), self._progress[partition]
        if partition in session.seeks or not records.count:
            return
        batch = _Batch(
            partition, message.origin, records, records.count, message.is_window_full, progress
        )
        session.batches.append(batch)
        session.record_count += batch.size
        session.full_count += batch.is_window_full
        if batch.is_repeat:
            self._skip_repeats(partition)

    def _add_gap(self, gap: pb.Gap) -> None:
        # The broker sends it only after the partition's earlier records are processed.
        partition = (gap.topic, gap.partition)
        if partition in self._session.seeks:
            return
        self._reset(partition, gap.next_offset)
        self._session.gaps[partition] = gap
        if gap not in self.notices:
            self.notices.append(gap)

    def _assign(self, partition: Partition, offset: int) -> None:
        self._drop(partition)
        self._session.assigned.add(partition)
        if seek := self._session.seeks.pop(partition, None):
            seek.is_applied = True
        # Someone has moved the group back, so that the records are processed again.
        if offset < self._progress[partition].committed:
            self._reset(partition, offset)
        self._confirm(partition, offset)

    def _confirm(self, partition: Partition, offset: int) -> None:
        progress = self._progress[partition]
        progress.committed = offset
        progress.ends = {origin: end for origin, end in progress.ends.items() if end > offset}
        if self.unconfirmed.get(partition, math.inf) <= offset:
            # If this member has not reported its records, another one has handled them too.
            self.loss_count += self.unconfirmed.pop(partition) > progress.reported
        if not self.unconfirmed:
            self._is_commit_urgent = False

    def _reset(self, partition: Partition, offset: int) -> None:
        """Forget the progress of a partition whose position has jumped."""
        self._progress[partition] = _Progress(offset)
        self.unconfirmed.pop(partition, None)

    def _finish_outdated(self, batch: _Batch, end: int) -> None:
        """Finish records of an earlier stream, which this one has delivered or will deliver."""
        progress = self._progress[batch.partition]
        if batch.progress is not progress or not batch.origin or end <= progress.committed:
            self.loss_count += 1
        else:
            self.unconfirmed[batch.partition] = end
            self._skip_repeats(batch.partition)

    def _skip_repeats(self, partition: Partition) -> None:
        """Stop at the first unfinished record, because a report covers all before it."""
        session = self._session
        if any(batch.is_current and batch.partition == partition for batch, _ in self.taken):
            return
        for batch in session.batches:
            if batch.partition != partition:
                continue
            while batch.is_repeat:
                session.unreported[partition] = batch.records.offset_at(batch.index) + 1
                batch.index += 1
            if batch.index < batch.size:
                break
        session.keep(session.batches)
        self.report()

    def _release(self) -> None:
        """Complete a revocation, unless the next owner would repeat the taken records."""
        session = self._session
        if self.taken or not session.revoking:
            return
        self.report()
        partitions = sorted(session.revoking)
        for partition in partitions:
            self._drop(partition)
            session.assigned.discard(partition)
        session.lost_at = math.inf
        released = [TopicPartition(topic=topic, partition=index) for topic, index in partitions]
        session.send(pb.ConsumeRequest(released=pb.Released(partitions=released)))

    def _drop(self, partition: Partition) -> None:
        session = self._session
        for batch, _ in self.taken:
            batch.is_current &= batch.partition != partition
        if session.batches:
            session.keep(b for b in session.batches if b.partition != partition)
        session.revoking.discard(partition)
        session.gaps.pop(partition, None)
        session.unreported.pop(partition, None)

    def _send_commit(self, seek: Seek | None) -> None:
        self._session.commits.append(seek)
        self._session.send(pb.ConsumeRequest(commit=pb.Commit()))
