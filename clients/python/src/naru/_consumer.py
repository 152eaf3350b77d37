"""Reads topics, with and without a group."""

import math
import threading
import time
from collections.abc import Generator
from queue import SimpleQueue

import grpc

from naru._cluster import Cluster, Retry
from naru._errors import Error
from naru._member import Item, Member
from naru._notices import Notices
from naru._records import Record, decode
from naru._stream import PROCESSING_TIMEOUT, EndOfStream, Stream
from naru.v1 import consumer_pb2 as pb
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub

_JOIN_TIMEOUT = 0.5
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
    consumer = _Consumer(cluster, start)
    with cluster.reader(consumer.close):
        try:
            consumer.thread.start()
            while (item := consumer.take()) is not None:
                if isinstance(item, Record):
                    yield item
                elif isinstance(item, pb.Gap):
                    notices.gap(item)
                else:
                    notices.open_transaction(item)
                consumer.finish(item)
        finally:
            consumer.close()


class _Consumer:
    """Shares a member between the application and a thread that keeps a stream open for it.

    Without that thread, the member's session could expire while the application handles a record.
    """

    def __init__(self, cluster: Cluster, start: pb.ConsumeStart) -> None:
        self.thread = threading.Thread(target=self._run, name="naru-consumer", daemon=True)
        self._cluster = cluster
        self._start = start
        self._timeout = start.processing_timeout.ToTimedelta().total_seconds() or PROCESSING_TIMEOUT
        self._member = Member()
        # Reentrant, and with queues instead of conditions, because signal handlers call `close`.
        self._lock = threading.RLock()
        self._changed = SimpleQueue[None]()
        self._finished = SimpleQueue[None]()
        self._stream: Stream[pb.ConsumeRequest, pb.ConsumeResponse] | None = None
        # When the current item is overdue. Infinite while the application has none.
        self._deadline = math.inf
        self._error: Exception | None = None
        self._closed = False

    def take(self) -> Item | None:
        """Wait for the next item. Return None after `close`."""
        while not self._closed:
            with self._lock:
                if (item := self._member.take()) is not None:
                    self._deadline = time.monotonic() + self._timeout
                    return item
                if self._error is not None:
                    raise self._error
            self._changed.get()
        return None

    def finish(self, item: Item) -> None:
        with self._lock:
            self._member.finish(item)
            self._deadline = math.inf
        _notify(self._finished)

    def close(self) -> None:
        """Commit and leave the group, from any thread. Between two streams, only stop."""
        with self._lock:
            self._closed = True
            self._member.report()
            stream = self._stream
        _notify(self._changed)
        _notify(self._finished)
        if stream is not None:
            stream.finish()
            # The thread closes its channel. It cannot if a signal handler's caller holds the lock.
            if self.thread is not threading.current_thread():
                self.thread.join(_JOIN_TIMEOUT)

    def _run(self) -> None:
        retry = Retry(self._cluster, f"consume in group {self._start.group}")
        try:
            while not self._closed:
                # If a member that hangs rejoined, it would take partitions from the healthy ones.
                if time.monotonic() >= self._deadline:
                    self._finished.get()
                    continue
                with (
                    retry.attempt() as channel,
                    Stream(ConsumerServiceStub(channel).Consume, retry, idle=_IDLE) as stream,
                ):
                    self._serve(stream)
        except Exception as error:
            with self._lock:
                self._error = error
            _notify(self._changed)

    def _serve(self, stream: Stream[pb.ConsumeRequest, pb.ConsumeResponse]) -> None:
        with self._lock:
            if self._closed:
                return
            self._stream = stream
            stream.send(pb.ConsumeRequest(start=self._start))
            self._member.attach(stream.send)
        try:
            while frame := stream.receive():
                with self._lock:
                    self._member.apply(frame)
                _notify(self._changed)
        except Error as error:
            with self._lock:
                # The group has removed the member, possibly because of the current item.
                if error.code is grpc.StatusCode.ABORTED and self._deadline < math.inf:
                    self._deadline = -math.inf
            if not self._closed:
                raise
        finally:
            with self._lock:
                self._stream = None
                self._member.detach()


def _notify(wakeups: SimpleQueue[None]) -> None:
    if wakeups.empty():
        wakeups.put(None)
