"""What a reader learns about the records that it does not get."""

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal, NoReturn

import grpc

from naru._cluster import log
from naru._errors import Error
from naru.v1 import consumer_pb2 as pb

GapKind = Literal["deleted", "truncated", "recreated"]

_KINDS: dict[int, GapKind] = {
    pb.GAP_KIND_DELETED: "deleted",
    pb.GAP_KIND_TRUNCATED: "truncated",
    pb.GAP_KIND_RECREATED: "recreated",
}


class Gap(Error):
    """The log no longer continues what the reader has read. `on_gap` can raise it to stop.

    Attributes:
        kind: "deleted" if the offsets from `offset` up to `next_offset` were removed unread.
            "truncated" if the log has lost its end, so that the offsets from `next_offset` on may
            now hold other records. "recreated" if the topic was deleted and created again.
        offset: The reader's position.
        next_offset: Where reading can continue without skipping a record that still exists.
    """

    def __init__(
        self, topic: str, partition: int, kind: GapKind, offset: int, next_offset: int
    ) -> None:
        message = f"gap in {topic}/{partition} ({kind}) from offset {offset} to {next_offset}"
        super().__init__(message, grpc.StatusCode.OUT_OF_RANGE)
        self.topic = topic
        self.partition = partition
        self.kind = kind
        self.offset = offset
        self.next_offset = next_offset

    def __reduce__(self) -> tuple[object, ...]:
        # Process pools pickle exceptions, by default with the message as the only argument.
        return Gap, (self.topic, self.partition, self.kind, self.offset, self.next_offset)


@dataclass(frozen=True)
class OpenTransaction:
    """A transaction that hides the offsets from `last_stable_offset` on until it ends."""

    topic: str
    partition: int
    last_stable_offset: int
    high_watermark: int

    def __str__(self) -> str:
        name = f"{self.topic}/{self.partition}"
        return f"an open transaction hides {name} from offset {self.last_stable_offset} on"


@dataclass(frozen=True)
class Notices:
    """Passes a stream's notices to the application."""

    on_gap: Callable[[Gap], object]
    on_open_transaction: Callable[[OpenTransaction], object]

    def __post_init__(self) -> None:
        for callback in (self.on_gap, self.on_open_transaction):
            if not callable(callback) or inspect.iscoroutinefunction(callback):
                raise TypeError(f"a callback must be a synchronous function, got {callback!r}")

    def deliver(self, notice: pb.Gap | pb.OpenTransaction) -> None:
        topic, partition = notice.topic, notice.partition
        if isinstance(notice, pb.Gap):
            kind = _KINDS[notice.kind]
            self.on_gap(Gap(topic, partition, kind, notice.offset, notice.next_offset))
        else:
            offsets = (notice.last_stable_offset, notice.high_watermark)
            self.on_open_transaction(OpenTransaction(topic, partition, *offsets))


def warn(notice: Gap | OpenTransaction) -> None:
    log.warning("%s", notice)


def stop(gap: Gap) -> NoReturn:
    raise gap
