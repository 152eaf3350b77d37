"""Calls that have a single response. Durations are in seconds."""

import threading
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple

import grpc

from naru._cluster import Cluster, Retry
from naru._errors import TransientError, classify
from naru._records import check_integer
from naru._wait import Operation, Signal, until
from naru.admin.v1.topic_pb2 import CreateTopicRequest
from naru.admin.v1.topic_pb2_grpc import TopicServiceStub
from naru.v1.group_pb2 import GetGroupOffsetsRequest, GroupOffset
from naru.v1.group_pb2_grpc import GroupServiceStub
from naru.v1.metadata_pb2 import ListOffsetsRequest
from naru.v1.metadata_pb2_grpc import MetadataServiceStub
from naru.v1.record_pb2 import ISOLATION_LEVEL_READ_UNCOMMITTED

ATTEMPT_TIMEOUT = 5.0
CALL_TIMEOUT = 60.0


class PartitionLag(NamedTuple):
    """How far a group is behind in one partition. `committed_offset` is None before any commit."""

    topic: str
    partition: int
    committed_offset: int | None
    end_offset: int
    lag: int


def create_topic(
    cluster: Cluster,
    name: str,
    partitions: int | None,
    replication_factor: int | None,
    configs: Mapping[str, str] | None,
    exist_ok: bool,
) -> Operation[None]:
    # Zero would select the cluster's default.
    for subject, count in (("partitions", partitions), ("replication_factor", replication_factor)):
        if count is not None:
            check_integer(subject, count, 1)
    for key, value in (configs or {}).items():
        if not isinstance(value, str):
            raise TypeError(f"config {key} must be a string, got {value!r}")
    request = CreateTopicRequest(
        name=name, partitions=partitions, replication_factor=replication_factor, configs=configs
    )
    accepts_existing = exist_ok

    def attempt(channel: grpc.Channel, timeout: float) -> None:
        nonlocal accepts_existing
        try:
            TopicServiceStub(channel).CreateTopic(request, timeout=timeout)
        except grpc.RpcError as status:
            if status.code() is grpc.StatusCode.ALREADY_EXISTS and accepts_existing:
                return
            # The next attempt may find the topic that this one has created.
            accepts_existing |= not request.validate_only
            raise

    # A dry run shows whether the topic existed before any attempt could have created it.
    for is_dry_run in [False] if exist_ok else [True, False]:
        request.validate_only = is_dry_run
        yield from call(cluster, f"create topic {name}", attempt)


def lag(cluster: Cluster, group: str) -> Operation[list[PartitionLag]]:
    request = GetGroupOffsetsRequest(group=group)

    def attempt(channel: grpc.Channel, timeout: float) -> list[PartitionLag]:
        response = GroupServiceStub(channel).GetGroupOffsets(request, timeout=timeout)
        return [_lag_of(entry) for entry in response.offsets]

    return call(cluster, f"get the lag of group {group}", attempt)


def end_offset(cluster: Cluster, topic: str, partition: int) -> Operation[int]:
    request = ListOffsetsRequest(
        topic=topic, partitions=[partition], isolation_level=ISOLATION_LEVEL_READ_UNCOMMITTED
    )

    def attempt(channel: grpc.Channel, timeout: float) -> int:
        offset: int = (
            MetadataServiceStub(channel).ListOffsets(request, timeout=timeout).offsets[0].offset
        )
        return offset

    return call(cluster, f"get the end of {topic}/{partition}", attempt)


def call[T](
    cluster: Cluster, operation: str, attempt: Callable[[grpc.Channel, float], T]
) -> Operation[T]:
    """Retry `attempt`, which gets a timeout, in a thread. Cancellation ends the retries."""
    cluster.check_open()
    changed = Signal()
    results: list[T] = []
    errors: list[Exception] = []
    is_cancelled = False

    def retry_all() -> None:
        retry = Retry(cluster, operation)
        deadline = time.monotonic() + CALL_TIMEOUT
        try:
            while not results and not is_cancelled:
                if time.monotonic() >= deadline:
                    raise retry.give_up(CALL_TIMEOUT)
                with retry.attempt() as channel:
                    try:
                        results.append(attempt(channel, retry.timeout(ATTEMPT_TIMEOUT)))
                    except grpc.RpcError as status:
                        raise classify(status) from None
                    retry.responded()
        except Exception as error:
            errors.append(error)
        changed.notify()

    threading.Thread(target=retry_all, name="naru-call", daemon=True).start()
    try:
        yield from until(changed, lambda: results or errors)
    finally:
        is_cancelled = True
    if errors:
        raise errors[0]
    return results[0]


def _lag_of(entry: GroupOffset) -> PartitionLag:
    if not entry.HasField("lag"):
        message = f"partition {entry.topic}/{entry.partition} has no leader"
        raise TransientError(message, grpc.StatusCode.UNAVAILABLE)
    offset = entry.offset if entry.HasField("offset") else None
    return PartitionLag(entry.topic, entry.partition, offset, entry.end_offset, entry.lag)
