"""Runs the outbox against a model of a broker, with random faults and a virtual clock."""

import random
import unittest
from collections import deque
from dataclasses import dataclass, field
from unittest.mock import patch

from grpc import StatusCode

from naru import _encoding
from naru._errors import Error, TransientError
from naru._outbox import Entry, Outbox
from naru.v1.producer_pb2 import COMPRESSION_NONE, ProduceRequest, ProduceResponse

PARTITIONS = 3
BROKEN = TransientError("the connection is broken", StatusCode.UNAVAILABLE)
REJECTED = Error("a record is invalid", StatusCode.INVALID_ARGUMENT)


@dataclass
class ModelStream:
    """The broker continues to run its requests after the client has given up on it."""

    requests: deque[ProduceRequest] = field(default_factory=deque)
    responses: deque[ProduceResponse | Error] = field(default_factory=deque)
    failed_partitions: set[int] = field(default_factory=set)
    # The status of the first failure. The stream ends after the requests that it has started.
    failure: Error | None = None
    has_ended: bool = False


class ModelBroker:
    """A value is a record's number, and negative if it is invalid. A key is its partition."""

    def __init__(self, rng: random.Random) -> None:
        self.logs: list[list[int]] = [[] for _ in range(PARTITIONS)]
        self.max_records = 5
        self._rng = rng
        self._keys: dict[tuple[str, int], tuple[list[int], int]] = {}

    def step(self, stream: ModelStream) -> None:
        if stream.failure and not stream.has_ended and self._rng.random() < 0.3:
            stream.has_ended = True
            stream.responses.append(stream.failure)
        if stream.has_ended or not stream.requests:
            return
        request = stream.requests.popleft()
        response = ProduceResponse(records=[{"partition": int(r.key)} for r in request.records])
        for partition in {record.partition for record in response.records}:
            if partition in stream.failed_partitions:
                reason = "OPERATION_NOT_ATTEMPTED"
                response.errors.add(partition=partition, reason=reason, is_retriable=True)
            else:
                self._write(request, partition, response)
        stream.responses.append(response)
        stream.failed_partitions |= {error.partition for error in response.errors}
        if response.errors and not stream.failure:
            is_retriable = any(error.is_retriable for error in response.errors)
            stream.failure = BROKEN if is_retriable else REJECTED

    def _write(self, request: ProduceRequest, partition: int, response: ProduceResponse) -> None:
        indexes = [i for i, record in enumerate(request.records) if int(record.key) == partition]
        values = [int(request.records[index].value) for index in indexes]
        invalid = [
            {"index": index} for index, value in zip(indexes, values, strict=True) if value < 0
        ]
        fail, luck = response.errors.add, self._rng.random()
        if luck < 0.03:
            fail(partition=partition, is_retriable=True)
        elif len(values) > self.max_records:
            fail(partition=partition, reason="MESSAGE_TOO_LARGE")
        elif invalid:
            fail(partition=partition, reason="INVALID_RECORD", record_errors=invalid)
        else:
            log, key = self.logs[partition], (request.idempotency_key, partition)
            if key not in self._keys:
                self._keys[key] = (values, len(log))
                log += values
            stored, base = self._keys[key]
            if stored != values:
                fail(partition=partition, reason="INVALID_REQUEST")
            elif luck < 0.06:
                fail(partition=partition, is_retriable=True, is_outcome_unknown=True)
            for offset, index in enumerate(indexes, base):
                response.records[index].offset = offset


def entry_of(value: int, partition: int, *, is_explicit: bool = False) -> Entry:
    explicit = partition if is_explicit else None
    return _encoding.entry_of(b"%d" % value, b"%d" % partition, (), explicit, None)


def take_requests(outbox: Outbox, now: float) -> list[ProduceRequest]:
    return [ProduceRequest.FromString(request) for request in outbox.take_requests(now)]


class OutboxTest(unittest.TestCase):
    def test_writes_each_valid_record_once_and_in_order(self) -> None:
        most_in_flight = 0
        for seed in range(700):
            # The smaller limit makes batches of three records, which are then merged.
            limit = patch("naru._outbox.MAX_PARTITION_BYTES", 1 << 19 if seed % 2 else 250)
            with self.subTest(seed=seed), limit:
                most_in_flight = max(most_in_flight, self.simulate(seed))
        self.assertGreater(most_in_flight, 4)

    def simulate(self, seed: int) -> int:
        rng = random.Random(seed)
        broker, outbox, streams = ModelBroker(rng), Outbox("t", COMPRESSION_NONE), [ModelStream()]
        changes_limit, explicit_share = seed % 3 == 0, rng.choice([0, 0.5, 1])
        values = [-n if rng.random() < 0.05 else n for n in range(1, 81)]
        entries: list[Entry] = []
        now, in_flight, most_in_flight = 0.0, 0, 0
        while len(entries) < len(values) or outbox.batches:
            now += rng.uniform(0, 0.004)
            stream, luck = streams[-1], rng.random()
            ending: Error | None = None
            if luck < 0.3 and len(entries) < len(values):
                partition, is_explicit = rng.randrange(PARTITIONS), rng.random() < explicit_share
                entries.append(entry_of(values[len(entries)], partition, is_explicit=is_explicit))
                outbox.add(entries[-1])
            elif luck < 0.6:
                broker.step(rng.choice([stream, rng.choice(streams[-4:])]))
            elif luck < 0.7 and stream.responses:
                if isinstance(response := stream.responses.popleft(), Error):
                    ending = response
                else:
                    outbox.apply(response, now)
                    in_flight -= 1
            elif luck > 0.995:
                ending = BROKEN
            elif luck > 0.99 and changes_limit:
                broker.max_records = rng.randint(1, 8)
            if ending:
                outbox.end_stream(ending)
                streams.append(ModelStream())
                in_flight = 0
            for request in take_requests(outbox, now):
                streams[-1].requests.append(request)
                in_flight += 1
            most_in_flight = max(most_in_flight, in_flight)
            for batch in outbox.take_finished():
                self.assertTrue(all(entry.outcome for entry in batch.entries))
        self.assertEqual(outbox.size, 0)
        for stream in streams:
            for _ in range(len(stream.requests)):
                broker.step(stream)

        for log in broker.logs:
            self.assertEqual(log, sorted(set(log)))
        stored = {value for log in broker.logs for value in log}
        for value, entry in zip(values, entries, strict=True):
            if isinstance(entry.outcome, ProduceResponse):
                partition, offset = entry.location()
                self.assertEqual(broker.logs[partition][offset], value)
            else:
                # A valid record fails only if a limit has changed after a lost response.
                self.assertTrue(value < 0 or (changes_limit and entry.unknown), value)
                self.assertTrue(value not in stored or entry.unknown, value)
        return most_in_flight

    def test_does_not_wait_for_a_distant_broker_but_batches_behind_a_late_response(self) -> None:
        outbox = Outbox("t", COMPRESSION_NONE)

        def sent_at(now: float) -> list[int]:
            outbox.add(entry_of(1, 0))
            return [len(request.records) for request in take_requests(outbox, now)]

        self.assertEqual([sent_at(now) for now in (0, 0.01)], [[1], []])
        outbox.apply(ProduceResponse(records=[{}]), 0.06)
        self.assertEqual([sent_at(now) for now in (0.06, 0.061, 0.07, 0.13)], [[2], [], [2], [1]])
        self.assertEqual([sent_at(now) for now in (0.14, 0.15)], [[], []])


class SizeTest(unittest.TestCase):
    def largest_request(
        self, partitions: int, value: bytes, *, is_keyed: bool = True, round_trip: float = 0.01
    ) -> ProduceRequest:
        """Return the first request of a backlog, after keyed records have spread evenly."""
        outbox, rng = Outbox("t", COMPRESSION_NONE), random.Random(1)
        for _ in range(400):
            outbox.add(_encoding.entry_of(bytes(1000), b"k", (), None, None))
        [request] = take_requests(outbox, 0)
        records = [{"partition": rng.randrange(partitions)} for _ in request.records]
        outbox.apply(ProduceResponse(records=records), round_trip)
        while outbox.size < 6 << 20:
            outbox.add(_encoding.entry_of(value, b"k" if is_keyed else None, (), None, None))
        return take_requests(outbox, round_trip)[0]

    def test_grows_a_request_with_the_partitions_that_share_it(self) -> None:
        for partitions, least, most in ((1, 450, 512), (4, 900, 2048), (200, 3400, 4096)):
            size = self.largest_request(partitions, bytes(1000)).ByteSize() / 1024
            self.assertTrue(least <= size <= most, (partitions, size))

    def test_limits_the_number_of_small_records(self) -> None:
        self.assertIn(len(self.largest_request(200, b"").records), range(20_000, 30_001))

    def test_does_not_grow_for_records_without_keys_or_on_a_slow_link(self) -> None:
        keyless = self.largest_request(200, bytes(1000), is_keyed=False)
        slow = self.largest_request(200, bytes(1000), round_trip=3)
        self.assertLessEqual(max(keyless.ByteSize(), slow.ByteSize()), 512 * 1024)
