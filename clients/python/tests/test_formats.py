"""Compares the library's own encoder and decoder with protobuf, on random records."""

import dataclasses
import pickle
import random
import struct
import unittest
from datetime import UTC, datetime, timedelta

from google.protobuf.wrappers_pb2 import UInt32Value

import naru
from naru._decoding import records_of
from naru._encoding import entry_of
from naru.v1.producer_pb2 import ProduceRequest
from naru.v1.record_pb2 import PartitionRecords

# Around the lengths at which a varint, or a zigzag varint, needs another byte.
LENGTHS = [0, 1, 5, 63, 64, 120, 127, 128, 8_191, 8_192, 16_383, 16_384]
NAMES = ["", "a", "이름", "n" * 200]


def random_data(rng: random.Random) -> bytes | None:
    return None if rng.random() < 0.2 else rng.randbytes(rng.choice(LENGTHS))


def random_records(rng: random.Random) -> list[naru.Record]:
    records, offset = [], rng.choice([0, 2**40])
    for _ in range(rng.choice([1, 3, 20, 300])):
        offset += rng.choice([1, 1, 1000])
        count = rng.choices([0, 1, 3, 70], [20, 10, 10, 1])[0]
        headers = tuple((rng.choice(NAMES), random_data(rng)) for _ in range(count))
        timestamp = rng.choice([-1, 0, 127, rng.randrange(2**42)])
        key, value = random_data(rng), random_data(rng)
        records.append(naru.Record("t", 3, offset, key, value, headers, timestamp))
    return records


def fields_of(record: naru.Record) -> dict[str, object]:
    headers = [{"name": name, "value": value} for name, value in record.headers]
    return {"key": record.key, "value": record.value, "headers": headers}


def sint32(number: int) -> bytes:
    zigzag = 2 * number if number >= 0 else -2 * number - 1
    return UInt32Value(value=zigzag).SerializeToString()[1:] or b"\0"


def pack(records: list[naru.Record]) -> dict[str, object]:
    """Build the fields of a PackedRecords."""
    index, data = bytearray(), bytearray()

    def append(part: bytes | None) -> tuple[int, int]:
        data.extend(sint32(-1) if part is None else sint32(len(part)) + part)
        return (-1, -1) if part is None else (len(data) - len(part), len(data))

    for record in records:
        key, value = append(record.key), append(record.value)
        headers_start = len(data) if record.headers else -1
        data += sint32(len(record.headers))
        for name, header_value in record.headers:
            append(name.encode(errors="surrogateescape"))
            append(header_value)
        delta = record.offset - records[0].offset
        index += struct.pack("<6iq", delta, *key, *value, headers_start, record.timestamp_ms)
    return {"base_offset": records[0].offset, "index": bytes(index), "data": bytes(data)}


class EncodingTest(unittest.TestCase):
    def test_writes_the_same_bytes_as_protobuf(self) -> None:
        for seed in range(40):
            rng = random.Random(seed)
            for record in random_records(rng):
                timestamp_ms = rng.choice([None, record.timestamp_ms])
                expected = ProduceRequest(
                    records=[{**fields_of(record), "timestamp_ms": timestamp_ms}]
                )
                time = None if timestamp_ms is None else record.timestamp
                entry = entry_of(record.value, record.key, record.headers, None, time)
                self.assertEqual(entry.data, expected.SerializeToString(), f"seed {seed}")

    def test_copies_every_type_of_data(self) -> None:
        buffer = bytearray("é".encode())
        entries = [
            entry_of(data, data, {"h": data}, None, None)
            for data in (bytes(buffer), "é", buffer, memoryview(buffer).cast("H"))
        ]
        buffer[0] = 0
        self.assertEqual({entry.data for entry in entries}, {entries[0].data})


class DecodingTest(unittest.TestCase):
    def test_reads_any_range_of_either_format(self) -> None:
        for seed in range(40):
            rng = random.Random(seed)
            expected = random_records(rng)
            messages = [
                {**fields_of(r), "offset": r.offset, "timestamp_ms": r.timestamp_ms}
                for r in expected
            ]
            for batch in (
                PartitionRecords(partition=3, records=messages),
                PartitionRecords(partition=3, packed=pack(expected)),
            ):
                with self.subTest(seed=seed, is_packed=batch.HasField("packed")):
                    records = records_of("t", batch)
                    self.assertEqual(list(records.iterate(0, records.count)), expected)
                    start = rng.randrange(records.count)
                    stop = rng.randint(start, records.count)
                    self.assertEqual(records.decode(start, stop), expected[start:stop])
                    self.assertEqual(records.offset_at(start), expected[start].offset)

    def test_reads_every_header_length_that_brokers_accept(self) -> None:
        # The name's length has bits beyond 32, and the value's is -3.
        packed = {"index": bytes(32), "data": b"\x02\x82\x80\x80\x80\x70a\x05"}
        [record] = records_of("t", PartitionRecords(packed=packed)).decode(0, 1)
        self.assertEqual(record.headers, (("a", None),))

    def test_returns_ordinary_records_and_replaces_invalid_utf8_in_names(self) -> None:
        stored = naru.Record("t", 0, 5, b"k", b"v", (("a\udcff", None),), 1)
        [record] = records_of("t", PartitionRecords(packed=pack([stored]))).decode(0, 1)
        expected = dataclasses.replace(stored, headers=(("a\ufffd", None),))
        self.assertEqual(repr(record), repr(expected))
        self.assertEqual(pickle.loads(pickle.dumps(record)), expected)
        self.assertEqual(record.timestamp, datetime.fromtimestamp(0, UTC) + timedelta(0, 0, 1000))
