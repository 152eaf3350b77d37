"""Turns the records of a response into `Record` objects, in either format of `RecordFormat`."""

import struct
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import override

from naru._records import Delivery, Record
from naru.v1 import consumer_pb2, queue_pb2
from naru.v1 import record_pb2 as pb

# More objects at once would start the garbage collector, and no longer fit in the CPU's cache.
_CHUNK_RECORDS = 256
# A row of `PackedRecords.index`.
_ROW = struct.Struct("<6iq")

type _Headers = tuple[tuple[str, bytes | None], ...]


class Records:
    """Consecutive records of one partition, which are decoded only when they are needed."""

    def __init__(self, topic: str, partition: int, count: int) -> None:
        self.topic = topic
        self.partition = partition
        self.count = count

    def offset_at(self, index: int) -> int:
        raise NotImplementedError

    def decode(self, start: int, stop: int) -> list[Record]:
        raise NotImplementedError

    def iterate(self, start: int, stop: int) -> Iterator[Record]:
        return chain.from_iterable(self._chunks(start, stop))

    def _chunks(self, start: int, stop: int) -> Iterator[list[Record]]:
        # They start small, because a loop with slow records leaves after the first few.
        size = 4
        while start < stop:
            yield self.decode(start, min(start + size, stop))
            start += size
            size = min(4 * size, _CHUNK_RECORDS)


def records_of(topic: str, batch: consumer_pb2.ConsumedBatch | pb.PartitionRecords) -> Records:
    if batch.HasField("packed"):
        return _Packed(topic, batch.partition, batch.packed)
    return _Messages(topic, batch.partition, batch.records)


def decode_delivery(delivery: queue_pb2.Delivery) -> Delivery:
    fields = _fields_of(delivery.record)
    return Delivery(delivery.topic, delivery.partition, *fields, delivery.delivery_count)


class _Messages(Records):
    def __init__(self, topic: str, partition: int, messages: Sequence[pb.Record]) -> None:
        super().__init__(topic, partition, len(messages))
        self._messages = messages

    @override
    def offset_at(self, index: int) -> int:
        return self._messages[index].offset

    @override
    def decode(self, start: int, stop: int) -> list[Record]:
        messages = self._messages[start:stop]
        return [Record(self.topic, self.partition, *_fields_of(message)) for message in messages]


class _Packed(Records):
    def __init__(self, topic: str, partition: int, packed: pb.PackedRecords) -> None:
        # Each access to a field copies it. The message is not kept, so that its own copy is freed.
        self._base_offset, self._index, self._data = packed.base_offset, packed.index, packed.data
        super().__init__(topic, partition, len(self._index) // _ROW.size)

    @override
    def offset_at(self, index: int) -> int:
        delta: int = _ROW.unpack_from(self._index, index * _ROW.size)[0]
        return self._base_offset + delta

    @override
    def decode(self, start: int, stop: int) -> list[Record]:
        # This is most of a consumer's work. It calls a Python function only for headers, and
        # therefore bypasses `Record.__init__`.
        topic, partition, base, data = self.topic, self.partition, self._base_offset, self._data
        rows = _ROW.iter_unpack(self._index[start * _ROW.size : stop * _ROW.size])
        records, allocate = [], Record.__new__
        for delta, key_start, key_end, value_start, value_end, headers_start, timestamp in rows:
            record = allocate(Record)
            record.topic = topic
            record.partition = partition
            record.offset = base + delta
            record.key = None if key_start < 0 else data[key_start:key_end]
            record.value = None if value_start < 0 else data[value_start:value_end]
            record.headers = () if headers_start < 0 else _read_headers(data, headers_start)
            record.timestamp_ms = timestamp
            records.append(record)
        return records


def _fields_of(message: pb.Record) -> tuple[int, bytes | None, bytes | None, _Headers, int]:
    key = message.key or (b"" if message.HasField("key") else None)
    headers = tuple((h.name, _value_of(h)) for h in message.headers) if message.headers else ()
    return message.offset, key, message.value or _value_of(message), headers, message.timestamp_ms


def _value_of(message: pb.Record | pb.Header) -> bytes | None:
    return message.value if message.HasField("value") else None


def _read_headers(data: bytes, position: int) -> _Headers:
    count, position = _read_sint32(data, position)
    headers: list[tuple[str, bytes | None]] = []
    for _ in range(count):
        length, position = _read_sint32(data, position)
        name = data[position : position + length].decode(errors="replace")
        length, position = _read_sint32(data, position + length)
        if length < 0:
            headers.append((name, None))
        else:
            headers.append((name, data[position : position + length]))
            position += length
    return tuple(headers)


def _read_sint32(data: bytes, position: int) -> tuple[int, int]:
    """Return a zigzag varint, and the position after it."""
    number = shift = 0
    while (byte := data[position]) > 0x7F:
        number |= (byte & 0x7F) << shift
        shift += 7
        position += 1
    # Brokers ignore the bits beyond 32.
    number = (number | byte << shift) & 0xFFFF_FFFF
    return (number >> 1) ^ -(number & 1), position + 1
