"""Lets the synchronous API and `naru.aio` share their logic. Durations are in seconds.

Background threads do all the I/O. What remains for the application's thread or task is an
*operation*: a generator that yields a `Wait` wherever it would block. `run` executes one by
blocking the thread, and `run_async` by suspending the task. An operation can be cancelled only at
a `Wait`, so whatever it does between two of them happens entirely or not at all.
"""

import asyncio
import math
import threading
import time
from collections.abc import Callable, Generator
from contextlib import closing, suppress
from typing import NamedTuple

# Keeps timeouts within what locks accept. An operation waits again after this time.
_MAX_WAIT = 3600.0
# A signal that arrives just before a thread blocks, or at another thread, does not interrupt the
# wait. Python runs its handler only when the main thread wakes up.
_MAX_BLOCK = 1.0


class Signal:
    """Announces a change of state. It has no lock, so signal handlers and finalizers may use it."""

    def __init__(self) -> None:
        self._waiters: dict[Callable[[], None], Callable[[], object]] = {}

    def notify(self, limit: float = math.inf) -> None:
        """Wake up to `limit` of the waiters whose condition holds."""
        for wake, condition in self._waiters.copy().items():
            if limit > 0 and condition() and self._waiters.pop(wake, None):
                limit -= 1
                wake()

    def subscribe(self, condition: Callable[[], object], wake: Callable[[], None]) -> None:
        self._waiters[wake] = condition

    def unsubscribe(self, wake: Callable[[], None]) -> None:
        self._waiters.pop(wake, None)


class Wait(NamedTuple):
    signal: Signal
    condition: Callable[[], object]
    timeout: float


type Operation[T] = Generator[Wait, None, T]


def until(
    signal: Signal, condition: Callable[[], object], deadline: float = math.inf
) -> Operation[bool]:
    """Wait for a condition, or return False at the monotonic time `deadline`.

    The threads that notify also evaluate the condition, so it must neither lock nor change state.
    """
    while not condition():
        remaining = deadline - time.monotonic()
        if remaining <= 0:
            return False
        yield Wait(signal, condition, min(remaining, _MAX_WAIT))
    return True


def run[T](operation: Operation[T]) -> T:
    try:
        while True:
            _block(next(operation))
    except StopIteration as stop:
        result: T = stop.value
        return result
    finally:
        operation.close()


async def run_async[T](operation: Operation[T]) -> T:
    with closing(operation):
        try:
            while True:
                await _suspend(next(operation))
        except StopIteration as stop:
            result: T = stop.value
            return result


def _block(wait: Wait) -> None:
    """Wait on a plain lock, which a signal handler may release.

    `SimpleQueue.get` is no alternative. In CPython 3.11, for one, it can wait forever if its
    timeout expires while the thread is descheduled or runs a signal handler.
    """
    # Looked up for each call, because gevent may patch the module after this one is imported.
    woken = threading.Lock()
    woken.acquire()
    try:
        wait.signal.subscribe(wait.condition, woken.release)
        if not wait.condition():
            woken.acquire(timeout=min(wait.timeout, _MAX_BLOCK))
    finally:
        wait.signal.unsubscribe(woken.release)


async def _suspend(wait: Wait) -> None:
    loop = asyncio.get_running_loop()
    woken = asyncio.Event()

    def wake() -> None:
        with suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(woken.set)

    timer = loop.call_later(wait.timeout, woken.set)
    try:
        wait.signal.subscribe(wait.condition, wake)
        if not wait.condition():
            await woken.wait()
    finally:
        wait.signal.unsubscribe(wake)
        timer.cancel()
