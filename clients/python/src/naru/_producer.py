"""Batches records, and writes each batch exactly once. Durations are in seconds."""

import threading
import uuid
from collections import deque
from concurrent.futures import Future
from typing import TypeAlias

import grpc

from naru._cluster import Cluster, Retry, log
from naru._errors import Error, ProduceError, TransientError, classify
from naru._records import RecordMetadata
from naru._stream import EndOfStream
from naru.v1.producer_pb2 import ProduceRequest
from naru.v1.producer_pb2_grpc import ProducerServiceStub
from naru.v1.record_pb2 import Record

ATTEMPT_TIMEOUT = 5.0
# The last attempt must end within the two minutes for which brokers remember an idempotency key.
DELIVERY_TIMEOUT = 100.0

# Covers a record's framing in the log, and keeps a batch below the limit of 10,000 records.
RECORD_OVERHEAD_BYTES = 64
MAX_BATCH_BYTES = 512 * 1024
MAX_BUFFERED_BYTES = 8 * 1024 * 1024
# Brokers reject requests above 16 MiB with RESOURCE_EXHAUSTED, which would be retried in vain.
MAX_RECORD_BYTES = 16 * 1024 * 1024 - 1024
MAX_UNSEEN_FAILURES = 100_000

_Unseen: TypeAlias = dict[Future[RecordMetadata], ProduceError]


class _Result(Future[RecordMetadata]):
    """A future that removes its failure from `unseen` when the application looks at it."""

    def __init__(self, unseen: _Unseen) -> None:
        super().__init__()
        self._unseen = unseen
        self.set_running_or_notify_cancel()

    def fail(self, error: ProduceError) -> None:
        self._unseen[self] = error
        self.set_exception(error)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        error = super().exception(timeout)
        self._unseen.pop(self, None)
        return error

    def result(self, timeout: float | None = None) -> RecordMetadata:
        self.exception(timeout)
        return super().result()


class _Batch:
    """One request, and what its attempts have revealed about each record."""

    def __init__(self, topic: str, partition: int | None) -> None:
        key = str(uuid.uuid4())
        self.request = ProduceRequest(topic=topic, partition=partition, idempotency_key=key)
        self.partition = partition
        self.records: list[tuple[Record, _Result]] = []
        self.size = 0
        self.sealed = False
        self.settled = threading.Event()
        # By record index.
        self._written: dict[int, RecordMetadata] = {}
        self._rejections: dict[int, str] = {}
        self._unknown: set[int] = set()

    def accepts(self, partition: int | None, size: int) -> bool:
        fits = self.size + size <= MAX_BATCH_BYTES
        return fits and not self.sealed and partition == self.partition

    def write(self, cluster: Cluster) -> Error | None:
        """Like `_send`, but halve the records that are too large for the topic together."""
        error = self._send(cluster)
        rest = [index for index in range(len(self.records)) if index not in self._written]
        too_large = all(self._rejections.get(i, "").startswith("MESSAGE_TOO_LARGE") for i in rest)
        if len(rest) < 2 or not too_large or self._unknown.intersection(rest):
            return error
        self._rejections.clear()
        for half in (rest[: len(rest) // 2], rest[len(rest) // 2 :]):
            part = _Batch(self.request.topic, self.partition)
            part.records = [self.records[index] for index in half]
            error = part.write(cluster)
            self._written |= {half[i]: location for i, location in part._written.items()}
            self._rejections |= {half[i]: reason for i, reason in part._rejections.items()}
            self._unknown |= {half[i] for i in part._unknown}
            if error:
                break
        return error

    def _send(self, cluster: Cluster) -> Error | None:
        """Send the request until all records are written, or return why some are not."""
        retry = Retry(cluster, f"produce to {self.request.topic}", DELIVERY_TIMEOUT)
        self.request.records.extend(record for record, _ in self.records)
        try:
            while len(self._written) < len(self.records):
                with retry.attempt() as channel:
                    self._attempt(channel, retry)
        except Error as error:
            return error
        except Exception as error:  # Whatever went wrong, the futures must complete.
            self._unknown.update(range(len(self.records)))
            return Error(repr(error))
        return None

    def settle(self, error: Error | None) -> None:
        for index, (_, result) in enumerate(self.records):
            if error is None or index in self._written:
                result.set_result(self._written[index])
            else:
                reason = f"topic {self.request.topic}: {self._rejections.get(index, error)}"
                result.fail(
                    ProduceError(reason, error.code, outcome_unknown=index in self._unknown)
                )
        self.settled.set()

    def _attempt(self, channel: grpc.Channel, retry: Retry) -> None:
        # Unlike Produce, ProduceStream returns the offsets of a request that fails in part.
        method = ProducerServiceStub(channel).ProduceStream
        call = method(iter([self.request]), timeout=retry.timeout(ATTEMPT_TIMEOUT))
        response = None
        ending: Error = EndOfStream()
        try:
            response = next(call, None)
            next(call, None)  # Waits for the status.
        except grpc.RpcError as status:
            ending = classify(status)
        if response is None:
            self._rejections.clear()
            if isinstance(ending, TransientError):
                self._unknown.update(range(len(self.records)))
            raise ending

        retry.responded()
        errors = {error.partition: error for error in response.errors}
        for index, record in zip(range(len(self.records)), response.records, strict=True):
            if (error := errors.get(record.partition)) is None:
                self._written[index] = RecordMetadata(
                    self.request.topic, record.partition, record.offset
                )
                continue
            self._rejections[index] = f"{error.reason}: {error.message}"
            if error.is_outcome_unknown:
                self._unknown.add(index)
        if errors:
            cause = max(errors.values(), key=lambda error: error.is_retriable)
            raise (TransientError if cause.is_retriable else Error)(cause.message, ending.code)


class _Sender(threading.Thread):
    """Sends the batches of one topic, and runs the callbacks of their futures."""


class Producer:
    """Each topic with a backlog has one thread. Sending one batch at a time keeps the order."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._space = threading.Condition()
        self._backlogs: dict[str, deque[_Batch]] = {}
        self._buffered_bytes = 0
        self._unseen: _Unseen = {}

    def produce(self, topic: str, partition: int | None, record: Record) -> Future[RecordMetadata]:
        if len(self._unseen) >= MAX_UNSEEN_FAILURES:
            self._raise_unseen()
        size = record.ByteSize() + RECORD_OVERHEAD_BYTES
        if size > MAX_RECORD_BYTES:
            raise ValueError(f"a record must have at most {MAX_RECORD_BYTES} bytes, got {size}")
        result = _Result(self._unseen)
        with self._space:
            self._space.wait_for(lambda: self._buffered_bytes < MAX_BUFFERED_BYTES)
            self._cluster.check_open()
            backlog = self._backlogs.get(topic)
            if backlog is None:
                backlog = deque()
                # Not a daemon: a program that exits without `close` still writes its records.
                _Sender(target=self._send, args=(topic, backlog), daemon=False).start()
                self._backlogs[topic] = backlog
            # A record may pass only the batches that name another partition.
            ahead = (
                b
                for b in reversed(backlog)
                if partition is None or b.partition in (partition, None)
            )
            batch = next(ahead, None)
            if batch is None or not batch.accepts(partition, size):
                backlog.append(batch := _Batch(topic, partition))
            batch.size += size
            self._buffered_bytes += size
            batch.records.append((record, result))
        return result

    def flush(self) -> None:
        if isinstance(threading.current_thread(), _Sender):
            raise RuntimeError("a callback must not flush: it would wait for itself")
        with self._space:
            batches = [backlog[-1] for backlog in self._backlogs.values() if backlog]
        for batch in batches:
            batch.settled.wait()
        self._raise_unseen()

    def _raise_unseen(self) -> None:
        if failures := self._unseen.copy():
            for result in failures:
                self._unseen.pop(result, None)
            error = max(failures.values(), key=lambda error: error.outcome_unknown)
            error.add_note(f"Failed records: {len(failures)}")
            raise error

    def _send(self, topic: str, backlog: deque[_Batch]) -> None:
        while True:
            with self._space:
                if not backlog:
                    if self._backlogs.get(topic) is backlog:
                        del self._backlogs[topic]
                    return
                batch = backlog[0]
                batch.sealed = True
            error = batch.write(self._cluster)
            with self._space:
                # The records behind a failed one fail too, so that they do not overtake it.
                done = list(backlog) if error else [batch]
                for finished in done:
                    finished.sealed = True
                self._buffered_bytes -= sum(batch.size for batch in done)
                self._space.notify_all()
            # Futures run their callbacks here, so the lock must not be held.
            batch.settle(error)
            if error:
                log.error("produce to %s failed: %s", topic, error)
                for later in done[1:]:
                    later.settle(Error(f"an earlier record failed: {error}", error.code))
            with self._space:
                for _ in done:
                    backlog.popleft()
