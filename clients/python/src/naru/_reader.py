"""What consumers, tails and workers have in common. Durations are in seconds."""

import atexit
import math
import threading
import time
from abc import ABC, abstractmethod
from typing import Any

import grpc

from naru._cluster import Cluster, Retry, log
from naru._stream import Stream
from naru._wait import Operation, Signal, run, until

# How long a closing reader tries to get its finished work confirmed, as through a broker's restart.
CLOSE_TIMEOUT = 10.0
# Covers that time, one failed attempt, and the end of the last stream.
JOIN_TIMEOUT = 20.0
# What brokers assume if a stream has no `processing_timeout`.
PROCESSING_TIMEOUT = 300.0
_LOCK_TIMEOUT = 0.5


class Reader(ABC):
    """A thread that keeps a stream open, on whichever broker responds.

    Without that thread, a session could expire while the application handles a record. A reader
    ends in two steps. After `stop`, it hands out no more records. It ends once the application has
    finished or abandoned those that it has, and the broker has confirmed that.
    """

    def __init__(self, cluster: Cluster, operation: str) -> None:
        self.is_stopping = False
        self.has_ended = False
        self._cluster = cluster
        self._operation = operation
        self._changed = Signal()
        # Guards the state of subclasses. Methods that signal handlers may call do not take it.
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._stream: Stream[Any, Any] | None = None
        self._error: Exception | None = None
        self._is_abandoned = False
        self._close_deadline = math.inf

    def start(self) -> None:
        """Start the thread, unless that has happened. Raise in the child of a fork."""
        self._cluster.process.check()
        if self._is_abandoned:
            raise RuntimeError("the reader is closed, because its loop or with block has ended")
        with self._lock:
            if self._thread is not None or self.is_stopping:
                return
            self._thread = threading.Thread(target=self._run, name="naru-reader", daemon=True)
        self._cluster.add_reader(self)
        atexit.register(self._end_at_exit)
        self._thread.start()

    def stop(self) -> None:
        """Begin to close. Safe in any thread, in signal handlers and in finalizers."""
        if not self._cluster.process.inherited:
            self.is_stopping = True
            self._wake()

    def abandon(self) -> None:
        """Stop, without waiting for the application to finish its current records."""
        self._is_abandoned = True
        self.stop()

    def join(self) -> Operation[None]:
        """After `stop`, wait for the end, unless that depends on what the caller does next."""
        if self._cluster.process.inherited or self._thread in (None, threading.current_thread()):
            return
        # A signal handler may have interrupted the holder of the lock, which the thread needs.
        if not self._lock.acquire(timeout=_LOCK_TIMEOUT):
            return
        is_held_up = self.is_busy() and not self._is_abandoned
        self._lock.release()
        if not is_held_up:
            yield from until(self._changed, lambda: self.has_ended, time.monotonic() + JOIN_TIMEOUT)

    def raise_error(self) -> None:
        """Raise the error that has ended the reader, if any."""
        if self._error is not None:
            raise self._error

    @abstractmethod
    def _open(self, channel: grpc.Channel, retry: Retry) -> Stream[Any, Any]: ...

    @abstractmethod
    def _serve(self, stream: Stream[Any, Any]) -> None:
        """Return when the reader is done. After a TransientError, another stream is opened."""

    def is_busy(self) -> bool:
        """Whether the application has records that it has not finished."""
        return False

    def _is_confirmed(self) -> bool:
        """Whether the broker has stored all the progress of the application. Needs the lock."""
        return True

    def _may_end(self) -> bool:
        """Must be called with the lock."""
        if not self.is_stopping or (self.is_busy() and not self._is_abandoned):
            return False
        now = time.monotonic()
        self._close_deadline = min(self._close_deadline, now + CLOSE_TIMEOUT)
        return self._is_confirmed() or now >= self._close_deadline

    def _needs_stream(self) -> bool:
        with self._lock:
            return not self._may_end()

    def _wake(self) -> None:
        if (stream := self._stream) is not None:
            stream.interrupt()
        self._changed.notify()

    def _run(self) -> None:
        retry = Retry(self._cluster, self._operation)
        try:
            while self._needs_stream():
                with retry.attempt() as channel, self._open(channel, retry) as stream:
                    self._stream = stream
                    self._serve(stream)
                    return
        except Exception as error:
            self._error = error
        finally:
            self._stream = None
            self._end()

    def _end(self) -> None:
        with self._lock:
            is_confirmed = self._is_confirmed()
        if not is_confirmed:
            log.warning("%s: the last records may be delivered again", self._operation)
        self._cluster.remove_reader(self)
        self.has_ended = True
        self._wake()
        atexit.unregister(self._end_at_exit)

    def _end_at_exit(self) -> None:
        self.abandon()
        run(self.join())
