"""The records that applications see, and their conversion from and to messages."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Literal, NamedTuple

from naru.v1 import queue_pb2
from naru.v1 import record_pb2 as pb

type Data = str | bytes | bytearray | memoryview | None
type Headers = Mapping[str, Data] | Iterable[tuple[str, Data]]
type Start = Literal["earliest", "latest"] | datetime
# The key, value, headers and timestamp of a record to write.
Fields = tuple[bytes | None, bytes | None, list[pb.Header] | None, int | None]

# Covers a record's framing in the log, and keeps a batch below the limit of 10,000 records.
RECORD_OVERHEAD_BYTES = 64
# Keeps a batch below the limit of 100,000 elements, of which a header has up to three.
_HEADER_OVERHEAD_BYTES = 16
# Brokers reject requests above 16 MiB with RESOURCE_EXHAUSTED, which would be retried in vain.
MAX_RECORD_BYTES = 16 * 1024 * 1024 - 1024

_EPOCH = datetime.fromtimestamp(0, UTC)
_MILLISECOND = timedelta(milliseconds=1)


class RecordMetadata(NamedTuple):
    """The location of a written record."""

    topic: str
    partition: int
    offset: int


@dataclass
class Record:
    """A record that was read. A `value` of None is a tombstone. Header names may repeat."""

    __slots__ = ("headers", "key", "offset", "partition", "timestamp_ms", "topic", "value")

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[str, bytes | None], ...]
    timestamp_ms: int

    @property
    def timestamp(self) -> datetime:
        """The record's time, in UTC."""
        return _EPOCH + self.timestamp_ms * _MILLISECOND


@dataclass
class Delivery(Record):
    """A record from a queue. `delivery_count` is 1 on the first attempt."""

    __slots__ = ("delivery_count",)

    delivery_count: int


def decode(topic: str, partition: int, messages: Iterable[pb.Record]) -> list[Record]:
    # This is most of a consumer's work. It calls Python functions only for the uncommon cases, and
    # therefore bypasses `Record.__init__`.
    records, allocate = [], Record.__new__
    for message in messages:
        record = allocate(Record)
        record.topic = topic
        record.partition = partition
        record.offset = message.offset
        record.key = message.key or (b"" if message.HasField("key") else None)
        record.value = message.value or _value(message)
        record.headers = _headers(message) if message.headers else ()
        record.timestamp_ms = message.timestamp_ms
        records.append(record)
    return records


def decode_delivery(delivery: queue_pb2.Delivery) -> Delivery:
    [record] = decode(delivery.topic, delivery.partition, [delivery.record])
    return Delivery(
        record.topic,
        record.partition,
        record.offset,
        record.key,
        record.value,
        record.headers,
        record.timestamp_ms,
        delivery.delivery_count,
    )


def encode(
    key: Data, value: Data, headers: Headers, timestamp: datetime | None
) -> tuple[Fields, int]:
    """Return a copy of a record that protobuf is sure to accept, and its size in bytes."""
    key = key if type(key) is bytes else _bytes("key", key)
    value = value if type(value) is bytes else _bytes("value", value)
    size = RECORD_OVERHEAD_BYTES + len(key or b"") + len(value or b"")
    encoded_headers = None
    if headers:
        encoded_headers = _encode_headers(headers)
        size += sum(header.ByteSize() + _HEADER_OVERHEAD_BYTES for header in encoded_headers)
    if size > MAX_RECORD_BYTES:
        raise ValueError(f"a record must have at most {MAX_RECORD_BYTES} bytes, got {size}")
    timestamp_ms = None if timestamp is None else _epoch_ms(timestamp)
    return (key, value, encoded_headers, timestamp_ms), size


def position(start: Start) -> pb.Position:
    if start == "earliest":
        return pb.Position(earliest=pb.Earliest())
    if start == "latest":
        return pb.Position(latest=pb.Latest())
    if isinstance(start, datetime):
        if _epoch_ms(start) < 0:
            raise ValueError(f"a position must not be before 1970, got {start}")
        return pb.Position(timestamp_ms=_epoch_ms(start))
    raise ValueError(f"a position must be 'earliest', 'latest' or a datetime, got {start!r}")


def isolation_level(read_committed: bool) -> pb.IsolationLevel:
    if read_committed:
        return pb.ISOLATION_LEVEL_READ_COMMITTED
    return pb.ISOLATION_LEVEL_READ_UNCOMMITTED


def check_integer(subject: str, value: int, minimum: int, maximum: int = 2**31 - 1) -> None:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{subject} must be an integer, got {value!r}")
    if value < minimum:
        raise ValueError(f"{subject} must be >= {minimum}, got {value}")
    if value > maximum:
        raise ValueError(f"{subject} must be <= {maximum}, got {value}")


def _encode_headers(headers: Headers) -> list[pb.Header]:
    pairs = list(headers.items() if isinstance(headers, Mapping) else headers)
    if not all(isinstance(pair, (tuple, list)) for pair in pairs):
        raise TypeError(f"headers must be a mapping or (name, value) pairs, got {headers!r}")
    return [pb.Header(name=name, value=_bytes(f"header {name}", data)) for name, data in pairs]


def _headers(record: pb.Record) -> tuple[tuple[str, bytes | None], ...]:
    return tuple((header.name, _value(header)) for header in record.headers)


def _value(message: pb.Record | pb.Header) -> bytes | None:
    return message.value if message.HasField("value") else None


def _bytes(subject: str, data: Data) -> bytes | None:
    if data is None:
        return None
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{subject} must be str, bytes or None, got {type(data).__name__}")


def _epoch_ms(time: datetime) -> int:
    if not isinstance(time, datetime):
        raise TypeError(f"timestamp must be a datetime, got {time!r}")
    return (time.astimezone(UTC) - _EPOCH) // _MILLISECOND
