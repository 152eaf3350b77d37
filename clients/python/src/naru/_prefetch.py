"""Decides how many jobs a worker holds beyond those that it runs. Durations are in seconds."""

# The largest window that brokers grant.
MAX_CREDIT_RECORDS = 1_000
MIN_WAIT = 0.1
# The weight of a new measurement in the moving averages.
_SMOOTHING = 1 / 16


class _Average:
    def __init__(self) -> None:
        self.mean = 0.0
        self.count = 0

    def add(self, value: float) -> None:
        self.count += 1
        self.mean += (value - self.mean) * max(_SMOOTHING, 1 / self.count)


class Prefetch:
    """Holds the jobs that the handlers can finish in two round trips.

    An acknowledgement and the fetch of the next job each wait for a replicated write. With a round
    trip of 5 ms, a worker without prefetched jobs would run fewer than 200 per second, however
    quick they are. Jobs of a second need none, and are better left to the workers that are idle.
    """

    def __init__(self, concurrency: int) -> None:
        self.round_trip = _Average()
        self.job_duration = _Average()
        self._concurrency = concurrency

    @property
    def credit_records(self) -> int:
        """The window to ask for. A few quick jobs do not make the worker take a large backlog."""
        jobs = self.job_duration
        finishing = self._concurrency * 2 * self.round_trip.mean / max(jobs.mean, 1e-6)
        return min(self._concurrency + min(int(finishing), jobs.count), MAX_CREDIT_RECORDS)

    @property
    def max_wait(self) -> float:
        """A prefetched job that has not started after this time is given back."""
        return max(MIN_WAIT, 4 * self.round_trip.mean)

    def reset(self) -> None:
        """Forget the finished jobs, because the running ones are slower."""
        self.job_duration = _Average()
