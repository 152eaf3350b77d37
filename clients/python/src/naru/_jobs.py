"""The jobs of a queue worker, which outlive its streams. It neither blocks nor locks.

A job *waits* for a handler, *runs*, and then has an outcome, which the broker *confirms*. Times are
monotonic seconds.
"""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from naru._prefetch import Prefetch
from naru.v1 import queue_pb2 as pb

ACCEPT = pb.Acknowledge(type=pb.ACKNOWLEDGE_TYPE_ACCEPT)
# A release with a time costs no attempt.
GIVE_BACK = pb.Acknowledge(type=pb.ACKNOWLEDGE_TYPE_RELEASE, retry_at_ms=0)


@dataclass(eq=False)
class Job:
    """One run of the handler, from its delivery until its outcome is confirmed."""

    delivery: pb.Delivery
    position: tuple[str, int, int]
    arrived_at: float
    # The deliveries of the current stream that wait for the outcome.
    ids: list[int]
    started_at: float | None = None
    outcome: pb.Acknowledge | None = None
    sent_at: float = 0.0
    times_sent: int = 0


class Jobs:
    """Decides which deliveries to run, and acknowledges them."""

    def __init__(self, concurrency: int, processing_timeout: float) -> None:
        self.waiting: deque[Job] = deque()
        self.running_count = 0
        self._concurrency = concurrency
        self._timeout = processing_timeout
        self._prefetch = Prefetch(concurrency)
        self._unfinished: dict[tuple[str, int, int], Job] = {}
        # The jobs that the next or current stream is asked to resume, until it has started.
        self._resuming: list[Job] = []
        # The state of the current stream.
        self._send: Callable[[pb.ReceiveRequest], None] = lambda _: None
        self._by_id: dict[int, Job] = {}
        self._unsent: list[Job] = []
        self._is_draining = False

    @property
    def is_confirmed(self) -> bool:
        """Whether every job that has an outcome is known to keep it."""
        jobs = [*self._resuming, *self._by_id.values()]
        return all(job.outcome is None for job in jobs)

    def attach(
        self, send: Callable[[pb.ReceiveRequest], None], start: pb.ReceiveStart, now: float
    ) -> None:
        """Start a stream. It resumes no overdue job, which would restart that job's timeout."""
        self._resuming = [job for job in self._resuming if not self._is_overdue(job, now)]
        request = pb.ReceiveRequest(start=start)
        request.start.resumed_record_ids.extend(job.delivery.record_id for job in self._resuming)
        self._send = send
        send(request)

    def detach(self) -> None:
        """End a stream. The jobs that have not started are dropped, and delivered again."""
        jobs = dict.fromkeys([*self._resuming, *self._by_id.values()])
        for job in jobs:
            job.ids.clear()
            if job.started_at is None:
                self._remove(job)
        self._resuming = [job for job in jobs if job.started_at is not None]
        self.waiting.clear()
        self._by_id, self._unsent, self._is_draining = {}, [], False

    def apply(self, frame: pb.ReceiveResponse, now: float) -> list[str]:
        """Return the reasons why acknowledgements have failed."""
        if frame.HasField("started"):
            for delivery_id, job in enumerate(self._resuming[: frame.started.resumed_count], 1):
                self._bind(job, delivery_id)
            self._resuming = []
        for delivery in frame.batch.deliveries:
            self._add(delivery, now)
        confirmed = [self._by_id.pop(n, None) for n in frame.acknowledged.confirmed_ids]
        if confirmed and (last := confirmed[-1]):
            self._prefetch.round_trip.add(now - last.sent_at)
        failures = [(self._by_id.pop(f.delivery_id, None), f) for f in frame.acknowledged.failures]
        # A repeated acknowledgement also fails if the first has succeeded.
        return [f.message for job, f in failures if job is not None and job.times_sent == 1]

    def begin(self, now: float) -> Job | None:
        if not self.waiting:
            return None
        job = self.waiting.popleft()
        job.started_at = now
        self.running_count += 1
        return job

    def finish(self, job: Job, outcome: pb.Acknowledge, now: float) -> bool:
        """Return whether `flush` has become due."""
        assert job.started_at is not None
        self.running_count -= 1
        self._prefetch.job_duration.add(now - job.started_at)
        self._settle(job, outcome)
        return len(self._unsent) == 1

    def drain(self) -> None:
        """Ask for no more deliveries, and give back those that have not started."""
        if not self._is_draining:
            self._is_draining = True
            self._send(pb.ReceiveRequest(drain=pb.Drain()))
        self._give_back()

    def flush(self, now: float) -> float:
        """Send the outcomes so far. Return the time at which a waiting job is to be given back."""
        if now >= self._give_back_at() and self.running_count >= self._concurrency:
            self._prefetch.reset()
            self._give_back()
        # Jobs with the same outcome object share a frame.
        frames: dict[int, pb.ReceiveRequest] = {}
        for job in self._unsent:
            assert job.outcome is not None
            if id(job.outcome) not in frames:
                frames[id(job.outcome)] = pb.ReceiveRequest(acknowledge=job.outcome)
            frames[id(job.outcome)].acknowledge.delivery_ids.extend(job.ids)
            job.sent_at = now
            job.times_sent += 1
            # A release is not repeated on the next stream, where it could fail a later attempt.
            if job.outcome.type == pb.ACKNOWLEDGE_TYPE_RELEASE:
                for delivery_id in job.ids:
                    del self._by_id[delivery_id]
            job.ids.clear()
        self._unsent = []
        for frame in frames.values():
            frame.acknowledge.credit_records = self._prefetch.credit_records
            self._send(frame)
        due = self._give_back_at()
        # An overdue job still waits only if an idle handler is about to take it.
        return due if due > now else now + self._prefetch.max_wait

    def _give_back_at(self) -> float:
        return self.waiting[0].arrived_at + self._prefetch.max_wait if self.waiting else math.inf

    def _give_back(self) -> None:
        while self.waiting:
            self._settle(self.waiting.popleft(), GIVE_BACK)

    def _is_overdue(self, job: Job, now: float) -> bool:
        if job.started_at is None or job.outcome is not None:
            return False
        return now >= job.started_at + self._timeout

    def _add(self, delivery: pb.Delivery, now: float) -> None:
        position = (delivery.topic, delivery.partition, delivery.record.offset)
        job = self._unfinished.get(position)
        # If the lock of a running job was lost, its outcome holds for this delivery too.
        is_same_record = job is not None and job.delivery.record_id == delivery.record_id
        if job is None or not is_same_record or self._is_overdue(job, now):
            job = self._unfinished[position] = Job(delivery, position, now, [])
            self.waiting.append(job)
        self._bind(job, delivery.id)

    def _settle(self, job: Job, outcome: pb.Acknowledge) -> None:
        job.outcome = outcome
        self._remove(job)
        if job.ids:
            self._unsent.append(job)

    def _remove(self, job: Job) -> None:
        if self._unfinished.get(job.position) is job:
            del self._unfinished[job.position]

    def _bind(self, job: Job, delivery_id: int) -> None:
        self._by_id[delivery_id] = job
        job.ids.append(delivery_id)
        if job.outcome is not None:
            self._unsent.append(job)
