"""Chooses a broker, and retries on the next one. Durations are in seconds."""

import logging
import math
import queue
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Protocol

import grpc

from naru import _fork
from naru._credentials import Credentials
from naru._errors import Error, TransientError
from naru._wait import Operation

log = logging.getLogger("naru")

FIRST_CONTACT_TIMEOUT = 10.0
MIN_BACKOFF = 0.05
MAX_BACKOFF = 1.0
LOG_INTERVAL = 5.0
HEALTH_TIMEOUT = 5.0
HEALTH_CHECK = "/grpc.health.v1.Health/Check"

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


class Stoppable(Protocol):
    def stop(self) -> None: ...
    def is_busy(self) -> bool: ...
    def join(self) -> Operation[None]: ...


class Cluster:
    """The connection that the calls of one client share within a process."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials | None) -> None:
        self.addresses = addresses
        self.reached = False
        self.is_closed = False
        self.readers: set[Stoppable] = set()
        self.process = _fork.current()
        self._credentials = credentials
        self._index = random.randrange(len(addresses))
        self._lock = threading.RLock()
        self._current: grpc.Channel | None = None
        self._leases: Counter[grpc.Channel] = Counter()

    def connect(self, address: str | None = None, *, login: bool = True) -> grpc.Channel:
        """Open a channel, by default to the current address."""
        address = address or self.addresses[self._index]
        if self._credentials is None:
            return grpc.insecure_channel(address, _CHANNEL_OPTIONS)
        return self._credentials.connect(address, _CHANNEL_OPTIONS, login=login)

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

    def add_reader(self, reader: Stoppable) -> None:
        """Stop a reader when the client is closed."""
        self.readers.add(reader)
        self.process.readers.add(reader)
        if self.is_closed:
            reader.stop()

    def remove_reader(self, reader: Stoppable) -> None:
        self.readers.remove(reader)
        self.process.readers.remove(reader)

    def check_open(self) -> None:
        """Raise after `close`, unless a reader is still finishing its records."""
        self.process.check()
        if self.is_closed and not self.readers:
            raise RuntimeError("the client is closed")

    def stop(self) -> None:
        """Refuse new work, and stop the readers."""
        self.is_closed = True
        for reader in self.readers.copy():
            reader.stop()

    def close_unused(self) -> None:
        """After `stop`, close the connection, or let its last call do so."""
        with self._lock:
            self._close_unused()

    def check_health(self) -> str | None:
        """Ask all addresses, and return what the first to respond says, or None if none does."""
        calls: queue.SimpleQueue[Any] = queue.SimpleQueue()
        addresses: dict[object, str] = {}
        with self.process.call(), ExitStack() as channels:
            for address in self.addresses:
                channel = channels.enter_context(self.connect(address, login=False))
                check: grpc.UnaryUnaryMultiCallable[bytes, bytes]
                check = channel.unary_unary(HEALTH_CHECK)
                call = check.future(b"", timeout=HEALTH_TIMEOUT)
                addresses[call] = address
                call.add_done_callback(calls.put)
            for _ in self.addresses:
                done = calls.get()
                if done.exception() is None:
                    self.reached = True
                    address = addresses[done]
                    status = dict(done.initial_metadata()).get("naru-status")
                    if status is None:
                        return f"{address} responds to health checks, so the cluster may be slow"
                    return f"{address} reports: {status}"
        return None

    def _close_unused(self) -> None:
        if self.is_closed:
            self._current = None
        for channel, leases in list(self._leases.items()):
            if leases == 0 and channel is not self._current:
                del self._leases[channel]
                channel.close()


class Retry:
    """Paces the attempts of one operation, and tells a cluster in trouble from a wrong address."""

    def __init__(
        self, cluster: Cluster, operation: str, warn: Callable[..., None] = log.warning
    ) -> None:
        self._cluster = cluster
        self._warn = warn
        self._operation = operation
        self._started = time.monotonic()
        self._logged = -math.inf
        self._backoff = MIN_BACKOFF
        self._error = Error("no attempt has succeeded", grpc.StatusCode.DEADLINE_EXCEEDED)
        # The following describe the attempts since a broker last sent a message.
        self._failures = 0
        self._timeouts = 0
        self._health_check_at = math.inf
        self._health: str | None = None

    def timeout(self, initial: float) -> float:
        """Return a timeout that grows to three times `initial`, so that a slow link works too."""
        return initial * min(1 + self._timeouts / 2, 3)

    def responded(self) -> None:
        """Note that a broker has sent a message."""
        self._cluster.reached = True
        self._failures = self._timeouts = 0
        self._health_check_at = math.inf
        self._health = None

    def give_up(self, limit: float) -> Error:
        """Return the error for an operation whose `limit` has run out."""
        return Error(f"gave up after {limit:g} s: {self._reason()}", self._error.code)

    @contextmanager
    def attempt(self) -> Iterator[grpc.Channel]:
        """Lend a channel. Suppress a TransientError and back off.

        Raises:
            Error: No address has ever responded, not even to a health check.
        """
        began = time.monotonic()
        try:
            with self._cluster.process.call(), self._cluster.lease() as channel:
                yield channel
        except TransientError as error:
            self._error = error
            self._failures += 1
            self._timeouts += error.code is grpc.StatusCode.DEADLINE_EXCEEDED
            now = time.monotonic()
            self._diagnose(now)
            if now - self._logged >= LOG_INTERVAL:
                self._logged = now
                code = error.code.name
                self._warn("%s: retrying after %s: %s", self._operation, code, self._reason())
            # A first frame does not reset the backoff: the stream may fail right after it.
            if now - began > MAX_BACKOFF:
                self._backoff = MIN_BACKOFF
            time.sleep(self._backoff * random.uniform(0.5, 1))
            self._backoff = min(2 * self._backoff, MAX_BACKOFF)

    def _diagnose(self, now: float) -> None:
        """Check the brokers' health, but only once that cannot delay an ordinary failover."""
        cluster = self._cluster
        self._health_check_at = min(self._health_check_at, now + LOG_INTERVAL)
        if self._failures < len(cluster.addresses):
            return
        # A wrong address usually refuses at once. Silence is more likely an overloaded broker.
        limit = FIRST_CONTACT_TIMEOUT * (3 if self._timeouts else 1)
        is_overdue = not cluster.reached and now - self._started >= limit
        if is_overdue or now >= self._health_check_at:
            self._health = cluster.check_health()
            self._health_check_at = time.monotonic() + LOG_INTERVAL
        if is_overdue and not cluster.reached:
            message = f"no response from {','.join(cluster.addresses)}: {self._error}"
            raise Error(
                f"{message}. Each address must be a broker's gRPC port", self._error.code
            ) from None

    def _reason(self) -> str:
        return f"{self._error}; {self._health}" if self._health else str(self._error)
