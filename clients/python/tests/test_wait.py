"""Waits in the main thread, which signal handlers interrupt."""

import signal
import threading
import time
import unittest
from collections.abc import Callable

from scripted import TIMEOUT, ScriptedTest

from naru._cluster import Retry
from naru._stream import Stream
from naru.v1.consumer_pb2_grpc import ConsumerServiceStub


@unittest.skipUnless(hasattr(signal, "setitimer"), "requires POSIX signals")
class WaitTest(ScriptedTest):
    def handle_alarm(self, handler: Callable[[], object]) -> None:
        """Call `handler` at the first SIGALRM, and end a wait that hangs with a second one."""

        def first(*_: object) -> None:
            signal.signal(signal.SIGALRM, lambda *_: self.fail("the wait has not ended"))
            handler()

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, first))
        self.addCleanup(signal.setitimer, signal.ITIMER_REAL, 0)

    def oversleep(self) -> None:
        """Keep this thread from running when a timeout of 0.1 s expires."""
        self.handle_alarm(lambda: time.sleep(0.2))
        signal.setitimer(signal.ITIMER_REAL, 0.05, TIMEOUT)

    def test_a_poll_ends_if_its_timeout_expires_while_the_thread_is_held_up(self) -> None:
        consumer = self.client.consume("t", group="g")
        consumer.poll(timeout=0)
        self.accept().receive()
        self.oversleep()
        self.assertEqual(consumer.poll(timeout=0.1), [])

    def test_a_receive_ends_if_its_timeout_expires_while_the_thread_is_held_up(self) -> None:
        cluster, _ = self.client._local()
        with cluster.connect() as channel:
            method = ConsumerServiceStub(channel).Consume
            with Stream(method, Retry(cluster, "test")) as stream:
                self.oversleep()
                self.assertIsNone(stream.receive(0.1))

    def test_a_signal_that_does_not_interrupt_the_wait_closes_an_idle_loop(self) -> None:
        def signal_this_thread() -> None:
            call = self.accept()
            call.receive()
            signal.pthread_kill(threading.get_ident(), signal.SIGALRM)
            call.expect_half_close()

        self.handle_alarm(self.client.close)
        signal.setitimer(signal.ITIMER_REAL, TIMEOUT)
        signalling = self.spawn(signal_this_thread)
        began = time.monotonic()
        self.assertEqual(list(self.client.consume("t", group="g")), [])
        self.assertLess(time.monotonic() - began, TIMEOUT)
        signalling.result(TIMEOUT)
