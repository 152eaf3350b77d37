"""Writes one batch exactly once, without its invalid records. Durations are in seconds.

A broker stores all the records that a request has for one partition, or none. If it rejects them
for their content, they are sent again without the records that it has named, or else in halves.

A rejection does not prove that an earlier attempt, whose response was lost, has stored nothing: the
topic's limits may have changed in between. The remaining records then keep the idempotency key of
that attempt. A partition stores one batch per key, so at most one of the two is written.
"""

import time
import uuid
from collections import defaultdict
from dataclasses import dataclass

import grpc

from naru._cluster import Cluster, Retry
from naru._errors import Error, TransientError, classify
from naru._records import RecordMetadata
from naru._stream import EndOfStream
from naru.v1 import producer_pb2 as pb
from naru.v1.producer_pb2_grpc import ProducerServiceStub
from naru.v1.record_pb2 import Record

ATTEMPT_TIMEOUT = 5.0
# The last attempt must end within the two minutes for which brokers remember an idempotency key.
DELIVERY_TIMEOUT = 100.0

_CONTENT_ERRORS = {
    "INVALID_RECORD",
    "INVALID_TIMESTAMP",
    "MESSAGE_TOO_LARGE",
    "RECORD_LIST_TOO_LARGE",
}


class MissingPartition(Error):
    """The topic has no such partition."""


@dataclass(slots=True)
class Entry:
    """A record, with its `outcome` once that is final."""

    record: Record
    outcome: RecordMetadata | Error | None = None
    # Whether an attempt that was not acknowledged may have stored the record.
    unknown: bool = False


class _Key:
    """An idempotency key, and the time until which it is safe to use."""

    def __init__(self) -> None:
        self.value = str(uuid.uuid4())
        self.deadline = time.monotonic() + DELIVERY_TIMEOUT


def write(cluster: Cluster, topic: str, partition: int | None, entries: list[Entry]) -> None:
    """Give each entry its outcome.

    Raises:
        Error: The retries have run out, or the topic is missing. Some entries have no outcome.
    """
    key = _Key()
    for rejection in _Request(topic, partition, entries, key).send(cluster):
        _resend(cluster, topic, rejection, key)


@dataclass
class _Rejection:
    """The `entries` that a partition has rejected together, and the `parts` to send instead."""

    partition: int
    entries: list[Entry]
    parts: list[list[Entry]]


def _resend(cluster: Cluster, topic: str, rejection: _Rejection, key: _Key) -> None:
    parts = rejection.parts
    while parts:
        in_doubt = any(entry.unknown for entry in rejection.entries)
        if not in_doubt:
            key = _Key()
        elif time.monotonic() >= key.deadline:
            raise Error(f"gave up after {DELIVERY_TIMEOUT:g} s", grpc.StatusCode.DEADLINE_EXCEEDED)
        part = parts.pop(0)
        request = _Request(topic, rejection.partition, part, key, is_replacement=in_doubt)
        for again in request.send(cluster):
            parts[:0] = again.parts
        if isinstance(part[0].outcome, RecordMetadata):
            for entry in rejection.entries:
                entry.unknown = False


class _Request:
    def __init__(
        self,
        topic: str,
        partition: int | None,
        entries: list[Entry],
        key: _Key,
        *,
        is_replacement: bool = False,
    ) -> None:
        self._topic = topic
        self._entries = entries
        self._deadline = key.deadline
        self._message = pb.ProduceRequest(
            topic=topic,
            partition=partition,
            records=[entry.record for entry in entries],
            idempotency_key=key.value,
            is_replacement=is_replacement,
        )

    def send(self, cluster: Cluster) -> list[_Rejection]:
        """Retry until each partition has stored its records, or has rejected them for good."""
        retry = Retry(cluster, f"produce to {self._topic}", self._deadline - time.monotonic())
        while True:
            with retry.attempt() as channel:
                return self._attempt(channel, retry)

    def _attempt(self, channel: grpc.Channel, retry: Retry) -> list[_Rejection]:
        # Unlike Produce, ProduceStream returns the offsets of a request that fails in part.
        method = ProducerServiceStub(channel).ProduceStream
        call = method(iter([self._message]), timeout=retry.timeout(ATTEMPT_TIMEOUT))
        response = None
        ending: Error = EndOfStream()
        try:
            response = next(call, None)
            next(call, None)  # Waits for the status.
        except grpc.RpcError as status:
            ending = classify(status)
        if response is not None:
            retry.responded()
            return self._apply(response, ending.code)
        if isinstance(ending, TransientError):
            for entry in self._entries:
                entry.unknown = True
            raise ending
        if ending.code is grpc.StatusCode.NOT_FOUND:
            raise ending
        for entry in self._entries:
            entry.outcome = entry.outcome or ending
        return []

    def _apply(self, response: pb.ProduceResponse, code: grpc.StatusCode) -> list[_Rejection]:
        errors = {error.partition: error for error in response.errors}
        failed = defaultdict[int, dict[int, Entry]](dict)
        for index, (entry, record) in enumerate(zip(self._entries, response.records, strict=True)):
            if (error := errors.get(record.partition)) is None:
                entry.outcome = RecordMetadata(self._topic, record.partition, record.offset)
            elif entry.outcome is None:
                entry.unknown |= error.is_outcome_unknown
                failed[record.partition][index] = entry
        for partition in failed:
            if (error := errors[partition]).is_retriable:
                raise TransientError(f"{error.reason}: {error.message}", code)
        return [
            _Rejection(partition, list(entries.values()), _split(entries, errors[partition], code))
            for partition, entries in failed.items()
        ]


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
    kind = MissingPartition if error.reason == "UNKNOWN_TOPIC_OR_PARTITION" else Error
    for entry in rest:
        entry.outcome = kind(f"{error.reason}: {error.message}", code)
    return []
