"""Processes topics as queues."""

import inspect
from collections.abc import Callable
from concurrent.futures import Executor, ThreadPoolExecutor
from typing import TypeAlias

from naru._cluster import Cluster, Retry, log
from naru._errors import Error, Reject
from naru._records import Delivery, decode
from naru._stream import EndOfStream, Stream
from naru.v1 import queue_pb2 as pb
from naru.v1.queue_pb2_grpc import QueueServiceStub

Handler: TypeAlias = Callable[[Delivery], object]
_Stream: TypeAlias = Stream[pb.ReceiveRequest, pb.ReceiveResponse]

MAX_ERROR_LENGTH = 1024
_IDLE = pb.ReceiveRequest(idle={})


def work(cluster: Cluster, start: pb.ReceiveStart, handler: Handler) -> None:
    retry = Retry(cluster, f"work in group {start.group}")
    # All streams share the pool, because the handlers of a failed stream may still be running.
    with ThreadPoolExecutor(start.credit_records, "naru-handler") as pool:
        while not cluster.closed.is_set():
            with (
                retry.attempt() as channel,
                Stream(QueueServiceStub(channel).Receive, retry, idle=_IDLE) as stream,
                cluster.reader(stream.interrupt),
            ):
                stream.send(pb.ReceiveRequest(start=start))
                try:
                    while frame := stream.receive():
                        _log_failures(frame)
                        for delivery in frame.batch.deliveries:
                            pool.submit(_process, stream, delivery, handler)
                finally:
                    if not stream.ended.is_set():
                        _drain(stream, pool)


def _process(stream: _Stream, delivery: pb.Delivery, handler: Handler) -> None:
    if stream.ended.is_set():
        return  # The broker delivers the record again.
    topic, partition, count = delivery.topic, delivery.partition, delivery.delivery_count
    record = decode(Delivery, topic, partition, delivery.record, delivery_count=count)
    outcome, reason = pb.ACKNOWLEDGE_TYPE_ACCEPT, ""
    try:
        if inspect.isawaitable(result := handler(record)):
            raise TypeError(f"handler must be synchronous, but returned {result!r}")
    except Reject as error:
        outcome, reason = pb.ACKNOWLEDGE_TYPE_REJECT, str(error)
    except BaseException as error:  # The pool would swallow even SystemExit.
        log.exception("%s/%d@%d: attempt %d failed", topic, partition, record.offset, count)
        outcome, reason = pb.ACKNOWLEDGE_TYPE_RELEASE, f"{type(error).__name__}: {error}"
    # Protobuf rejects lone surrogates, which a message about a file name can contain.
    reason = reason[:MAX_ERROR_LENGTH].encode(errors="replace").decode()
    acknowledge = pb.Acknowledge(type=outcome, delivery_ids=[delivery.id], error=reason)
    stream.send(pb.ReceiveRequest(acknowledge=acknowledge))


def _drain(stream: _Stream, pool: Executor) -> None:
    """Finish the running handlers. The broker releases the other records at no cost in attempts."""
    stream.send(pb.ReceiveRequest(drain=pb.Drain()))
    pool.shutdown(cancel_futures=True)
    stream.finish()
    try:
        while True:
            if frame := stream.receive():
                _log_failures(frame)
    except EndOfStream:
        pass
    except Error as error:
        log.warning("the last records may be delivered again: %s", error)


def _log_failures(frame: pb.ReceiveResponse) -> None:
    for failure in frame.acknowledged.failures:
        log.warning("a record may be delivered again: %s", failure.message)
