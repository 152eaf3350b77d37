"""The operations of a member of a consumer group. Durations are in seconds."""

import math
import time
from collections.abc import Iterator

import grpc

from naru._admin import end_offset
from naru._cluster import Cluster, Retry
from naru._errors import Error
from naru._member import Cursor, Member, Partition
from naru._notices import Notices
from naru._reader import PROCESSING_TIMEOUT, Reader
from naru._records import Record, Start, check_integer, position
from naru._stream import Stream
from naru._wait import Operation, until
from naru.v1 import consumer_pb2 as pb
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub
from naru.v1.record_pb2 import Position

# The records per partition that the broker sends ahead. It also limits them to 8 MiB in total.
CREDIT_RECORDS = 20_000
# The time for a commit or a seek.
REQUEST_TIMEOUT = 30.0
_OVERDUE_CHECK_INTERVAL = 0.1

_Stream = Stream[pb.ConsumeRequest, pb.ConsumeResponse]


class GroupReader(Reader):
    """Shares a `Member` between the application and the reader's thread.

    One thread or task at a time may poll, commit and seek.
    """

    def __init__(self, cluster: Cluster, start: pb.ConsumeStart, notices: Notices) -> None:
        super().__init__(cluster, f"consume in group {start.group}")
        # Records that a loop can have without waiting. At their end, it calls `next_record`.
        self.ready: Iterator[Record] = iter(())
        self._start = start
        self._notices = notices
        self._timeout = start.processing_timeout.ToTimedelta().total_seconds() or PROCESSING_TIMEOUT
        self._member = Member()
        # When the taken records are overdue.
        self._deadline = math.inf
        self._has_polled_after_stop = False
        # Whether the taken record is from `next_record`.
        self._is_in_loop = False

    def poll(self, max_records: int, timeout: float) -> Operation[list[Record]]:
        self._check_poll(max_records, timeout)
        if self._has_polled_after_stop:
            raise RuntimeError("the consumer is closed")
        records = yield from self._collect(max_records, timeout)
        # The first poll cannot know of a close in another thread. A second one would spin.
        self._has_polled_after_stop = self.is_stopping and not records
        return records

    def next_batch(self, max_records: int, timeout: float) -> Operation[list[Record]]:
        """Like `poll`, but the time counts from the first record. Empty only after `stop`."""
        self._check_poll(max_records, timeout)
        while not self.is_stopping:
            yield from self._until_ready(1, math.inf)
            if records := (yield from self._collect(max_records, timeout)):
                return records
        return []

    def finish(self) -> None:
        """Mark the taken records as finished."""
        self._cluster.process.check()
        self._is_in_loop = False
        with self._lock:
            if not self._is_abandoned:
                self._member.finish(time.monotonic())
        if self.is_stopping:
            self._wake()

    def next_record(self) -> Operation[Record | None]:
        """Finish the record of a loop, and take the next. Return None only after `stop`."""
        if (record := next(self.ready, None)) is not None:
            return record
        self.finish_record()
        if not (records := (yield from self.next_batch(1, 0))):
            return None
        self._is_in_loop = True
        with self._lock:
            if (cursor := self._member.open_cursor()) is not None:
                self.ready = self._follow(cursor)
        return records[0]

    def finish_record(self) -> None:
        """Like `finish`, but leave the records of a poll to their commit."""
        if self._is_in_loop:
            self.finish()

    def _follow(self, cursor: Cursor) -> Iterator[Record]:
        """Each step finishes one record and takes the next.

        The member therefore always knows exactly what is finished, and a stop, seek or revocation
        applies from the next record on.
        """
        process, clock = self._cluster.process, time.monotonic
        for record in cursor.records:
            if clock() >= cursor.ends_at or self.is_stopping or process.is_known_inherited:
                return
            cursor.index += 1
            yield record

    def commit(self, wait: bool) -> Operation[None]:
        member = self._member
        loss_count = member.loss_count
        if self._is_abandoned and member.taken:
            raise RuntimeError("the consumer is closed, and its last records are not committed")
        self.finish()
        if wait:
            with self._lock:
                member.commit_now()
            deadline = time.monotonic() + REQUEST_TIMEOUT
            yield from until(
                self._changed, lambda: not member.unconfirmed or self.has_ended, deadline
            )
        self.raise_error()
        if wait and member.unconfirmed:
            reason = "the cluster has not confirmed it in time"
            raise self._commit_error(reason, grpc.StatusCode.DEADLINE_EXCEEDED)
        if wait and member.loss_count != loss_count:
            raise self._commit_error("the consumer has lost a partition", grpc.StatusCode.ABORTED)

    def seek(self, topic: str, index: int, to: int | Start) -> Operation[None]:
        if topic not in self._start.topics:
            raise ValueError(f"topic must be one of {list(self._start.topics)}, got {topic!r}")
        check_integer("partition", index, 0)
        if isinstance(to, int):
            check_integer("offset", to, 0, 2**63 - 1)
        target = Position(offset=to) if isinstance(to, int) else position(to)
        self.start()
        # The broker would commit any offset, and the group would skip the records up to it.
        end = yield from end_offset(self._cluster, topic, index)
        if target.offset > end:
            message = f"offset in {topic}/{index} must be <= {end}, got {target.offset}"
            raise Error(message, grpc.StatusCode.OUT_OF_RANGE)
        deadline = time.monotonic() + REQUEST_TIMEOUT
        while not (yield from self._try_seek((topic, index), target, deadline)):
            self.raise_error()
            if self.is_stopping:
                raise RuntimeError("the consumer is closed")
            if time.monotonic() >= deadline:
                reason = "the partition is not assigned to this consumer, or the cluster is down"
                message = f"cannot seek in {topic}/{index} within {REQUEST_TIMEOUT:g} s: {reason}"
                raise Error(message, grpc.StatusCode.DEADLINE_EXCEEDED)

    def _try_seek(self, partition: Partition, to: Position, deadline: float) -> Operation[bool]:
        member = self._member
        yield from until(
            self._changed, lambda: member.may_seek(partition) or self._is_over(), deadline
        )
        with self._lock:
            if not member.may_seek(partition):
                return False
            seek = member.seek(partition, to)
        yield from until(self._changed, lambda: seek.has_ended, deadline)
        return seek.is_committed

    def _check_poll(self, max_records: int, timeout: float) -> None:
        check_integer("max_records", max_records, 1)
        if not isinstance(timeout, (int, float)):
            raise TypeError(f"timeout must be a number of seconds, got {timeout!r}")
        if not timeout >= 0:
            raise ValueError(f"timeout must be >= 0, got {timeout}")
        self.start()
        self._check_finished()

    def _check_finished(self) -> None:
        if self.is_busy():
            raise RuntimeError(
                "the records of the previous poll are not committed: call commit() when they are "
                "finished, or raise max_records and timeout to get more at once"
            )

    def _collect(self, max_records: int, timeout: float) -> Operation[list[Record]]:
        # The broker counts the time that records wait here against the processing timeout.
        deadline = time.monotonic() + min(timeout, self._timeout / 2)
        member = self._member
        while True:
            yield from self._until_ready(max_records, deadline)
            with self._lock:
                batches = member.upcoming(max_records)
            # Without the lock, which a close in a signal handler would wait for.
            for batch, count in batches:
                batch.peek(count)
            with self._lock:
                if self.is_stopping:
                    return []
                if not member.notices:
                    self.raise_error()
                    self._check_finished()
                    self._deadline = time.monotonic() + self._timeout
                    return member.take(max_records)
            # If the callback raises, the notice stays, so that another poll cannot pass a gap.
            self._notices.deliver(member.notices[0])
            with self._lock:
                member.finish_notice()

    def _until_ready(self, count: int, deadline: float) -> Operation[bool]:
        member = self._member
        if member.is_ready(count):
            return True
        with self._lock:
            member.report()
        return (
            yield from until(
                self._changed, lambda: member.is_ready(count) or self._is_over(), deadline
            )
        )

    def _is_over(self) -> bool:
        return self.is_stopping or self.has_ended

    def _commit_error(self, reason: str, code: grpc.StatusCode) -> Error:
        outcome = "Its records may be handled twice"
        return Error(f"a commit of group {self._start.group} has failed: {reason}. {outcome}", code)

    def is_busy(self) -> bool:
        return bool(self._member.taken)

    def _is_confirmed(self) -> bool:
        self._member.catch_up()
        return not self._member.unconfirmed

    def _needs_stream(self) -> bool:
        # If a member that hangs rejoined, it would take partitions from the healthy ones.
        while self.is_busy() and time.monotonic() >= self._deadline:
            if self.is_stopping:
                return False
            time.sleep(_OVERDUE_CHECK_INTERVAL)
        return super()._needs_stream()

    def _open(self, channel: grpc.Channel, retry: Retry) -> _Stream:
        return Stream(ConsumerServiceStub(channel).Consume, retry, idle=pb.ConsumeRequest(idle={}))

    def _serve(self, stream: _Stream) -> None:
        member = self._member
        stream.send(pb.ConsumeRequest(start=self._start))
        with self._lock:
            member.attach(stream.send)
        try:
            frame = None
            while self._handle(frame):
                self._changed.notify()
                frame = stream.receive()
        except Error as error:
            # The group has removed the member, possibly because of the taken records.
            if error.code is grpc.StatusCode.ABORTED:
                self._deadline = -math.inf
            raise
        finally:
            with self._lock:
                member.detach()
            self._changed.notify()
        stream.finish()

    def _handle(self, frame: pb.ConsumeResponse | None) -> bool:
        """Return whether the stream is still needed."""
        with self._lock:
            now = time.monotonic()
            if frame is not None:
                self._member.apply(frame, now)
            self._member.tick(now, is_streaming=frame is not None and frame.HasField("batch"))
            if self.is_stopping:
                self._member.commit_now()
            return not self._may_end()
