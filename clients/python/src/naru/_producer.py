"""Buffers records, and writes them in batches."""

import threading
from collections import deque
from concurrent.futures import Future
from typing import TypeAlias

from naru._cluster import Cluster, log
from naru._errors import Error, ProduceError
from naru._fork import Process
from naru._records import RecordMetadata
from naru._write import Entry, MissingPartition, write
from naru.v1.producer_pb2 import ProduceRequest
from naru.v1.record_pb2 import Record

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

    def __init__(self, unseen: _Unseen, process: Process) -> None:
        super().__init__()
        self._unseen = unseen
        self._process = process
        self.set_running_or_notify_cancel()

    def fail(self, error: ProduceError) -> None:
        self._unseen[self] = error
        self.set_exception(error)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._process.check()
        error = super().exception(timeout)
        self._unseen.pop(self, None)
        return error

    def result(self, timeout: float | None = None) -> RecordMetadata:
        self.exception(timeout)
        return super().result()


class _Batch:
    """The records of one request."""

    def __init__(self, topic: str, partition: int | None) -> None:
        # Raises in the caller's thread if the topic or partition cannot be encoded.
        ProduceRequest(topic=topic, partition=partition)
        self.topic = topic
        self.partition = partition
        self.entries: list[Entry] = []
        self.results: list[_Result] = []
        self.size = 0
        self.sealed = False
        self.failed = False
        self.settled = threading.Event()

    def accepts(self, partition: int | None, size: int) -> bool:
        fits = self.size + size <= MAX_BATCH_BYTES
        return fits and not self.sealed and partition == self.partition

    def write(self, cluster: Cluster) -> Error | None:
        """Give each record its outcome. Return an error that later batches would meet too."""
        try:
            write(cluster, self.topic, self.partition, self.entries)
        except Error as error:
            self.fail(error)
            return error
        except Exception as error:  # Whatever went wrong, the futures must complete.
            for entry in self.entries:
                entry.unknown = True
            self.fail(Error(repr(error)))
        first = self.entries[0].outcome
        return first if isinstance(first, MissingPartition) and self.partition is not None else None

    def fail(self, error: Error) -> None:
        self.sealed = self.failed = True
        for entry in self.entries:
            entry.outcome = entry.outcome or error

    def settle(self) -> None:
        for entry, result in zip(self.entries, self.results, strict=True):
            if isinstance(outcome := entry.outcome, Error):
                reason = f"topic {self.topic}: {outcome}"
                result.fail(ProduceError(reason, outcome.code, outcome_unknown=entry.unknown))
            else:
                assert outcome is not None
                result.set_result(outcome)
        self.settled.set()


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
        result = _Result(self._unseen, self._cluster.process)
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
            batch.entries.append(Entry(record))
            batch.results.append(result)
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
            if not batch.failed:
                self._write(batch, backlog)
            with self._space:
                self._buffered_bytes -= batch.size
                self._space.notify_all()
            # Futures run their callbacks here, so the lock must not be held.
            batch.settle()
            with self._space:
                backlog.popleft()

    def _write(self, batch: _Batch, backlog: deque[_Batch]) -> None:
        if error := batch.write(self._cluster):
            # An outage takes 100 seconds to fail a batch, and a missing topic or partition takes
            # two. The batches with the same destination must not each wait that long in turn.
            with self._space:
                for later in backlog:
                    if later.partition == batch.partition or type(error) is not MissingPartition:
                        later.fail(error)
        if errors := [entry.outcome for entry in batch.entries if isinstance(entry.outcome, Error)]:
            log.error("produce to %s failed: %s (records: %d)", batch.topic, errors[0], len(errors))
