"""Consumers and tails are iterators."""

import asyncio
from collections.abc import AsyncIterator, Iterator

from scripted import TIMEOUT, ScriptedTest
from test_consumer import GAP, batch, last_report, processed
from test_formats import pack

import naru
from naru.v1.record_pb2 import RECORD_FORMAT_PACKED


def packed(*offsets: int) -> object:
    records = [naru.Record("t", 0, offset, None, None, (), 0) for offset in offsets]
    return {"topic": "t", "packed": pack(records)}


class IteratorTest(ScriptedTest):
    def test_next_and_a_loop_share_a_position_and_commit_all_but_the_current_record(self) -> None:
        def read() -> list[int]:
            consumer = self.client.consume("t", group="g")
            self.assertIsInstance(consumer, Iterator)
            offsets = [next(consumer).offset for _ in range(3)]
            for record in consumer:
                offsets += [record.offset, next(consumer).offset]
                if len(offsets) > 10:
                    break
            # Records remain, so this must not look like their end.
            self.assertRaisesRegex(RuntimeError, "closed", next, consumer)
            return offsets

        reading = self.spawn(read)
        call = self.accept()
        self.assertEqual(call.receive().start.record_format, RECORD_FORMAT_PACKED)
        call.send(batch=packed(*range(5)))
        call.send(batch=batch(0, *range(5, 20)))
        self.assertEqual(last_report(call), 10)
        self.assertEqual(reading.result(TIMEOUT), list(range(11)))

    def test_dropping_a_consumer_after_next_leaves_the_group_without_a_commit(self) -> None:
        reading = self.spawn(lambda: next(self.client.consume("t", group="g")))
        call = self.accept()
        call.receive()
        call.send(batch=packed(0, 1, 2))
        call.expect_half_close()
        self.assertEqual(reading.result(TIMEOUT).offset, 0)

    def test_next_does_not_commit_the_records_of_a_poll(self) -> None:
        consumer = self.client.consume("t", group="g")
        polling = self.spawn(consumer.poll, 1, TIMEOUT)
        call = self.accept()
        call.receive()
        call.send(batch=packed(0, 1))
        polling.result(TIMEOUT)
        self.assertRaisesRegex(RuntimeError, "not committed", next, consumer)
        call.expect_half_close()

    def test_a_tail_ends_at_its_end_or_at_a_gap(self) -> None:
        tail = self.client.tail("t", until_end=True)
        reading = self.spawn(lambda: [r and r.offset for r in (next(tail, None) for _ in "1234")])
        call = self.accept()
        self.assertEqual(call.receive().record_format, RECORD_FORMAT_PACKED)
        call.send(batch=packed(1, 2))
        call.end()
        self.assertEqual(reading.result(TIMEOUT), [1, 2, None, None])

        tail = self.client.tail("t")
        first = self.spawn(tail.__next__)
        self.accept().send(gaps=[GAP], batch=packed(7))
        self.assertRaises(naru.Gap, first.result, TIMEOUT)
        self.assertIsNone(next(tail, None))

    def test_a_cancelled_anext_loses_no_record(self) -> None:
        async def main() -> None:
            async with naru.aio.Client(self.address) as client:
                consumer = client.consume("t", group="g")
                self.assertIsInstance(consumer, AsyncIterator)
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(anext(consumer), 0.05)
                call = self.accept()
                call.receive()
                call.send(batch=packed(0, 1, 2, 3))
                self.assertEqual([(await anext(consumer)).offset for _ in range(3)], [0, 1, 2])
                reporting = self.spawn(last_report, call)
                await consumer.close()
                self.assertIsNone(await anext(consumer, None))
                self.assertEqual(reporting.result(TIMEOUT), 3)

        asyncio.run(main())

    def test_reports_the_finished_records_before_it_waits(self) -> None:
        batches = self.client.consume("t", group="g").batches(2, TIMEOUT)
        reading = self.spawn(lambda: list(batches))
        call = self.accept()
        call.receive()
        call.send(batch=packed(*range(5)))
        call.expect(processed=processed(0, 2))
        call.expect(processed=processed(0, 4))
        call.send(auto_committed=processed(0, 4))
        self.spawn(self.client.close)
        last_report(call)
        reading.result(TIMEOUT)
