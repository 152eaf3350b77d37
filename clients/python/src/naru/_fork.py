"""Decides whether the child of a fork can use gRPC. Durations are in seconds.

grpcio resets itself in the child only if no thread is inside it during the fork. Otherwise, even a
new channel can crash the child. A fork therefore waits for the requests in flight, and holds back
new ones. It cannot wait for the stream of a reader, so the child of a reader gets an error.
"""

import ctypes
import importlib
import mmap
import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import grpc

# Longer than the first attempt of a write.
DRAIN_TIMEOUT = 6.0

_MADV_WIPEONFORK = 18

# Windows has no fork.
_register_at_fork = getattr(os, "register_at_fork", lambda **hooks: None)


def _fork_marker() -> mmap.mmap | bytes:
    """Return a byte that is 1 only in this process, or always 0 if the system cannot do that.

    Each write checks for a fork, and the system call of `getpid` can cost as much as the write.
    """
    if sys.platform == "linux":
        with suppress(OSError):
            marker = mmap.mmap(-1, 1, flags=mmap.MAP_PRIVATE)
            marker.madvise(_MADV_WIPEONFORK)
            marker[0] = 1
            return marker
    return b"\0"


class Process:
    """The use of gRPC by all the clients of one process."""

    def __init__(self, parent: Process | None = None) -> None:
        self.pid = os.getpid()
        self.marker = _fork_marker()
        self.readers: set[object] = set()
        # Like `inherited`, and cheaper still, but a fork by C code may not set it at once.
        self.is_known_inherited = False
        self._obstacle: str | None = parent._obstacle_for_child() if parent else None
        self._children: dict[int, Process] = {}
        self._changed = threading.Condition()
        self._calls = 0
        self._forking: set[int] = set()
        self._anchor: grpc.Channel | None = None

    @property
    def inherited(self) -> bool:
        """Whether the caller runs in a fork, which has this process's objects but no threads."""
        return not self.marker[0] and os.getpid() != self.pid

    @property
    def is_forking(self) -> bool:
        """Whether a fork waits for the calls in flight to end."""
        return bool(self._forking)

    def check(self) -> None:
        """Raise unless the caller is this process, and can use gRPC."""
        if not self.marker[0] and self.inherited:
            raise RuntimeError("a future or reader from before a fork belongs to the parent")
        if self._obstacle:
            raise RuntimeError(
                f"grpcio cannot be used in a process that was forked {self._obstacle}: "
                "fork earlier, or use the start method 'spawn' or 'forkserver' of multiprocessing"
            )

    @contextmanager
    def call(self) -> Iterator[None]:
        """Mark a block that uses gRPC."""
        self.check()
        with self._changed:
            self._changed.wait_for(lambda: not self._forking)
            if self._anchor is None:
                _cooperate_with_gevent()
                # grpcio shuts down in the background when its last channel is gone, and a fork at
                # that moment deadlocks the parent. This channel never connects, and stays open.
                self._anchor = grpc.insecure_channel("localhost:1")
                # With GRPC_ENABLE_FORK_SUPPORT=1, grpcio has now added a hook that suspends its
                # threads. Requests must finish before that, and the newest hook runs first.
                _register_at_fork(before=lambda: current()._pause())
            self._calls += 1
        try:
            yield
        finally:
            if not self.inherited:
                with self._changed:
                    self._calls -= 1
                    self._changed.notify_all()

    def _pause(self) -> None:
        with self._changed:
            if threading.get_ident() in self._forking:
                return
            self._forking.add(threading.get_ident())
            self._changed.wait_for(lambda: self.readers or not self._calls, DRAIN_TIMEOUT)

    def _resume(self) -> None:
        with self._changed:
            self._forking.discard(threading.get_ident())
            self._changed.notify_all()

    def _obstacle_for_child(self) -> str | None:
        if self.readers:
            return "during consume, tail or work"
        if self._calls:
            return "during a request"
        support = os.getenv("GRPC_ENABLE_FORK_SUPPORT", "")
        if self._anchor and support.lower() in ("0", "f", "false", "n", "no"):
            return f"after a request, with GRPC_ENABLE_FORK_SUPPORT={support}"
        return self._obstacle


_process = Process()


def current() -> Process:
    """Return the calling process, also after a fork by C code, which may skip Python's hooks."""
    global _process
    if not (last := _process).marker[0] and last.inherited:
        last.is_known_inherited = True
        # Threads that race here get the same object.
        _process = last._children.setdefault(os.getpid(), Process(last))
    return _process


def _enter_child() -> None:
    # If the child finalized a reader's call, as it does on exit, it would end the parent's stream.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(_process.readers))
    # An emulator may have accepted the advice without following it.
    _process.marker = b"\0"
    current()


def _cooperate_with_gevent() -> None:
    """Once gevent has turned threads into greenlets, grpcio's waits would block all of them."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("threading"):
        importlib.import_module("grpc.experimental.gevent").init_gevent()


_register_at_fork(
    before=lambda: current()._pause(),
    after_in_parent=lambda: current()._resume(),
    after_in_child=_enter_child,
)
