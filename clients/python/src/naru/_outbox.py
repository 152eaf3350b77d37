"""Writes the records of one topic exactly once and in order. It neither blocks nor locks.

Records are collected in *batches*, and each batch is sent as a request with an idempotency key.
Several requests are in flight on one stream. The broker writes each partition in their order, and
writes no more to a partition after a failure in it, though it may still write to the others. The
stream then ends, and the requests that have not fully succeeded are sent again on the next one,
unchanged and in order. Their keys prevent duplicates.

A broker stores all the records that a request has for one partition, or none. If it rejects them
for their content, they are sent again in *parts*: without the records that it has named, or else in
halves. The parts take the place of their request, ahead of the later batches.

A rejection does not prove that an earlier attempt, whose response was lost, has stored nothing: the
topic's limits may have changed in between. The parts then keep the idempotency key of that attempt.
A partition stores one batch per key, so at most one of the two is written.

Times are monotonic seconds.
"""

import math
import uuid
from collections import Counter, defaultdict, deque
from collections.abc import Iterator
from dataclasses import dataclass

import grpc

from naru._errors import Error, TransientError
from naru.v1 import producer_pb2 as pb

# What a request should have for one partition: half of the default `max.message.bytes`.
MAX_PARTITION_BYTES = 512 * 1024
# A partition takes one batch per round trip, so a request for many partitions must be larger.
MAX_BATCH_BYTES = 4 * 1024 * 1024
# Records and headers. Each has up to two of the 100,000 elements that brokers accept in a request.
MAX_BATCH_COUNT = 30_000
# Covers a record's framing in the log.
RECORD_OVERHEAD_BYTES = 64
# A request grows only to what the link carries in this time, so that none is too large to retry.
TRANSFER_TIME = 2.0
# The records of a response that show how the keys spread.
_SAMPLE_COUNT = 64
MAX_IN_FLIGHT = 16
# Behind a late response, this many keep a broker busy. The other batches wait, and are merged.
MAX_IN_FLIGHT_WHEN_LATE = 3
# The shortest time between two requests, unless the second is full or nothing is in flight.
LINGER = 0.005
# A response is late after this multiple of the shortest round trip.
LATENESS = 1.25
# The last attempt must end within the two minutes for which brokers remember an idempotency key.
DELIVERY_TIMEOUT = 100.0

_CONTENT_ERRORS = {
    "INVALID_RECORD",
    "INVALID_TIMESTAMP",
    "MESSAGE_TOO_LARGE",
    "RECORD_LIST_TOO_LARGE",
}


class Entry:
    """A record, with its `outcome` once that is known: a response with its offset, or an error.

    Args:
        is_hashed: Whether the key selects the partition.
        data: The record, serialized as a field of a request.
        size: The bytes that it counts for in a batch.
        count: One for the record, and one for each header.
    """

    __slots__ = (
        "count",
        "data",
        "index",
        "is_hashed",
        "is_settled",
        "outcome",
        "partition",
        "size",
        "unknown",
    )

    def __init__(
        self, partition: int | None, is_hashed: bool, data: bytes, size: int, count: int
    ) -> None:
        self.partition = partition
        self.is_hashed = is_hashed
        self.data = data
        self.size = size
        self.count = count
        self.outcome: pb.ProduceResponse | Error | None = None
        # The position of the record in that response.
        self.index = 0
        # Whether an attempt that was not acknowledged may have stored the record.
        self.unknown = False
        # Whether the application may see the outcome.
        self.is_settled = False

    def location(self) -> tuple[int, int]:
        """Return the partition and the offset of a record that was written."""
        assert isinstance(self.outcome, pb.ProduceResponse)
        record = self.outcome.records[self.index]
        return record.partition, record.offset


@dataclass(slots=True)
class Batch:
    entries: list[Entry]
    size: int
    count: int
    # Whether keys select the partitions of all its records.
    is_hashed: bool
    # The number of its requests that are queued or in flight.
    request_count: int = 1


class _Key:
    """An idempotency key, and the time until which it is safe to use."""

    def __init__(self, now: float) -> None:
        self.value = str(uuid.uuid4())
        self.deadline = now + DELIVERY_TIMEOUT


@dataclass
class _Rejection:
    """The entries that a partition has rejected together, and the key of their last attempt."""

    entries: list[Entry]
    key: _Key


@dataclass(eq=False, slots=True)
class _Request:
    batch: Batch
    partition: int | None
    entries: list[Entry]
    # Set for a part.
    rejection: _Rejection | None = None
    # Set before the first attempt, after which the request does not change.
    key: _Key | None = None
    message: bytes = b""
    sent_at: float = 0.0


class Outbox:
    def __init__(self, topic: str, compression: pb.Compression) -> None:
        # The size of the batches that `take_finished` has not returned yet.
        self.size = 0
        self.batches: deque[Batch] = deque()
        # The shortest round trip since the last failure.
        self.round_trip: float | None = None
        self._topic = topic
        self._compression = compression
        # The size up to which batches that spread over the partitions are merged.
        self._hashed_limit = MAX_PARTITION_BYTES
        self._queue: deque[_Request] = deque()
        self._in_flight: deque[_Request] = deque()
        # The requests of the current stream that have failed, with their responses.
        self._failed: list[tuple[_Request, pb.ProduceResponse]] = []
        self._response_count = 0

    @property
    def has_failed(self) -> bool:
        """Whether the broker is about to end the current stream."""
        return bool(self._failed)

    def add(self, entry: Entry) -> None:
        partition = entry.partition
        # A record may pass only the requests that name another partition.
        for request in reversed(self._queue):
            if request.partition == partition:
                batch = request.batch
                size, count = batch.size + entry.size, batch.count + entry.count
                is_open = request.key is None and request.rejection is None
                if is_open and size <= MAX_PARTITION_BYTES and count <= MAX_BATCH_COUNT:
                    request.entries.append(entry)
                    batch.size, batch.count = size, count
                    if not entry.is_hashed:
                        batch.is_hashed = False
                    self.size += entry.size
                    return
                break
            if partition is None or request.partition is None:
                break
        batch = Batch([entry], entry.size, entry.count, entry.is_hashed)
        self.batches.append(batch)
        self._queue.append(_Request(batch, partition, batch.entries))
        self.size += entry.size

    def is_expired(self, now: float) -> bool:
        """Whether the retries of the oldest request have run out. Call it before each stream."""
        return bool(self._queue) and now >= self._seal_next(now).deadline

    def next_send_time(self, now: float) -> float:
        """When to send the next request, or infinity if that depends on a response.

        A distant client must not wait for one response before it sends more. But a partition takes
        the requests one by one, so many small ones would only queue up at the broker. A late
        response shows such a queue, and the next batch then keeps growing instead.
        """
        if not self._queue or self._failed:
            return math.inf
        request = self._queue[0]
        if request.key is not None and now >= request.key.deadline:
            return math.inf
        if not self._in_flight:
            return now
        oldest, newest = self._in_flight[0], self._in_flight[-1]
        # The key of a part depends on the outcome of the previous one.
        if self.round_trip is None or newest.rejection or len(self._in_flight) >= MAX_IN_FLIGHT:
            return math.inf
        if request.key is not None:
            return now
        late_at = oldest.sent_at + LATENESS * self.round_trip
        if self._mergeable_count() < len(self._queue):
            is_busy = now >= late_at and len(self._in_flight) >= MAX_IN_FLIGHT_WHEN_LATE
            return math.inf if is_busy and request.batch.is_hashed else now
        due = max(now, newest.sent_at + LINGER)
        return due if due < late_at else math.inf

    def take_requests(self, now: float) -> Iterator[bytes]:
        """Yield the serialized requests that are due, which the caller must send."""
        while self.next_send_time(now) <= now and not self.is_expired(now):
            request = self._queue.popleft()
            request.sent_at = now
            self._in_flight.append(request)
            yield request.message

    def apply(self, response: pb.ProduceResponse, now: float) -> None:
        request = self._in_flight[0]
        if len(response.records) != len(request.entries):
            raise ValueError(
                f"expected {len(request.entries)} offsets, got {len(response.records)}"
            )
        self._in_flight.popleft()
        self._response_count += 1
        if response.errors:
            _apply_failure(request.entries, response)
            self._failed.append((request, response))
            return
        for index, entry in enumerate(request.entries):
            entry.outcome = response
            entry.index = index
        if request.partition is None and request.batch.size >= MAX_PARTITION_BYTES / 4:
            self._hashed_limit = _hashed_limit(request.batch, now - request.sent_at)
        request.batch.request_count -= 1
        self.round_trip = min(self.round_trip or math.inf, now - request.sent_at)
        if request.rejection:
            for entry in request.rejection.entries:
                entry.unknown = False

    def end_stream(self, ending: Error) -> TransientError | None:
        """Queue the requests that have not succeeded. Return an error if a retry should wait."""
        failed, unanswered = self._failed, list(self._in_flight)
        is_alone = self._response_count == 0 and len(unanswered) == 1
        self._failed, self._in_flight, self._response_count = [], deque(), 0
        if not failed and not unanswered:
            return None
        self.round_trip, self._hashed_limit = None, MAX_PARTITION_BYTES
        self._queue.extendleft(reversed(unanswered))
        if is_alone and not isinstance(ending, TransientError):
            is_topic_missing = ending.code is grpc.StatusCode.NOT_FOUND
            self._fail(list(self._queue) if is_topic_missing else unanswered, ending)
            return None
        # After a failed response, the broker has answered every request that it had started. Any
        # other ending, such as a revoked permission, may have cut them off. The next stream starts
        # with a single request, so that a permanent error can be attributed.
        if not failed or isinstance(ending, TransientError):
            for request in unanswered:
                for entry in request.entries:
                    entry.unknown = True
        if not failed:
            return ending if isinstance(ending, TransientError) else None
        # Only the first failure counts: the later requests were probably skipped because of it.
        causes = [self._retry(*failure, ending.code) for failure in reversed(failed)]
        return causes[-1]

    def fail_all(self, error: Error) -> None:
        """Give up. Later batches would only meet the same error, each after the same time."""
        self.end_stream(TransientError(str(error), error.code))
        self._fail(list(self._queue), error)

    def take_finished(self) -> Iterator[Batch]:
        """Yield the batches whose entries all have their final outcome, in order."""
        while self.batches and self.batches[0].request_count == 0:
            batch = self.batches.popleft()
            self.size -= batch.size
            yield batch

    def _mergeable_count(self) -> int:
        """Return how many requests, from the first of the queue on, can be sent as one."""
        size = count = 0
        for index, request in enumerate(self._queue):
            size += request.batch.size
            count += request.batch.count
            is_new = request.key is None and request.rejection is None
            fits = size <= self._hashed_limit and count <= MAX_BATCH_COUNT
            if not (is_new and fits and request.batch.is_hashed):
                return max(index, 1)
        return len(self._queue)

    def _merge_next(self) -> None:
        """Move later batches into the next one. They remain, empty, and finish after it."""
        first, *others = [self._queue.popleft() for _ in range(self._mergeable_count())]
        self._queue.appendleft(first)
        for batch in (other.batch for other in others):
            first.entries += batch.entries
            first.batch.size += batch.size
            batch.entries, batch.size, batch.request_count = [], 0, 0

    def _seal_next(self, now: float) -> _Key:
        request = self._queue[0]
        if request.key is not None:
            return request.key
        self._merge_next()
        rejection = request.rejection
        in_doubt = rejection is not None and any(entry.unknown for entry in request.entries)
        key = request.key = rejection.key if rejection and in_doubt else _Key(now)
        if rejection and not in_doubt:
            # What is written under the new key says nothing about the earlier parts.
            rejection.entries = [entry for entry in rejection.entries if entry.outcome is None]
            rejection.key = key
        head = pb.ProduceRequest(
            topic=self._topic,
            partition=request.partition,
            idempotency_key=key.value,
            compression=self._compression,
            is_replacement=in_doubt,
        )
        request.message = b"".join([head.SerializeToString(), *[e.data for e in request.entries]])
        return key

    def _retry(
        self, request: _Request, response: pb.ProduceResponse, code: grpc.StatusCode
    ) -> TransientError | None:
        """Put a failed request, or the parts that replace it, at the front of the queue."""
        errors = {error.partition: error for error in response.errors}
        failed: defaultdict[int, dict[int, Entry]] = defaultdict(dict)
        for index, (entry, record) in enumerate(
            zip(request.entries, response.records, strict=True)
        ):
            if entry.outcome is None:
                failed[record.partition][index] = entry
        for partition in failed:
            if (error := errors[partition]).is_retriable:
                self._queue.appendleft(request)
                return TransientError(f"{error.reason}: {error.message}", code)
        assert request.key is not None
        for partition, entries in failed.items():
            error = errors[partition]
            rejection = request.rejection or _Rejection(list(entries.values()), request.key)
            for part in reversed(_split(entries, error, code)):
                request.batch.request_count += 1
                self._queue.appendleft(_Request(request.batch, partition, part, rejection))
            # A broker waits two seconds for a missing partition, for each request in turn.
            if error.reason == "UNKNOWN_TOPIC_OR_PARTITION" and request.partition is not None:
                same = [later for later in self._queue if later.partition == partition]
                self._fail(same, Error(f"{error.reason}: {error.message}", code))
        request.batch.request_count -= 1
        return None

    def _fail(self, requests: list[_Request], error: Error) -> None:
        for request in requests:
            request.batch.request_count -= 1
            for entry in request.entries:
                entry.outcome = entry.outcome or error
        failed = set(requests)
        self._queue = deque(request for request in self._queue if request not in failed)


def _apply_failure(entries: list[Entry], response: pb.ProduceResponse) -> None:
    errors = {error.partition: error for error in response.errors}
    for index, (entry, record) in enumerate(zip(entries, response.records, strict=True)):
        if (error := errors.get(record.partition)) is None:
            entry.outcome, entry.index = response, index
        elif error.is_outcome_unknown and entry.outcome is None:
            entry.unknown = True


def _hashed_limit(written: Batch, duration: float) -> int:
    """Return the size at which a batch like this one would fill its busiest partition."""
    sizes = Counter[int]()
    for entry in written.entries[:: math.ceil(len(written.entries) / _SAMPLE_COUNT)]:
        sizes[entry.location()[0]] += entry.size
    filling = MAX_PARTITION_BYTES * sizes.total() / max(sizes.values())
    transferable = written.size * TRANSFER_TIME / max(duration, 1e-6)
    return max(MAX_PARTITION_BYTES, int(min(filling, transferable, MAX_BATCH_BYTES)))


def _split(
    entries: dict[int, Entry], error: pb.ProduceError, code: grpc.StatusCode
) -> list[list[Entry]]:
    """Fail the entries that are to blame, and group the others. Keys are indexes in the request."""
    for invalid in error.record_errors:
        if entry := entries.get(invalid.index):
            entry.outcome = Error(f"{error.reason}: {invalid.message}", code)
    rest = [entry for entry in entries.values() if entry.outcome is None]
    if len(rest) < len(entries):
        return [rest] if rest else []
    if len(rest) > 1 and error.reason in _CONTENT_ERRORS:
        return [rest[: len(rest) // 2], rest[len(rest) // 2 :]]
    for entry in rest:
        entry.outcome = Error(f"{error.reason}: {error.message}", code)
    return []
