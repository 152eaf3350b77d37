"""Chooses a broker, and retries on the next one. Durations are in seconds."""

import logging
import math
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

import grpc

from naru import _fork
from naru._credentials import Credentials
from naru._errors import Error, TransientError

log = logging.getLogger("naru")

FIRST_CONTACT_TIMEOUT = 10.0
MIN_BACKOFF = 0.05
MAX_BACKOFF = 1.0
LOG_INTERVAL = 5.0

_CHANNEL_OPTIONS = (
    ("grpc.lb_policy_name", "round_robin"),
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    # By default, a new channel would reuse the possibly half-open connection of the old one.
    ("grpc.use_local_subchannel_pool", 1),
    # If grpcio 1.86 itself retries a stream that a stopping broker has refused, the call can hang
    # beyond its deadline.
    ("grpc.enable_retries", 0),
)


class Cluster:
    """The connection that the calls of one client share within a process."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials | None) -> None:
        self.addresses = addresses
        self.reached = False
        self.closed = threading.Event()
        self.process = _fork.current()
        self._credentials = credentials
        self._index = random.randrange(len(addresses))
        self._lock = threading.RLock()
        self._current: grpc.Channel | None = None
        self._leases = Counter[grpc.Channel]()
        self._readers: set[Callable[[], None]] = set()

    def connect(self) -> grpc.Channel:
        """Open a channel to the current address."""
        address = self.addresses[self._index]
        if self._credentials is None:
            return grpc.insecure_channel(address, _CHANNEL_OPTIONS)
        return self._credentials.connect(address, _CHANNEL_OPTIONS)

    @contextmanager
    def lease(self) -> Iterator[grpc.Channel]:
        """Lend the current channel. After a TransientError, new leases use the next address.

        The old channel stays open until its last lease ends, so that one slow write does not
        break the healthy streams beside it.
        """
        with self._lock:
            channel = self._current = self._current or self.connect()
            self._leases[channel] += 1
        try:
            yield channel
        except TransientError:
            with self._lock:
                if self._current is channel:
                    self._current = None
                    self._index = (self._index + 1) % len(self.addresses)
            raise
        finally:
            with self._lock:
                self._leases[channel] -= 1
                self._close_unused()

    @contextmanager
    def reader(self, stop: Callable[[], None]) -> Iterator[None]:
        """Call `stop` if the client is closed before the block ends."""
        self._readers.add(stop)
        self.process.readers.add(stop)
        try:
            if self.closed.is_set():
                stop()
            yield
        finally:
            self._readers.remove(stop)
            self.process.readers.remove(stop)

    def check_open(self) -> None:
        """Raise after `close`, unless a reader is still finishing its records."""
        self.process.check()
        if self.closed.is_set() and not self._readers:
            raise RuntimeError("the client is closed")

    def close(self) -> None:
        self.closed.set()
        for stop in self._readers.copy():
            stop()
        with self._lock:
            self._close_unused()

    def _close_unused(self) -> None:
        if self.closed.is_set():
            self._current = None
        for channel, leases in list(self._leases.items()):
            if leases == 0 and channel is not self._current:
                del self._leases[channel]
                channel.close()


class Retry:
    """Paces the attempts of one operation."""

    def __init__(self, cluster: Cluster, operation: str, limit: float = math.inf) -> None:
        self._cluster = cluster
        self._operation = operation
        self._limit = limit
        self._started = time.monotonic()
        self._logged = -math.inf
        self._backoff = MIN_BACKOFF
        self._failures = 0
        self._timeouts = 0

    def timeout(self, initial: float) -> float:
        """Return a timeout that grows to three times `initial`, so that a slow link works too."""
        return initial * min(1 + self._timeouts / 2, 3)

    def responded(self) -> None:
        """Note that a broker has sent a message."""
        self._cluster.reached = True
        self._timeouts = 0

    @contextmanager
    def attempt(self) -> Iterator[grpc.Channel]:
        """Lend a channel. Suppress a TransientError and back off, unless the time is up."""
        began = time.monotonic()
        try:
            with self._cluster.process.call(), self._cluster.lease() as channel:
                yield channel
        except TransientError as error:
            now = time.monotonic()
            if now - self._logged >= LOG_INTERVAL:
                self._logged = now
                log.warning("%s: retrying after %s: %s", self._operation, error.code.name, error)
            # A first frame does not reset the backoff: the stream may fail right after it.
            if now - began > MAX_BACKOFF:
                self._backoff = MIN_BACKOFF
            time.sleep(self._backoff * random.uniform(0.5, 1))
            self._backoff = min(2 * self._backoff, MAX_BACKOFF)
            self._failures += 1
            self._timeouts += error.code is grpc.StatusCode.DEADLINE_EXCEEDED
            self._check_time(error)

    def _check_time(self, error: Error) -> None:
        elapsed = time.monotonic() - self._started
        addresses = self._cluster.addresses
        unreachable = not self._cluster.reached and self._failures >= len(addresses)
        if unreachable and elapsed >= FIRST_CONTACT_TIMEOUT:
            raise Error(f"no response from {','.join(addresses)}: {error}", error.code) from None
        if elapsed >= self._limit:
            raise Error(f"gave up after {elapsed:.0f} s: {error}", error.code) from None
