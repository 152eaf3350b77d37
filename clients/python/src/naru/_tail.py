"""Reads a topic without a group."""

from collections import deque
from collections.abc import Iterator

import grpc

from naru._cluster import Cluster, Retry
from naru._decoding import Records, records_of
from naru._notices import Notices
from naru._reader import Reader
from naru._records import Record
from naru._stream import EndOfStream, Stream
from naru._wait import Operation, run, until
from naru.v1 import consumer_pb2 as pb
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub

_Stream = Stream[None, pb.TailResponse]


class TailReader(Reader):
    """Stays one frame ahead of the application. A new stream continues after the last frame."""

    def __init__(self, cluster: Cluster, request: pb.TailRequest, notices: Notices) -> None:
        super().__init__(cluster, f"tail {request.topic}")
        # Records that a loop can have without waiting. At their end, it calls `next_record`.
        self.ready: Iterator[Record] = iter(())
        self._request = request
        request.incremental_cursor = True
        # The cursor after the last frame, split at its commas.
        self._cursor: list[str] = []
        self._notices = notices
        self._frames: deque[pb.TailResponse] = deque()
        self._has_batch = False

    def next_record(self) -> Operation[Record | None]:
        """Wait for a record. Return None after `stop`, or at the end of a bounded read."""
        if (record := next(self.ready, None)) is not None:
            return record
        self.start()
        self._has_batch = False
        self._changed.notify()
        while True:
            yield from until(
                self._changed, lambda: self._frames or self.is_stopping or self.has_ended
            )
            if self.is_stopping:
                return None
            if not self._frames:
                self.raise_error()
                return None
            frame = self._frames.popleft()
            self._changed.notify()
            for gap in frame.gaps:
                self._notices.deliver(gap)
            for transaction in frame.open_transactions:
                self._notices.deliver(transaction)
            if (records := records_of(self._request.topic, frame.batch)).count:
                self._has_batch = True
                self.ready = self._follow(records)
                return next(self.ready, None)

    def _follow(self, records: Records) -> Iterator[Record]:
        for record in records.iterate(0, records.count):
            if self.is_stopping:
                return
            yield record

    def is_busy(self) -> bool:
        return self._has_batch

    def _needs_stream(self) -> bool:
        return not self.is_stopping

    def _end(self) -> None:
        # Until a reader ends, its loop may produce with a client that is closed.
        run(until(self._changed, lambda: not self._has_batch or self._is_abandoned))
        super()._end()

    def _open(self, channel: grpc.Channel, retry: Retry) -> _Stream:
        stub = ConsumerServiceStub(channel)
        self._request.cursor = ",".join(self._cursor)
        return Stream(lambda _: stub.Tail(self._request), retry, read_ahead=2)

    def _serve(self, stream: _Stream) -> None:
        try:
            while not self.is_stopping:
                if (frame := stream.receive()) is not None:
                    if frame.cursor:
                        self._cursor = frame.cursor.split(",")
                    for update in frame.cursor_updates:
                        self._cursor[update.index] = update.item
                    self._frames.append(frame)
                    self._changed.notify()
                    run(until(self._changed, lambda: not self._frames or self.is_stopping))
        except EndOfStream:
            if not self._request.until_end:
                raise
