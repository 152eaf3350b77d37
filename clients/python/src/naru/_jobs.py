"""The jobs of a queue worker, which outlive its streams. Durations are in seconds."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from naru._cluster import log
from naru.v1 import queue_pb2 as pb


@dataclass(slots=True, eq=False)
class Job:
    """One run of the handler, from its delivery until its outcome is confirmed."""

    delivery: pb.Delivery
    # The deliveries of the current stream that wait for the outcome.
    ids: list[int]
    # When the handler is overdue. None until it starts.
    deadline: float | None = None
    outcome: pb.Acknowledge | None = None
    times_sent: int = 0

    @property
    def is_overdue(self) -> bool:
        if self.deadline is None or self.outcome is not None:
            return False
        return time.monotonic() >= self.deadline

    def has_record_of(self, other: pb.Delivery) -> bool:
        own = self.delivery
        if own.record_id and other.record_id:
            return own.record_id == other.record_id
        return own.record == other.record  # Older brokers send no id.


class Jobs:
    """Decides which deliveries to run, and acknowledges them. Thread-safe, and does not block."""

    def __init__(self, processing_timeout: float) -> None:
        self._timeout = processing_timeout
        self._lock = threading.Lock()
        self._unfinished: dict[tuple[str, int, int], Job] = {}
        # The jobs that the next or current stream is asked to resume, until it has started.
        self._resuming: list[Job] = []
        # The state of the current stream.
        self._send: Callable[[pb.ReceiveRequest], None] = lambda _: None
        self._by_id: dict[int, Job] = {}

    @property
    def is_resuming(self) -> bool:
        return bool(self._resuming)

    def attach(self, send: Callable[[pb.ReceiveRequest], None], start: pb.ReceiveStart) -> None:
        """Start a stream. It resumes no overdue job, which would restart that job's timeout."""
        with self._lock:
            self._resuming = [
                j for j in self._resuming if j.delivery.record_id and not j.is_overdue
            ]
            request = pb.ReceiveRequest(start=start)
            request.start.resumed_record_ids.extend(j.delivery.record_id for j in self._resuming)
            self._send = send
            send(request)

    def detach(self) -> None:
        """End a stream. The jobs that have not started are dropped, and delivered again."""
        with self._lock:
            jobs = dict.fromkeys([*self._resuming, *self._by_id.values()])
            for job in jobs:
                job.ids.clear()
                if job.deadline is None:
                    self._remove(job)
            self._resuming = [job for job in jobs if job.deadline is not None]
            self._by_id = {}

    def apply(self, frame: pb.ReceiveResponse) -> list[Job]:
        """Return the jobs to run."""
        with self._lock:
            if frame.HasField("started"):
                for delivery_id, job in enumerate(self._resuming[: frame.started.resumed_count], 1):
                    self._bind(job, delivery_id)
                self._resuming = []
            for delivery_id in frame.acknowledged.confirmed_ids:
                self._by_id.pop(delivery_id, None)
            for failure in frame.acknowledged.failures:
                failed = self._by_id.pop(failure.delivery_id, None)
                # A repeated acknowledgement also fails if the first has succeeded.
                if failed is None or failed.times_sent == 1:
                    log.warning("a record may be delivered again: %s", failure.message)
            return [new for delivery in frame.batch.deliveries if (new := self._add(delivery))]

    def begin(self, job: Job) -> bool:
        """Return whether the job is still to be run."""
        with self._lock:
            job.deadline = time.monotonic() + self._timeout
            return bool(job.ids)

    def finish(self, job: Job, outcome: pb.Acknowledge) -> None:
        with self._lock:
            job.outcome = outcome
            self._remove(job)
            self._acknowledge(job)

    def _add(self, delivery: pb.Delivery) -> Job | None:
        job = self._unfinished.get(_position(delivery))
        # The lock of a running job was lost. Its outcome holds for this delivery too.
        if job is not None and job.has_record_of(delivery) and not job.is_overdue:
            self._bind(job, delivery.id)
            return None
        job = self._unfinished[_position(delivery)] = Job(delivery, [])
        self._bind(job, delivery.id)
        return job

    def _remove(self, job: Job) -> None:
        position = _position(job.delivery)
        if self._unfinished.get(position) is job:
            del self._unfinished[position]

    def _bind(self, job: Job, delivery_id: int) -> None:
        self._by_id[delivery_id] = job
        job.ids.append(delivery_id)
        self._acknowledge(job)

    def _acknowledge(self, job: Job) -> None:
        if job.outcome is None or not job.ids:
            return
        request = pb.ReceiveRequest(acknowledge=job.outcome)
        request.acknowledge.delivery_ids.extend(job.ids)
        self._send(request)
        job.times_sent += 1
        # A release is not repeated on the next stream, where it could fail a later attempt.
        if job.outcome.type == pb.ACKNOWLEDGE_TYPE_RELEASE:
            for delivery_id in job.ids:
                del self._by_id[delivery_id]
        job.ids.clear()


def _position(delivery: pb.Delivery) -> tuple[str, int, int]:
    return delivery.topic, delivery.partition, delivery.record.offset
