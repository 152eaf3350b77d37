"""A streaming call with a watchdog. Durations are in seconds."""

import math
import queue
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Protocol

import grpc

from naru._cluster import Retry
from naru._errors import Error, TransientError, classify
from naru._wait import Signal, run, until

# Brokers send a reader its first frame at once, and then at least one every three seconds.
FIRST_FRAME_TIMEOUT = 3.0
SILENCE_TIMEOUT = 8.0
FINISH_TIMEOUT = 3.0
# Traefik withholds the end of a stream until the client sends its next message.
IDLE_INTERVAL = 1.0


class Call[Frame](Protocol):
    def __iter__(self) -> Iterator[Frame]: ...
    def cancel(self) -> bool: ...


class EndOfStream(TransientError):
    """The stream has ended with the status OK."""

    def __init__(self) -> None:
        super().__init__("the stream ended unexpectedly", grpc.StatusCode.UNAVAILABLE)


class Stream[Request, Frame]:
    """Reads up to `read_ahead` frames in a thread, because gRPC has no timeout for one read.

    Args:
        idle: A request to send periodically while no frame arrives.
        timeout: How long the broker may be silent. Default: the limits for a reader.
    """

    def __init__(
        self,
        method: Callable[[Iterator[Request]], Call[Frame]],
        retry: Retry,
        *,
        idle: Request | None = None,
        read_ahead: int = 10_000,
        timeout: float | None = None,
    ) -> None:
        self.is_half_closed = False
        self._retry = retry
        self._idle = idle
        self._timeout = retry.timeout(timeout or FIRST_FRAME_TIMEOUT)
        self._later_timeout = self._timeout if timeout else SILENCE_TIMEOUT
        # The time that `receive` has waited since the last frame, and at which `idle` is due.
        self._silence = 0.0
        self._idle_at = IDLE_INTERVAL
        self._requests: queue.SimpleQueue[Request | None] = queue.SimpleQueue()
        self._frames: deque[Frame | Error | None] = deque()
        self._arrived = Signal()
        # One entry per received frame.
        self._received: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._read_ahead = read_ahead
        self._call = method(iter(self._requests.get, None))
        threading.Thread(target=self._read, name="naru-stream", daemon=True).start()

    def __enter__(self) -> Stream[Request, Frame]:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._call.cancel()
        self.half_close()
        self._received.put(None)

    def send(self, request: Request) -> None:
        self._requests.put(request)

    def receive(self, timeout: float = math.inf) -> Frame | None:
        """Wait for a frame. Return None if interrupted, or after `timeout` or a second.

        Raises:
            Error: The stream has ended, or the broker is silent.
        """
        timeout = max(0, min(timeout, self._timeout - self._silence, self._idle_at - self._silence))
        began = time.monotonic()
        if not run(until(self._arrived, lambda: self._frames, began + timeout)):
            self._pass_time(timeout)
            return None
        frame = self._frames.popleft()
        if frame is None:
            # The time for which this process was suspended is not the broker's silence.
            self._pass_time(min(time.monotonic() - began, timeout))
            return None
        if isinstance(frame, Error):
            raise frame
        self._timeout, self._silence, self._idle_at = self._later_timeout, 0.0, IDLE_INTERVAL
        self._received.put(None)
        return frame

    def interrupt(self) -> None:
        """End the current or next `receive`. Safe in any thread, and in signal handlers."""
        self._put(None)

    def half_close(self) -> None:
        self.is_half_closed = True
        self._requests.put(None)

    def finish(self) -> None:
        """Half-close, and give the broker time to act on the last requests."""
        self.half_close()
        deadline = time.monotonic() + FINISH_TIMEOUT
        with suppress(Error):
            while (remaining := deadline - time.monotonic()) > 0:
                self.receive(remaining)

    def _put(self, frame: Frame | Error | None) -> None:
        self._frames.append(frame)
        self._arrived.notify()

    def _pass_time(self, duration: float) -> None:
        self._silence += duration
        if self._silence >= self._timeout:
            message = f"the broker was silent for {self._timeout:g} s"
            raise TransientError(message, grpc.StatusCode.DEADLINE_EXCEEDED)
        if self._silence >= self._idle_at:
            self._idle_at = self._silence + IDLE_INTERVAL
            if self._idle is not None:
                self.send(self._idle)

    def _read(self) -> None:
        count = 0
        try:
            for frame in self._call:
                count += 1
                self._retry.responded()
                self._put(frame)
                if count >= self._read_ahead:
                    self._received.get()
            self._put(EndOfStream())
        except grpc.RpcError as status:
            self._put(classify(status, established=count > 0))
