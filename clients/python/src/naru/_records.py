"""The records that applications see, and their conversion from and to messages."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Literal, NamedTuple, TypeAlias, TypeVar

from naru.v1 import record_pb2 as pb

Data: TypeAlias = str | bytes | bytearray | memoryview | None
Headers: TypeAlias = Mapping[str, Data] | Iterable[tuple[str, Data]]
Start: TypeAlias = Literal["earliest", "latest"] | datetime

_EPOCH = datetime.fromtimestamp(0, UTC)
_MILLISECOND = timedelta(milliseconds=1)


class RecordMetadata(NamedTuple):
    """The location of a written record."""

    topic: str
    partition: int
    offset: int


@dataclass(frozen=True, slots=True)
class Record:
    """A record that was read. A `value` of None is a tombstone. Header names may repeat."""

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


@dataclass(frozen=True, slots=True)
class Delivery(Record):
    """A record from a queue. `delivery_count` is 1 on the first attempt."""

    delivery_count: int


_R = TypeVar("_R", bound=Record)


def decode(kind: type[_R], topic: str, partition: int, record: pb.Record, **extra: int) -> _R:
    key = record.key if record.HasField("key") else None
    headers = tuple((header.name, _value(header)) for header in record.headers)
    value = _value(record)
    return kind(topic, partition, record.offset, key, value, headers, record.timestamp_ms, **extra)


def encode(key: Data, value: Data, headers: Headers, timestamp: datetime | None) -> pb.Record:
    pairs = list(headers.items() if isinstance(headers, Mapping) else headers)
    if not all(isinstance(pair, tuple | list) for pair in pairs):
        raise TypeError(f"headers must be a mapping or (name, value) pairs, got {headers!r}")
    return pb.Record(
        key=_bytes(key),
        value=_bytes(value),
        headers=[pb.Header(name=name, value=_bytes(data)) for name, data in pairs],
        timestamp_ms=None if timestamp is None else _epoch_ms(timestamp),
    )


def position(start: Start) -> pb.Position:
    match start:
        case "earliest":
            return pb.Position(earliest=pb.Earliest())
        case "latest":
            return pb.Position(latest=pb.Latest())
        case datetime():
            return pb.Position(timestamp_ms=_epoch_ms(start))
    raise ValueError(f"start must be 'earliest', 'latest' or a datetime, got {start!r}")


def isolation_level(read_committed: bool) -> pb.IsolationLevel:
    if read_committed:
        return pb.ISOLATION_LEVEL_READ_COMMITTED
    return pb.ISOLATION_LEVEL_READ_UNCOMMITTED


def _value(message: pb.Record | pb.Header) -> bytes | None:
    return message.value if message.HasField("value") else None


def _bytes(data: Data) -> bytes | None:
    if isinstance(data, bytearray | memoryview):
        return bytes(data)
    return data.encode() if isinstance(data, str) else data


def _epoch_ms(time: datetime) -> int:
    return (time.astimezone(UTC) - _EPOCH) // _MILLISECOND
