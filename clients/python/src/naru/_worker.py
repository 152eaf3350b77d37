"""The operations of a queue worker. Durations are in seconds."""

import inspect
import time

import grpc

from naru._cluster import Cluster, Retry, log
from naru._errors import Reject
from naru._jobs import ACCEPT, GIVE_BACK, Job, Jobs
from naru._reader import PROCESSING_TIMEOUT, Reader
from naru._stream import Stream
from naru._wait import Operation, Signal, until
from naru.v1 import queue_pb2 as pb
from naru.v1.queue_pb2_grpc import QueueServiceStub

MAX_ERROR_LENGTH = 1024

_Stream = Stream[pb.ReceiveRequest, pb.ReceiveResponse]


class Worker(Reader):
    """Shares `Jobs` between the reader's thread and `concurrency` threads or tasks."""

    def __init__(self, cluster: Cluster, start: pb.ReceiveStart) -> None:
        super().__init__(cluster, f"work in group {start.group}")
        self._start = start
        timeout = start.processing_timeout.ToTimedelta().total_seconds() or PROCESSING_TIMEOUT
        self._jobs = Jobs(start.credit_records, timeout)
        self._job_arrived = Signal()

    def next_job(self) -> Operation[Job | None]:
        """Wait for a job, which the caller must finish. Return None once the worker stops."""
        jobs = self._jobs
        while True:
            yield from until(
                self._job_arrived, lambda: jobs.waiting or self.is_stopping or self.has_ended
            )
            with self._lock:
                if self.is_stopping or self.has_ended:
                    return None
                if job := jobs.begin(time.monotonic()):
                    return job

    def finish(self, job: Job, result: object) -> None:
        """Accept a job whose handler has returned, unless `result` is work that has yet to run."""
        if result is not None and _is_deferred(result):
            self.fail(job, f"handler must finish its work before it returns, got {result!r}")
        else:
            self._finish(job, ACCEPT)

    def finish_with_error(self, job: Job, error: BaseException) -> None:
        self._finish(job, _outcome_of(job, error))

    def give_back(self, job: Job) -> None:
        """Release a job whose handler was interrupted, at no cost in attempts."""
        self._finish(job, GIVE_BACK)

    def fail(self, job: Job, reason: str) -> None:
        """Stop because the handler is unusable, instead of using up the attempts of every job."""
        self._error = TypeError(reason)
        self.stop()
        self.give_back(job)

    def until_stopping(self) -> Operation[bool]:
        return until(self._changed, lambda: self.is_stopping or self.has_ended)

    def _finish(self, job: Job, outcome: pb.Acknowledge) -> None:
        with self._lock:
            is_flush_due = self._jobs.finish(job, outcome, time.monotonic())
        if (is_flush_due or self.is_stopping) and (stream := self._stream):
            stream.interrupt()

    def _wake(self) -> None:
        super()._wake()
        self._job_arrived.notify()

    def is_busy(self) -> bool:
        return self._jobs.running_count > 0

    def _is_confirmed(self) -> bool:
        return self._jobs.is_confirmed

    def _open(self, channel: grpc.Channel, retry: Retry) -> _Stream:
        return Stream(QueueServiceStub(channel).Receive, retry, idle=pb.ReceiveRequest(idle={}))

    def _serve(self, stream: _Stream) -> None:
        jobs = self._jobs
        with self._lock:
            jobs.attach(stream.send, self._start, time.monotonic())
        try:
            frame = None
            while (timeout := self._handle(frame)) is not None:
                frame = stream.receive(timeout)
        finally:
            with self._lock:
                jobs.detach()
        stream.finish()

    def _handle(self, frame: pb.ReceiveResponse | None) -> float | None:
        """Return how long to wait for the next frame, or None if the worker is done."""
        jobs = self._jobs
        with self._lock:
            now = time.monotonic()
            # Read once, because a stream that ends without a drain costs its jobs an attempt.
            is_stopping = self.is_stopping
            failures = [] if frame is None else jobs.apply(frame, now)
            if is_stopping:
                jobs.drain()
            timeout = jobs.flush(now) - now
            may_end = is_stopping and self._may_end()
        for message in failures:
            log.warning("a record may be delivered again: %s", message)
        if frame is not None:
            self._job_arrived.notify(len(frame.batch.deliveries))
        return None if may_end else timeout


def _is_deferred(result: object) -> bool:
    return inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result)


def _outcome_of(job: Job, error: BaseException) -> pb.Acknowledge:
    if isinstance(error, Reject):
        outcome, reason = pb.ACKNOWLEDGE_TYPE_REJECT, str(error)
    else:
        count = job.delivery.delivery_count
        log.error("%s/%d@%d: attempt %d failed", *job.position, count, exc_info=error)
        outcome, reason = pb.ACKNOWLEDGE_TYPE_RELEASE, f"{type(error).__name__}: {error}"
    # Protobuf rejects lone surrogates, which a message about a file name can contain.
    reason = reason[:MAX_ERROR_LENGTH].encode(errors="replace").decode()
    return pb.Acknowledge(type=outcome, error=reason)
