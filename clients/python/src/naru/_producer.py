"""Hands records to a thread per topic, which writes them. Durations are in seconds.

The application's threads take no lock that a sender needs. A signal handler can therefore flush,
even if it has interrupted a call of `produce`.
"""

import logging
import math
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress

import grpc

from naru._cluster import Cluster, Retry, log
from naru._errors import Error, ProduceError
from naru._future import ProduceFuture
from naru._outbox import DELIVERY_TIMEOUT, Batch, Entry, Outbox
from naru._stream import Stream
from naru._wait import Operation, Signal, until
from naru.v1 import producer_pb2 as pb

# For each topic, so that one that is unavailable does not block the others.
MAX_BUFFERED_BYTES = 8 * 1024 * 1024
MAX_UNSEEN_FAILURES = 100_000
ATTEMPT_TIMEOUT = 5.0
# A stream is half-closed after this time without a request or a response, which frees one of the
# broker's limited places for streams. Opening one costs as much as several writes.
IDLE_TIMEOUT = 0.5
# It is half-closed sooner if a response takes this many round trips. That makes Traefik pass on an
# error with which the broker has ended the stream.
IDLE_ROUND_TRIPS = 10
# How soon an idle stream notices that the program wants to exit or fork.
EXIT_CHECK_INTERVAL = 0.05

_THREAD_NAME = "naru-sender"
_METHOD = "/naru.v1.ProducerService/ProduceStream"
_Stream = Stream[bytes, pb.ProduceResponse]


class Producer:
    def __init__(self, cluster: Cluster, compression: pb.Compression) -> None:
        self._cluster = cluster
        self._compression = compression
        self._senders: dict[str, _Sender] = {}
        # The failures that the application has not looked at.
        self._unseen: dict[Entry, ProduceError] = {}

    def offer(self, topic: str, entry: Entry) -> ProduceFuture | None:
        """Queue a record, or return None if the topic's buffer is full."""
        if len(self._unseen) >= MAX_UNSEEN_FAILURES:
            self._raise_unseen()
        self._cluster.check_open()
        if (sender := self._senders.get(topic)) is None:
            sender = _Sender(self._cluster, topic, self._compression, self._unseen)
            sender = self._senders.setdefault(topic, sender)
        # A callback cannot wait for space, which only its own thread could make.
        if not sender.has_space() and not is_in_callback():
            return None
        sender.put(entry)
        return ProduceFuture(entry, sender)

    def enqueue(self, topic: str, entry: Entry) -> Operation[ProduceFuture]:
        while (future := self.offer(topic, entry)) is None:
            sender = self._senders[topic]
            yield from sender.until(sender.has_space)
        return future

    def flush(self) -> Operation[None]:
        barriers = [(sender, sender.add_barrier()) for sender in list(self._senders.values())]
        for sender, barrier in barriers:
            yield from sender.until(barrier.has_passed)
        self._raise_unseen()

    def _raise_unseen(self) -> None:
        if failures := self._unseen.copy():
            for entry in failures:
                self._unseen.pop(entry, None)
            error = max(failures.values(), key=lambda error: error.outcome_unknown)
            message = f"{len(failures)} of the records failed: {error.args[0]}"
            raise ProduceError(message, error.code, outcome_unknown=error.outcome_unknown)


class _Barrier:
    """Follows the records that a flush waits for."""

    def __init__(self) -> None:
        self.is_passed = False
        self.last_batch: Batch | None = None

    def has_passed(self) -> bool:
        return self.is_passed


def is_in_callback() -> bool:
    # A subclass of Thread could not mark the senders: if gevent replaces that class after this
    # module is imported, Python waits forever at exit for an instance of the original.
    return threading.current_thread().name == _THREAD_NAME


def _is_exiting() -> bool:
    return not threading.main_thread().is_alive()


def _log(level: int, *message: object) -> None:
    """Log in another thread, because the holder of a handler's lock may be waiting for a sender."""
    try:
        threading.Thread(target=log.log, args=(level, *message), daemon=False).start()
    except RuntimeError:  # The interpreter is shutting down.
        log.log(level, *message)


def _warn(*message: object) -> None:
    _log(logging.WARNING, *message)


class _Sender:
    """The records of one topic. Its thread runs only while there are any."""

    def __init__(
        self,
        cluster: Cluster,
        topic: str,
        compression: pb.Compression,
        unseen: dict[Entry, ProduceError],
    ) -> None:
        # Raises in the caller's thread if the name cannot be encoded.
        pb.ProduceRequest(topic=topic)
        self.topic = topic
        self.unseen = unseen
        self._cluster = cluster
        self._changed = Signal()
        self._inbox: deque[Entry | _Barrier] = deque()
        # Approximate, because threads update it without a lock. Each `_admit` corrects it.
        self._inbox_size = 0
        self._callbacks: dict[Entry, deque[Callable[[], object]]] = {}
        # Held for as long as the thread runs. It is never waited for.
        self._running = threading.Lock()
        # Whether a running thread must be interrupted to see an addition to the inbox.
        self._needs_wakeup = True
        self._stream: _Stream | None = None
        # Only the thread changes these.
        self._outbox = Outbox(topic, compression)
        self._barriers: deque[_Barrier] = deque()
        self._is_failing = False

    def has_space(self) -> bool:
        return self._inbox_size + self._outbox.size < MAX_BUFFERED_BYTES

    def put(self, entry: Entry) -> None:
        self._inbox_size += entry.size
        self._inbox.append(entry)
        if self._needs_wakeup or not self._running.locked():
            self._wake()

    def add_barrier(self) -> _Barrier:
        barrier = _Barrier()
        if self._inbox or self._running.locked():
            self._inbox.append(barrier)
            self._wake()
        else:
            barrier.is_passed = True
        return barrier

    def add_callback(self, entry: Entry, callback: Callable[[], object]) -> None:
        callbacks = self._callbacks.setdefault(entry, deque())
        callbacks.append(callback)
        if entry.is_settled:
            self._callbacks.pop(entry, None)
            _call_all(callbacks)

    def check_process(self) -> None:
        self._cluster.process.check()

    def until(self, condition: Callable[[], bool], deadline: float = math.inf) -> Operation[bool]:
        if is_in_callback():
            raise RuntimeError("a callback must not wait for a record: it could wait for itself")
        return until(self._changed, condition, deadline)

    def _wake(self) -> None:
        self._needs_wakeup = False
        if not self._running.locked():
            # Not a daemon: a program that exits without `close` still writes its records.
            threading.Thread(target=self._run, name=_THREAD_NAME, daemon=False).start()
        elif (stream := self._stream) is not None:
            stream.interrupt()

    def _run(self) -> None:
        # Checking the inbox after the release finds the records that arrived just before it.
        while self._inbox and self._running.acquire(blocking=False):
            self._write_all()
            self._running.release()

    def _write_all(self) -> None:
        outbox = self._outbox
        retry = Retry(self._cluster, f"produce to {self.topic}", _warn)
        while self._admit():
            try:
                if outbox.is_expired(time.monotonic()):
                    raise retry.give_up(DELIVERY_TIMEOUT)
                with retry.attempt() as channel:
                    self._write(channel, retry)
            except Exception as error:  # Whatever went wrong, the futures must complete.
                outbox.fail_all(error if isinstance(error, Error) else Error(repr(error)))
                retry = Retry(self._cluster, f"produce to {self.topic}", _warn)

    def _write(self, channel: grpc.Channel, retry: Retry) -> None:
        """Use one stream until it ends. Raise a TransientError to move to another broker."""
        method: grpc.StreamStreamMultiCallable[bytes, pb.ProduceResponse]
        method = channel.stream_stream(_METHOD, response_deserializer=pb.ProduceResponse.FromString)
        with Stream(method, retry, timeout=ATTEMPT_TIMEOUT) as stream:
            self._stream = stream
            try:
                self._serve(stream)
            except Error as ending:
                if cause := self._outbox.end_stream(ending):
                    raise cause from None
            finally:
                self._stream = None

    def _serve(self, stream: _Stream) -> None:
        outbox, process = self._outbox, self._cluster.process
        active_at = time.monotonic()
        while True:
            has_records = self._admit()
            timeout = math.inf
            if not stream.is_half_closed:
                now = time.monotonic()
                for request in outbox.take_requests(now):
                    stream.send(request)
                    active_at = now
                round_trip = (outbox.round_trip or math.inf) if has_records else math.inf
                idle_at = active_at + min(IDLE_TIMEOUT, IDLE_ROUND_TRIPS * round_trip)
                is_over = not has_records and (self._cluster.is_closed or _is_exiting())
                if now >= idle_at or is_over or outbox.has_failed or process.is_forking:
                    stream.half_close()
                else:
                    due = min(idle_at, outbox.next_send_time(now))
                    timeout = min(due - now, EXIT_CHECK_INTERVAL)
            if (response := stream.receive(timeout)) is not None:
                now = time.monotonic()
                outbox.apply(response, now)
                active_at = now

    def _admit(self) -> bool:
        """Settle the finished batches and empty the inbox. Return whether any records remain."""
        outbox, inbox = self._outbox, self._inbox
        for batch in outbox.take_finished():
            self._settle(batch)
        self._needs_wakeup = True
        self._inbox_size = 0
        for _ in range(len(inbox)):
            item = inbox.popleft()
            if isinstance(item, Entry):
                outbox.add(item)
            elif outbox.batches:
                item.last_batch = outbox.batches[-1]
                self._barriers.append(item)
            else:
                item.is_passed = True
        self._changed.notify()
        return bool(outbox.batches)

    def _settle(self, batch: Batch) -> None:
        failures = []
        for entry in batch.entries:
            if isinstance(error := entry.outcome, Error):
                failures.append(error)
                message = f"topic {self.topic}: {error}"
                failure = ProduceError(message, error.code, outcome_unknown=entry.unknown)
                entry.outcome = self.unseen[entry] = failure
            entry.data = b""
            entry.is_settled = True
        # If a log handler produces, logging each failure of an outage would cause the next one.
        if failures and not self._is_failing:
            _log(logging.ERROR, "produce to %s failed: %s", self.topic, failures[0])
        if batch.entries:
            self._is_failing = len(failures) == len(batch.entries)
        if self._callbacks:
            for entry in batch.entries:
                if callbacks := self._callbacks.pop(entry, None):
                    _call_all(callbacks)
        while self._barriers and self._barriers[0].last_batch is batch:
            self._barriers.popleft().is_passed = True


def _call_all(callbacks: deque[Callable[[], object]]) -> None:
    """Call each one once, even if two threads do this together."""
    with suppress(IndexError):
        while True:
            callback = callbacks.popleft()
            try:
                callback()
            except BaseException:  # Even SystemExit must not end the sending thread.
                log.exception("a callback of a ProduceFuture has failed")
