"""A streaming call with a watchdog. Durations are in seconds."""

import math
import threading
from collections.abc import Callable, Iterator
from queue import Empty, SimpleQueue
from typing import Generic, Protocol, Self, TypeVar

import grpc

from naru._cluster import Retry
from naru._errors import Error, TransientError, classify

# Brokers send a first frame at once, and then at least one every three seconds.
FIRST_FRAME_TIMEOUT = 3.0
SILENCE_TIMEOUT = 8.0
FINISH_TIMEOUT = 3.0
# Traefik withholds the end of a stream until the client sends its next message.
IDLE_INTERVAL = 1.0
# What brokers assume if a stream has no `processing_timeout`.
PROCESSING_TIMEOUT = 300.0

_Request = TypeVar("_Request")
_Frame_co = TypeVar("_Frame_co", covariant=True)


class Call(Protocol[_Frame_co]):
    def __iter__(self) -> Iterator[_Frame_co]: ...
    def cancel(self) -> bool: ...


class EndOfStream(TransientError):
    """The stream has ended with the status OK."""

    def __init__(self) -> None:
        super().__init__("the stream ended unexpectedly", grpc.StatusCode.UNAVAILABLE)


class Stream(Generic[_Request, _Frame_co]):
    """Reads up to `read_ahead` frames in a thread, because gRPC has no timeout for one read.

    While `receive` waits, it periodically sends the request `idle`, if there is one.
    """

    def __init__(
        self,
        method: Callable[[Iterator[_Request]], Call[_Frame_co]],
        retry: Retry,
        *,
        idle: _Request | None = None,
        read_ahead: int = 10_000,
    ) -> None:
        self.ended = threading.Event()
        self._retry = retry
        self._idle = idle
        self._timeout = retry.timeout(FIRST_FRAME_TIMEOUT)
        self._requests = SimpleQueue[_Request | None]()
        self._frames = SimpleQueue[_Frame_co | Error | None]()
        # One entry per received frame. Unlike a semaphore, the queue is safe in signal handlers.
        self._received = SimpleQueue[None]()
        self._read_ahead = read_ahead
        self._call = method(iter(self._requests.get, None))
        threading.Thread(target=self._read, name="naru-stream", daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.cancel()

    def send(self, request: _Request) -> None:
        self._requests.put(request)

    def receive(self) -> _Frame_co | None:
        """Wait for a frame. Return None if interrupted, and raise at the end of the stream."""
        frame = self._next_frame()
        if isinstance(frame, Error):
            self.cancel()
            raise frame
        self._timeout = SILENCE_TIMEOUT
        self._received.put(None)
        return frame

    def interrupt(self) -> None:
        self._frames.put(None)

    def stop(self) -> None:
        """Cancel the call without failing `receive`."""
        self.interrupt()
        self.cancel()

    def finish(self) -> None:
        """Half-close, and give the broker time to act on the last requests."""
        self._requests.put(None)
        self.ended.wait(FINISH_TIMEOUT)
        self.cancel()

    def cancel(self) -> None:
        self._call.cancel()
        self._requests.put(None)
        self._received.put(None)
        self.ended.set()

    def _next_frame(self) -> _Frame_co | Error | None:
        intervals = math.ceil(self._timeout / IDLE_INTERVAL)
        for _ in range(intervals):
            try:
                return self._frames.get(timeout=self._timeout / intervals)
            except Empty:
                if self._idle is not None:
                    self.send(self._idle)
        message = f"the broker was silent for {self._timeout:g} s"
        return TransientError(message, grpc.StatusCode.DEADLINE_EXCEEDED)

    def _read(self) -> None:
        count = 0
        try:
            for frame in self._call:
                count += 1
                self._retry.responded()
                self._frames.put(frame)
                if count >= self._read_ahead:
                    self._received.get()
            self._frames.put(EndOfStream())
        except grpc.RpcError as status:
            self._frames.put(classify(status, established=count > 0))
        finally:
            self.ended.set()
