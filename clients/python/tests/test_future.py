"""`produce` returns a future that the standard library can use."""

import asyncio
import threading
from concurrent import futures

from grpc import StatusCode
from scripted import TIMEOUT, ScriptedTest
from test_producer import acknowledge

import naru


class FutureTest(ScriptedTest):
    def test_is_running_until_it_is_done_and_cannot_be_cancelled(self) -> None:
        future = self.client.produce("t", "a")
        self.assertIsInstance(future, futures.Future)
        self.assertEqual([future.cancel(), future.running(), future.done()], [False, True, False])
        self.assertRaises(futures.TimeoutError, future.result, 0)
        self.assertRaises(futures.InvalidStateError, future.set_result, None)
        self.assertEqual(futures.wait([future], 0).not_done, {future})
        acknowledge(self.accept())
        future.result(TIMEOUT)
        self.assertEqual(futures.wait([future], 0).done, {future})
        self.assertEqual([future.cancel(), future.running(), future.cancelled()], [False] * 3)
        self.assertIn("finished", repr(future))

    def test_a_wait_ends_at_a_failure_and_leaves_it_to_flush(self) -> None:
        failing, other = self.client.produce("t", "a"), futures.Future[naru.RecordMetadata]()
        waiting = self.spawn(futures.wait, [failing, other], TIMEOUT, futures.FIRST_COMPLETED)
        self.accept().end(StatusCode.NOT_FOUND)
        self.assertEqual(waiting.result(TIMEOUT).done, {failing})
        self.assertRaises(naru.ProduceError, self.client.flush)
        self.assertEqual(
            futures.wait([failing, other], TIMEOUT, futures.FIRST_EXCEPTION).done, {failing}
        )

    def test_threads_that_wait_for_the_same_futures_each_get_all_once(self) -> None:
        written = [self.client.produce("t", "a") for _ in range(2_000)]
        lists = [self.spawn(lambda: list(futures.as_completed(written, TIMEOUT))) for _ in range(3)]
        waits = [self.spawn(futures.wait, written, TIMEOUT) for _ in range(3)]
        call, count = self.accept(), 0
        while count < len(written):
            count += len(acknowledge(call))
        for completed in lists:
            self.assertCountEqual(completed.result(TIMEOUT), written)
        for waiting in waits:
            self.assertEqual(waiting.result(TIMEOUT).done, set(written))

    def test_a_flush_in_the_middle_of_a_wait_neither_hangs_nor_loses_the_outcome(self) -> None:
        future, call = self.client.produce("t", "a"), self.accept()

        class Interrupting(futures.Future[naru.RecordMetadata]):
            def cancelled(_) -> bool:
                """Run while `wait` holds the locks of all futures, as a signal handler could."""
                acknowledge(call)
                self.client.flush()
                return False

        other = Interrupting()
        other.set_result(naru.RecordMetadata("t", 0, 0))
        waiting = self.spawn(futures.wait, [future, other], None, futures.FIRST_EXCEPTION)
        self.assertEqual(waiting.result(TIMEOUT).done, {future, other})

    def test_asyncio_can_wrap_it_and_cancelling_the_wrapper_keeps_the_write(self) -> None:
        async def main() -> None:
            future = self.client.produce("t", "a")
            asyncio.wrap_future(future).cancel()
            await asyncio.sleep(0)
            wrapped = asyncio.wrap_future(future)
            acknowledge(self.accept())
            self.assertEqual(await wrapped, ("t", 0, 0))
            failing = asyncio.wrap_future(self.client.produce("u", "a"))
            threading.Thread(target=self.accept().end, args=[StatusCode.NOT_FOUND]).start()
            with self.assertRaises(naru.ProduceError):
                await failing

        asyncio.run(main())
        self.client.flush()
