import asyncio
import time
from collections.abc import Callable
from typing import TypeVar

from grpc import StatusCode
from scripted import TIMEOUT, Call, ScriptedTest
from test_consumer import batch, expect_commit, last_report
from test_worker import deliver, expect

import naru

_T = TypeVar("_T")


class AioTest(ScriptedTest):
    """The scripted server's side runs in threads, so the event loop must stay responsive."""

    def setUp(self) -> None:
        super().setUp()
        self.aio = naru.aio.Client(self.address)
        self.addCleanup(lambda: asyncio.run(self.aio.close()))

    async def server_side(self, action: Callable[[], _T]) -> _T:
        return await asyncio.wrap_future(self.spawn(action))

    async def accept_start(self) -> Call:
        call = await self.server_side(self.accept)
        await self.server_side(call.receive)
        return call

    async def cancel(self, task: asyncio.Task[_T]) -> None:
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    def test_a_cancelled_produce_still_writes_its_record(self) -> None:
        async def main() -> None:
            producing = asyncio.create_task(self.aio.produce("t", "a"))
            call = await self.accept_start()
            await self.cancel(producing)
            second = await self.aio.enqueue("t", "b")
            call.send(records=[{}])
            await self.server_side(call.receive)
            call.send(records=[{"offset": 1}])
            self.assertEqual(await second, ("t", 0, 1))

        asyncio.run(main())

    def test_a_cancelled_poll_loses_no_record(self) -> None:
        async def main() -> None:
            async with self.aio.consume("t", group="g") as consumer:
                polling = asyncio.create_task(consumer.poll(2, TIMEOUT))
                call = await self.accept_start()
                call.send(batch=batch(0, 0))
                await self.cancel(polling)
                call.send(batch=batch(0, 1))
                self.assertEqual([r.offset for r in await consumer.poll(2, TIMEOUT)], [0, 1])
                self.spawn(expect_commit, call, 2)
                await consumer.commit()
                self.spawn(call.expect_half_close)

        asyncio.run(main())

    def test_a_cancelled_loop_commits_all_but_its_current_record(self) -> None:
        async def main() -> None:
            hanging = asyncio.Event()

            async def loop() -> None:
                async for record in self.aio.consume("t", group="g"):
                    if record.offset == 1:
                        hanging.set()
                        await asyncio.Event().wait()

            looping = asyncio.create_task(loop())
            call = await self.accept_start()
            call.send(batch=batch(0, 0, 1, 2))
            await hanging.wait()
            await self.cancel(looping)
            await self.server_side(lambda: expect_commit(call, 1))
            await self.server_side(call.expect_half_close)

        asyncio.run(main())

    def test_close_lets_a_loop_finish_its_batch(self) -> None:
        async def main() -> None:
            consumer = self.aio.consume("t", group="g")

            async def loop() -> None:
                async for _ in consumer.batches(2):
                    await consumer.close()

            looping = asyncio.create_task(loop())
            call = await self.accept_start()
            call.send(batch=batch(0, 0, 1, 2))
            await self.server_side(lambda: expect_commit(call, 2))
            await self.server_side(call.expect_half_close)
            await looping

        asyncio.run(main())

    def test_a_loop_over_a_backlog_lets_another_task_close_it_between_records(self) -> None:
        async def main() -> None:
            consumer = self.aio.consume("t", group="g")
            offsets: list[int] = []
            closing: list[asyncio.Task[None]] = []

            async def loop() -> None:
                async for record in consumer:
                    offsets.append(record.offset)
                    if record.offset == 3:
                        closing.append(asyncio.create_task(consumer.close()))
                        # Uses up the loop's time slice.
                        time.sleep(0.02)

            looping = asyncio.create_task(loop())
            call = await self.accept_start()
            call.send(batch=batch(0, *range(100)))
            self.assertEqual(await self.server_side(lambda: last_report(call)), 4)
            await looping
            await closing[0]
            self.assertEqual(offsets, [0, 1, 2, 3])

        asyncio.run(main())

    def test_cancelling_an_idle_tail_ends_its_stream(self) -> None:
        async def main() -> None:
            async def loop() -> None:
                async for _ in self.aio.tail("t"):
                    pass

            looping = asyncio.create_task(loop())
            await self.accept_start()
            await self.cancel(looping)
            self.assertFalse(self.aio._local()[0].readers)

        asyncio.run(main())

    def test_work_finishes_its_jobs_at_one_cancellation_and_gives_them_back_at_two(self) -> None:
        async def main() -> None:
            proceed = [asyncio.Event(), asyncio.Event()]
            started: asyncio.Queue[None] = asyncio.Queue()

            async def handler(job: naru.Delivery) -> None:
                started.put_nowait(None)
                await proceed[job.offset].wait()

            working = asyncio.create_task(self.aio.work("t", handler, group="g", concurrency=2))
            call = await self.accept_start()
            deliver(call, 0, 1)
            for _ in proceed:
                await started.get()
            working.cancel()
            await self.server_side(lambda: call.expect(drain={}))
            proceed[0].set()
            await self.server_side(lambda: expect(call, ("ACCEPT", 0)))
            call.send(acknowledged={"confirmed_ids": [0]})
            await self.cancel(working)
            await self.server_side(lambda: expect(call, ("GIVE_BACK", 1)))
            await self.server_side(call.expect_half_close)

        asyncio.run(main())

    def test_work_retries_a_job_whose_returned_write_fails(self) -> None:
        async def main() -> None:
            working = asyncio.create_task(
                self.aio.work("t", lambda _: self.aio.enqueue("out", "a"), group="g")
            )
            call = await self.accept_start()
            deliver(call, 0)
            (await self.accept_start()).end(StatusCode.NOT_FOUND)
            self.assertIn("ProduceError", (await self.server_side(call.receive)).acknowledge.error)
            working.cancel()
            await self.server_side(lambda: call.expect(drain={}))
            await self.server_side(call.expect_half_close)
            await asyncio.wait([working])

        asyncio.run(main())

    def test_work_stops_at_a_synchronous_handler(self) -> None:
        async def main() -> None:
            working = asyncio.create_task(self.aio.work("t", str, group="g"))  # type: ignore[arg-type]
            call = await self.accept_start()
            deliver(call, 0)
            while await self.server_side(call.receive) is not None:
                pass
            call.end()
            with self.assertRaisesRegex(TypeError, "coroutine function"):
                await working

        asyncio.run(main())
