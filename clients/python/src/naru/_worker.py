"""Processes topics as queues."""

import inspect
import time
from collections.abc import Callable
from concurrent.futures import Executor, ThreadPoolExecutor
from typing import TypeAlias

from naru._cluster import Cluster, Retry, log
from naru._errors import Error, Reject
from naru._jobs import Job, Jobs
from naru._records import Delivery, decode
from naru._stream import FINISH_TIMEOUT, PROCESSING_TIMEOUT, EndOfStream, Stream
from naru.v1 import queue_pb2 as pb
from naru.v1.queue_pb2_grpc import QueueServiceStub

Handler: TypeAlias = Callable[[Delivery], object]
_Stream: TypeAlias = Stream[pb.ReceiveRequest, pb.ReceiveResponse]

MAX_ERROR_LENGTH = 1024
_IDLE = pb.ReceiveRequest(idle={})


def work(cluster: Cluster, start: pb.ReceiveStart, handler: Handler) -> None:
    retry = Retry(cluster, f"work in group {start.group}")
    jobs = Jobs(start.processing_timeout.ToTimedelta().total_seconds() or PROCESSING_TIMEOUT)
    with ThreadPoolExecutor(start.credit_records, "naru-handler") as pool:
        while not cluster.closed.is_set():
            with (
                retry.attempt() as channel,
                Stream(QueueServiceStub(channel).Receive, retry, idle=_IDLE) as stream,
                cluster.reader(stream.interrupt),
            ):
                jobs.attach(stream.send, start)
                try:
                    while frame := stream.receive():
                        for job in jobs.apply(frame):
                            pool.submit(_process, jobs, job, handler)
                finally:
                    if not stream.ended.is_set():
                        _drain(stream, jobs, pool)
                    jobs.detach()


def _process(jobs: Jobs, job: Job, handler: Handler) -> None:
    if not jobs.begin(job):
        return
    delivery = job.delivery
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
    jobs.finish(job, pb.Acknowledge(type=outcome, error=reason))


def _drain(stream: _Stream, jobs: Jobs, pool: Executor) -> None:
    """Finish the running handlers. The broker releases the other records at no cost in attempts."""
    stream.send(pb.ReceiveRequest(drain=pb.Drain()))
    pool.shutdown(cancel_futures=True)
    try:
        deadline = time.monotonic() + FINISH_TIMEOUT
        while jobs.is_resuming and time.monotonic() < deadline:
            if frame := stream.receive():
                jobs.apply(frame)
        stream.finish()
        while True:
            if frame := stream.receive():
                jobs.apply(frame)
    except EndOfStream:
        pass
    except Error as error:
        log.warning("the last records may be delivered again: %s", error)
