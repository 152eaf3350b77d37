"""The future of a write. Most are never looked at, so creating one must cost almost nothing."""

import math
import threading
import time
from collections.abc import Callable, Generator
from concurrent.futures import Future, InvalidStateError
from concurrent.futures._base import FINISHED, RUNNING
from typing import TYPE_CHECKING, Any, NoReturn, Protocol, Self, override

from naru._errors import Error, ProduceError
from naru._outbox import Entry
from naru._records import RecordMetadata
from naru._wait import Operation, run, run_async


class Sender(Protocol):
    topic: str
    unseen: dict[Entry, ProduceError]

    def check_process(self) -> None: ...
    def add_callback(self, entry: Entry, callback: Callable[[], object]) -> None: ...
    def until(self, condition: Callable[[], bool], deadline: float) -> Operation[bool]: ...


class ProduceFuture(Future[RecordMetadata]):
    """The outcome of a record that is being written. In a coroutine, `await` it for its result.

    It works with `concurrent.futures.wait`, `as_completed` and `asyncio.wrap_future`. The write is
    running from the start and cannot be cancelled: it continues after a timeout, or if a waiting
    task is cancelled.
    """

    __slots__ = ("_entry", "_sender")

    def __init__(self, entry: Entry, sender: Sender) -> None:
        # `Future.__init__` would take longer than all the rest of a write. See `_Watch`.
        self._entry = entry
        self._sender = sender

    def __await__(self) -> Generator[Any, None, RecordMetadata]:
        return run_async(self._wait(None)).__await__()

    @override
    def __repr__(self) -> str:
        state = "finished" if self.done() else "running"
        return f"<ProduceFuture at {id(self):#x} topic={self._sender.topic!r} state={state}>"

    @override
    def done(self) -> bool:
        return self._entry.is_settled

    @override
    def running(self) -> bool:
        return not self._entry.is_settled

    @override
    def cancel(self) -> bool:
        """Return False, as for any future that is running or done."""
        return False

    @override
    def cancelled(self) -> bool:
        return False

    @override
    def result(self, timeout: float | None = None) -> RecordMetadata:
        """Wait up to `timeout` seconds for the record's location.

        Raises:
            ProduceError: The record was not acknowledged.
            TimeoutError: The write is still in progress.
        """
        return self._outcome() if self._entry.is_settled else run(self._wait(timeout))

    @override
    def exception(self, timeout: float | None = None) -> ProduceError | None:
        """Like `result`, but return the ProduceError, or None if the record was written."""
        try:
            self.result(timeout)
        except ProduceError as error:
            return error
        return None

    @override
    def add_done_callback(self, fn: Callable[[Self], object]) -> None:
        """Call `fn` with this future, in the sending thread, or at once if it is done.

        A callback may produce, but must not wait for a record. Its exceptions are logged.
        """
        self._sender.add_callback(self._entry, lambda: fn(self))

    @override
    def set_result(self, result: object) -> NoReturn:
        raise InvalidStateError(f"only the client can complete {self!r}")

    @override
    def set_exception(self, exception: object) -> NoReturn:
        self.set_result(None)

    def _wait(self, timeout: float | None) -> Operation[RecordMetadata]:
        sender = self._sender
        sender.check_process()
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        if not self._entry.is_settled and not (yield from sender.until(self.done, deadline)):
            raise TimeoutError(f"a write to topic {sender.topic} has taken more than {timeout} s")
        return self._outcome()

    def _outcome(self) -> RecordMetadata:
        entry, sender = self._entry, self._sender
        sender.check_process()
        if isinstance(entry.outcome, Error):
            sender.unseen.pop(entry, None)
            raise entry.outcome
        return RecordMetadata(sender.topic, *entry.location())

    def _get_snapshot(self) -> tuple[bool, bool, RecordMetadata | None, ProduceError | None]:
        """For `asyncio.wrap_future`."""
        if not self.done():
            return False, False, None, None
        try:
            return True, False, self._outcome(), None
        except ProduceError as error:
            return True, False, None, error

    def _watched(self) -> _Watch:
        watch: _Watch | None = vars(self).get("_watch")
        if watch is None:
            self._sender.check_process()
            # Threads that race here get the same object.
            watch = vars(self).setdefault("_watch", _Watch(self))
            self._sender.add_callback(self._entry, watch.publish)
        return watch

    # The standard library uses these private attributes, which its type stubs declare as writable.
    if not TYPE_CHECKING:
        _condition = property(_watched)
        _state = property(lambda self: self._watched().state)
        _waiters = property(lambda self: self._watched().waiters)


class _Watch:
    """What `wait` and `as_completed` need of a future: a state and its waiters, under a lock.

    The sender never waits for that lock, because a signal handler that flushes may have interrupted
    its holder. If it is taken, its holder publishes the outcome instead.
    """

    __slots__ = ("_future", "_lock", "state", "waiters")

    def __init__(self, future: ProduceFuture) -> None:
        self.state = RUNNING
        self.waiters: list[Any] = []
        self._future = future
        self._lock = threading.Lock()

    def acquire(self) -> None:
        self._lock.acquire()
        self._update()

    def release(self, *exc_info: object) -> None:
        self._lock.release()
        self.publish()

    __enter__ = acquire
    __exit__ = release

    def publish(self) -> None:
        if self._is_behind() and self._lock.acquire(blocking=False):
            self._update()
            self._lock.release()

    def _is_behind(self) -> bool:
        return self.state == RUNNING and self._future.done()

    def _update(self) -> None:
        if self._is_behind():
            self.state, future = FINISHED, self._future
            # Not `exception`, after which `flush` would no longer report the failure.
            has_failed = isinstance(future._entry.outcome, Error)
            for waiter in self.waiters:
                (waiter.add_exception if has_failed else waiter.add_result)(future)
