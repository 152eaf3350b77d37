"""The records that applications see, and the checks of their arguments."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Literal, NamedTuple

from naru.v1 import producer_pb2
from naru.v1 import record_pb2 as pb

type Data = str | bytes | bytearray | memoryview | None
type Headers = Mapping[str, Data] | Iterable[tuple[str, Data]]
type Start = Literal["earliest", "latest"] | datetime
type Compression = Literal["gzip", "snappy", "lz4", "zstd"]

_EPOCH = datetime.fromtimestamp(0, UTC)
_MILLISECOND = timedelta(milliseconds=1)
_CODECS = {
    None: producer_pb2.COMPRESSION_UNSPECIFIED,
    "gzip": producer_pb2.COMPRESSION_GZIP,
    "snappy": producer_pb2.COMPRESSION_SNAPPY,
    "lz4": producer_pb2.COMPRESSION_LZ4,
    "zstd": producer_pb2.COMPRESSION_ZSTD,
}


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


def position(start: Start) -> pb.Position:
    if start == "earliest":
        return pb.Position(earliest=pb.Earliest())
    if start == "latest":
        return pb.Position(latest=pb.Latest())
    if isinstance(start, datetime):
        if epoch_ms(start) < 0:
            raise ValueError(f"a position must not be before 1970, got {start}")
        return pb.Position(timestamp_ms=epoch_ms(start))
    raise ValueError(f"a position must be 'earliest', 'latest' or a datetime, got {start!r}")


def isolation_level(read_committed: bool) -> pb.IsolationLevel:
    if read_committed:
        return pb.ISOLATION_LEVEL_READ_COMMITTED
    return pb.ISOLATION_LEVEL_READ_UNCOMMITTED


def codec(compression: Compression | None) -> producer_pb2.Compression:
    if not isinstance(compression, str | None) or compression not in _CODECS:
        raise ValueError(f"compression must be one of {list(_CODECS)}, got {compression!r}")
    return _CODECS[compression]


def check_integer(subject: str, value: int, minimum: int, maximum: int = 2**31 - 1) -> None:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{subject} must be an integer, got {value!r}")
    if value < minimum:
        raise ValueError(f"{subject} must be >= {minimum}, got {value}")
    if value > maximum:
        raise ValueError(f"{subject} must be <= {maximum}, got {value}")


def epoch_ms(time: datetime) -> int:
    if not isinstance(time, datetime):
        raise TypeError(f"timestamp must be a datetime, got {time!r}")
    return (time.astimezone(UTC) - _EPOCH) // _MILLISECOND
