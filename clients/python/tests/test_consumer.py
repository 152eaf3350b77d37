import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from unittest.mock import patch

from grpc import StatusCode
from scripted import TIMEOUT, Call, ScriptedTest

import naru
from naru._member import Member
from naru.v1.consumer_pb2 import ConsumeResponse, Processed

GAP = {"topic": "t", "partition": 1, "kind": "GAP_KIND_DELETED", "offset": 3, "next_offset": 7}
TRANSACTION = {"topic": "t", "last_stable_offset": 3, "high_watermark": 5}


def batch(partition: int, *offsets: int, origin: str = "a") -> object:
    records = [{"offset": n} for n in offsets]
    fields = {"topic": "t", "partition": partition, "records": records}
    return {**fields, "origin": origin} if origin else fields


def processed(partition: int, offset: int) -> object:
    return {"offsets": [{"topic": "t", "partition": partition, "offset": offset}]}


@contextmanager
def arrival(call: Call) -> Iterator[None]:
    """End once the member has applied the frames that the block has sent."""
    arrived, apply = threading.Event(), Member.apply

    def observe(member: Member, frame: ConsumeResponse, now: float) -> None:
        apply(member, frame, now)
        if frame.HasField("idle"):
            arrived.set()

    with patch.object(Member, "apply", observe):
        yield
        call.send(idle={})
        assert arrived.wait(TIMEOUT)


def expect_commit(call: Call, offset: int) -> None:
    call.expect(processed=processed(0, offset))
    call.expect(commit={})
    call.send(auto_committed=processed(0, offset))
    call.send(committed={})


def last_report(call: Call) -> int:
    """Confirm each report of a closing member, and return the last one's offset."""
    offset = 0
    while (request := call.receive()) is not None:
        for entry in request.processed.offsets:
            offset = entry.offset
            call.send(auto_committed=processed(0, offset))
    call.end()
    return offset


def assign(call: Call, offset: int = 0) -> None:
    call.send(assigned={"partitions": [{"topic": "t", "offset": offset}]})


class PollTest(ScriptedTest):
    """Each test starts after a poll has returned two of three records."""

    def setUp(self) -> None:
        super().setUp()
        self.consumer = self.client.consume("t", group="g")
        polling = self.spawn(self.poll, 2)
        self.call = self.accept()
        self.call.receive()
        assign(self.call)
        self.call.send(batch=batch(0, 0))
        self.call.send(batch=batch(0, 1, 2))
        self.assertEqual(polling.result(TIMEOUT), [0, 1])

    def poll(self, count: int, timeout: float = TIMEOUT) -> list[int]:
        return [record.offset for record in self.consumer.poll(count, timeout)]

    def commit(self) -> None:
        committing = self.spawn(self.consumer.commit)
        expect_commit(self.call, 2)
        committing.result(TIMEOUT)

    def reopen(self) -> None:
        self.call.end(StatusCode.UNAVAILABLE)
        self.call = self.accept()
        self.call.receive()

    def test_refuses_a_poll_before_the_commit_and_commits_nothing_by_itself(self) -> None:
        self.assertRaisesRegex(RuntimeError, "not committed", self.poll, 1)
        self.spawn(self.consumer.__exit__)
        self.call.expect_half_close()

    def test_returns_fewer_records_at_the_timeout(self) -> None:
        self.commit()
        self.assertEqual(self.poll(10, 0.01), [2])

    def test_does_not_wait_behind_a_full_window(self) -> None:
        self.commit()
        self.call.send(batch={"topic": "t", "records": [{"offset": 3}], "is_window_full": True})
        self.assertEqual(self.spawn(self.poll, 10, 600).result(TIMEOUT), [2, 3])

    def test_a_commit_outlives_its_stream(self) -> None:
        committing = self.spawn(self.consumer.commit)
        self.call.expect(processed=processed(0, 2))
        self.reopen()
        assign(self.call)
        self.call.send(batch=batch(0, 0, 1, 2))
        expect_commit(self.call, 2)
        committing.result(TIMEOUT)
        self.assertEqual(self.poll(1), [2])

    def test_a_commit_fails_if_its_partition_is_lost(self) -> None:
        self.configure("_member", ASSIGNMENT_TIMEOUT=0)
        self.reopen()
        self.call.send(assigned={"partitions": [{"topic": "t", "partition": 1}]})
        committing = self.spawn(self.consumer.commit)
        self.call.expect(commit={})
        self.call.send(committed={})
        self.assertRaisesRegex(naru.Error, "lost a partition", committing.result, TIMEOUT)

    def test_a_commit_fails_if_another_member_has_handled_its_records(self) -> None:
        self.reopen()
        committing = self.spawn(self.consumer.commit)
        assign(self.call, 3)
        self.assertRaisesRegex(naru.Error, "lost a partition", committing.result, TIMEOUT)

    def test_a_commit_fails_if_it_is_not_confirmed(self) -> None:
        self.configure("_consumer", REQUEST_TIMEOUT=0)
        self.assertRaisesRegex(naru.Error, "not confirmed", self.consumer.commit)

    def test_holds_a_revocation_until_the_commit(self) -> None:
        partitions = {"partitions": [{"topic": "t", "partition": 0}]}
        with arrival(self.call):
            self.call.send(revoking=partitions)
        self.consumer.commit(wait=False)
        self.call.expect(processed=processed(0, 2))
        self.call.expect(released=partitions)

    def test_a_seek_drops_the_old_records_and_outlives_its_stream(self) -> None:
        seeking = self.spawn(self.consumer.seek, "t", 0, 1)
        request = {"partition": {"topic": "t"}, "to": {"offset": 1}}
        self.call.expect(seek=request)
        assign(self.call, 1)
        self.reopen()
        assign(self.call)
        self.call.expect(seek=request)
        self.call.expect(commit={})
        self.call.send(batch=batch(0, 0))
        assign(self.call, 1)
        self.call.send(batch=batch(0, 1))
        self.call.send(committed={})
        seeking.result(TIMEOUT)
        self.assertEqual(self.poll(1), [1])

    def test_refuses_a_seek_beyond_the_end_and_stays_usable(self) -> None:
        self.assertRaisesRegex(naru.Error, "<= 10, got 11", self.consumer.seek, "t", 0, 11)
        self.assertRaises(ValueError, self.consumer.seek, "t", 0, datetime(1960, 1, 1))
        self.commit()

    def test_closing_the_client_raises_no_failed_write_into_the_current_records(self) -> None:
        failed = threading.Event()
        self.client.produce("out", "a").add_done_callback(lambda _: failed.set())
        self.accept().end(StatusCode.NOT_FOUND)
        failed.wait(TIMEOUT)
        self.client.close()
        self.commit()
        self.call.expect_half_close()
        self.assertRaises(naru.ProduceError, self.client.close)

    def test_a_seek_fails_in_a_partition_of_another_member(self) -> None:
        self.configure("_consumer", REQUEST_TIMEOUT=0)
        self.assertRaisesRegex(naru.Error, "not assigned", self.consumer.seek, "t", 1, "latest")

    def test_close_ends_a_poll_in_another_thread(self) -> None:
        self.commit()
        polling = self.spawn(self.poll, 10, 600)
        self.spawn(self.consumer.close)
        self.call.expect_half_close()
        self.assertEqual(polling.result(TIMEOUT), [])
        self.assertRaisesRegex(RuntimeError, "closed", self.poll, 1)

    def test_close_leaves_after_the_commit_of_the_current_records(self) -> None:
        self.consumer.close()
        self.commit()
        self.call.expect_half_close()

    def test_close_opens_another_stream_for_progress_that_is_not_confirmed(self) -> None:
        self.consumer.commit(wait=False)
        closing = self.spawn(self.consumer.close)
        self.call.expect(processed=processed(0, 2))
        self.call.expect(commit={})
        self.reopen()
        assign(self.call)
        self.call.send(batch=batch(0, 0, 1, 2))
        expect_commit(self.call, 2)
        self.call.expect_half_close()
        closing.result(TIMEOUT)

    def test_leaves_when_the_application_drops_it(self) -> None:
        del self.consumer
        self.call.expect_half_close()


class ConsumeTest(ScriptedTest):
    """Each test starts while the application processes the first of three records."""

    def setUp(self) -> None:
        super().setUp()
        self.consumer = self.client.consume("t", group="g")
        self.records = iter(self.consumer)
        first = self.spawn(self.next_offset)
        self.call = self.accept()
        self.start = self.call.receive().start
        self.call.send(batch=batch(0, 0, 1, 2))
        first.result(TIMEOUT)

    def next_offset(self) -> int:
        return next(self.records).offset

    def wait_for_arrival(self) -> None:
        with arrival(self.call):
            pass

    def reopen(self, offset: int = 0) -> Call:
        self.call.end(StatusCode.UNAVAILABLE)
        self.call = self.accept()
        self.call.expect(start=self.start)
        self.call.send(assigned={"partitions": [{"topic": "t", "offset": offset}]})
        return self.call

    def test_takes_turns_among_partitions(self) -> None:
        self.configure("_member", TURN_DURATION=0)
        self.call.send(batch=batch(1, 10, 11))
        self.wait_for_arrival()
        self.assertEqual([self.next_offset() for _ in range(4)], [10, 1, 11, 2])

    def test_starts_a_resumable_session_at_the_first_record(self) -> None:
        self.assertTrue(self.start.member_id)
        self.assertTrue(self.start.auto_offset_reset.HasField("earliest"))

    def test_reports_at_the_end_of_a_batch(self) -> None:
        self.spawn(lambda: list(self.records))
        self.call.expect(processed=processed(0, 1))
        self.call.expect(processed=processed(0, 3))

    def test_logs_and_acknowledges_a_gap(self) -> None:
        self.call.send(gap=GAP)
        self.wait_for_arrival()
        with self.assertLogs("naru") as logs:
            self.next_offset()
        self.assertIn("gap in t/1 (deleted) from offset 3 to 7", logs.output[0])
        self.call.expect(processed=processed(0, 1))
        self.call.expect(processed=processed(1, 7))

    def test_leaves_without_acknowledging_a_gap_that_is_raised(self) -> None:
        def stop(gap: naru.Gap) -> None:
            raise gap

        looping = self.spawn(lambda: list(self.client.consume("t", group="g", on_gap=stop)))
        call = self.accept()
        call.receive()
        call.send(gap=GAP)
        call.send(batch=batch(1, 7))
        call.expect_half_close()
        self.assertRaises(naru.Gap, looping.result, TIMEOUT)

    def test_logs_an_open_transaction(self) -> None:
        self.call.send(open_transaction=TRANSACTION)
        self.wait_for_arrival()
        with self.assertLogs("naru") as logs:
            self.next_offset()
        self.assertIn("hides t/0 from offset 3", logs.output[0])

    def test_reports_within_a_slow_batch(self) -> None:
        self.configure("_member", TURN_DURATION=0)
        self.next_offset()
        self.call.expect(processed=processed(0, 1))

    def test_a_revocation_overtakes_the_queued_records(self) -> None:
        partitions = {"partitions": [{"topic": "t", "partition": 0}]}
        self.call.send(revoking=partitions)
        self.call.send(batch=batch(1, 7))
        self.wait_for_arrival()
        self.assertEqual(self.next_offset(), 7)
        self.call.expect(processed=processed(0, 1))
        self.call.expect(released=partitions)

    def test_a_revocation_keeps_the_records_of_other_partitions(self) -> None:
        self.call.send(revoking={"partitions": [{"topic": "t", "partition": 1}]})
        self.wait_for_arrival()
        self.assertEqual(self.next_offset(), 1)

    def test_an_assignment_drops_the_queued_records(self) -> None:
        self.call.send(assigned={"partitions": [{"topic": "t", "offset": 9}]})
        self.call.send(batch=batch(0, 9))
        self.wait_for_arrival()
        self.assertEqual(self.next_offset(), 9)

    def test_a_new_stream_repeats_neither_finished_nor_running_records(self) -> None:
        self.next_offset()
        self.reopen().send(batch=batch(0, 0, 1, 2))
        self.call.expect(processed=processed(0, 1))
        self.assertEqual(self.next_offset(), 2)
        self.call.expect(processed=processed(0, 2))

    def test_does_not_skip_other_records_at_the_same_offsets(self) -> None:
        self.next_offset()
        self.reopen().send(batch=batch(0, 0, 1, origin="b"))
        self.assertEqual(self.next_offset(), 0)
        self.call.send(revoking={"partitions": [{"topic": "t"}]})
        self.wait_for_arrival()
        self.spawn(self.next_offset)
        self.call.expect(processed=processed(0, 1))

    def test_skips_nothing_without_an_origin(self) -> None:
        for _ in range(2):
            self.reopen().send(batch=batch(0, 0, origin=""))
            self.assertEqual(self.next_offset(), 0)

    def test_repeats_the_records_of_a_group_that_was_moved_back(self) -> None:
        self.next_offset()
        self.call.send(auto_committed=processed(0, 1))
        self.reopen().send(batch=batch(0, 0, 1, 2))
        self.assertEqual([self.next_offset() for _ in range(3)], [0, 1, 2])

    def test_reports_no_old_progress_after_another_member_has_advanced(self) -> None:
        self.reopen(9).send(batch=batch(0, 9))
        self.assertEqual(self.next_offset(), 9)
        self.spawn(self.consumer.__exit__)
        self.call.expect_half_close()

    def test_reports_the_gap_of_a_failed_stream_without_acknowledging_it(self) -> None:
        self.call.send(gap=GAP)
        self.reopen().send(batch=batch(1, 3))
        with self.assertLogs("naru"):
            self.assertEqual(self.next_offset(), 3)
        self.spawn(self.consumer.__exit__)
        self.call.expect(commit={})

    def test_rejoins_after_a_removal_once_its_record_is_finished(self) -> None:
        detached, detach = threading.Event(), Member.detach

        def observe(member: Member) -> None:
            detach(member)
            detached.set()

        with patch.object(Member, "detach", observe):
            self.call.end(StatusCode.ABORTED)
            self.assertTrue(detached.wait(TIMEOUT))
        offset = self.spawn(self.next_offset)
        self.accept().send(batch=batch(0, 0, 5))
        self.assertEqual(offset.result(TIMEOUT), 5)

    def test_break_reports_all_but_the_current_record_and_leaves(self) -> None:
        def loop() -> None:
            for record in self.client.consume("t", group="g"):
                if record.offset == 1:
                    break

        looping = self.spawn(loop)
        call = self.accept()
        call.receive()
        call.send(batch=batch(0, 0, 1, 2))
        expect_commit(call, 1)
        call.expect_half_close()
        looping.result(TIMEOUT)

    def test_ctrl_c_during_a_report_still_commits_the_finished_record(self) -> None:
        report = Processed(offsets=[{"topic": "t", "partition": 0, "offset": 1}])
        with patch("naru._member.pb.Processed", side_effect=[KeyboardInterrupt, report]):
            looping = self.spawn(self.next_offset)
            expect_commit(self.call, 1)
        self.call.expect_half_close()
        self.assertIsInstance(looping.exception(TIMEOUT), KeyboardInterrupt)

    def test_close_lets_the_loop_finish_and_commit_its_record(self) -> None:
        self.client.close()
        rest = self.spawn(lambda: list(self.records))
        expect_commit(self.call, 1)
        self.call.expect_half_close()
        self.assertEqual(rest.result(TIMEOUT), [])

    def test_a_failed_batch_is_not_committed(self) -> None:
        def loop() -> None:
            for records in self.client.consume("t", group="g").batches(2, TIMEOUT):
                if records[-1].offset == 3:
                    raise OSError("the insert has failed")

        looping = self.spawn(loop)
        call = self.accept()
        call.receive()
        call.send(batch=batch(0, 0, 1, 2, 3, 4))
        expect_commit(call, 2)
        call.expect_half_close()
        self.assertRaises(OSError, looping.result, TIMEOUT)

    def test_survives_the_failure_of_another_call_on_its_connection(self) -> None:
        future = self.client.produce("t", "a")
        self.accept().end(StatusCode.DEADLINE_EXCEEDED)
        retry = self.accept()
        self.assertNotEqual(retry.peer, self.call.peer)
        retry.end(StatusCode.NOT_FOUND)
        future.exception(TIMEOUT)
        self.call.send(batch=batch(0, 3))
        self.assertEqual([self.next_offset() for _ in range(3)], [1, 2, 3])


class BacklogTest(ScriptedTest):
    """Each test starts in the middle of a large batch, while the application processes offset 3."""

    def setUp(self) -> None:
        super().setUp()
        self.consumer = self.client.consume("t", group="g")
        self.records = iter(self.consumer)
        first = self.spawn(lambda: [next(self.records).offset for _ in range(4)])
        self.call = self.accept()
        self.call.receive()
        assign(self.call)
        self.call.send(batch=batch(0, *range(100)))
        self.assertEqual(first.result(TIMEOUT), [0, 1, 2, 3])
        self.call.expect(processed=processed(0, 1))

    def test_reports_the_finished_records_while_the_current_one_is_slow(self) -> None:
        self.call.send(idle={})
        self.call.expect(processed=processed(0, 3))

    def test_close_ends_the_loop_after_the_current_record(self) -> None:
        self.spawn(self.consumer.close).result(TIMEOUT)
        expect_commit(self.call, 3)
        rest = self.spawn(lambda: list(self.records))
        self.assertEqual(last_report(self.call), 4)
        self.assertEqual(rest.result(TIMEOUT), [])

    def test_leaving_the_loop_commits_all_but_the_current_record(self) -> None:
        del self.consumer
        self.spawn(delattr, self, "records")
        self.assertEqual(last_report(self.call), 3)

    def test_a_revocation_is_completed_after_the_current_record(self) -> None:
        partitions = {"partitions": [{"topic": "t", "partition": 0}]}
        with arrival(self.call):
            self.call.send(revoking=partitions)
            self.call.send(batch=batch(1, 7))
        self.assertEqual(next(self.records).partition, 1)
        self.call.expect(processed=processed(0, 3))
        self.call.expect(processed=processed(0, 4))
        self.call.expect(released=partitions)

    def test_a_seek_takes_effect_at_the_next_record(self) -> None:
        seeking = self.spawn(self.consumer.seek, "t", 0, 9)
        self.call.expect(seek={"partition": {"topic": "t"}, "to": {"offset": 9}})
        assign(self.call, 9)
        self.call.send(batch=batch(0, 9))
        self.call.send(committed={})
        seeking.result(TIMEOUT)
        self.assertEqual(next(self.records).offset, 9)

    def test_a_new_stream_continues_after_the_current_record(self) -> None:
        self.call.end(StatusCode.UNAVAILABLE)
        call = self.accept()
        call.receive()
        assign(call)
        call.send(batch=batch(0, *range(100)))
        call.expect(processed=processed(0, 3))
        self.assertEqual(next(self.records).offset, 4)


class TailTest(ScriptedTest):
    def offsets(self, *, until_end: bool = False) -> list[int]:
        return [record.offset for record in self.client.tail("t", until_end=until_end)]

    def test_raises_a_gap_by_default(self) -> None:
        offsets = self.spawn(self.offsets)
        self.accept().send(gaps=[GAP])
        self.assertRaises(naru.Gap, offsets.result, TIMEOUT)

    def test_continues_after_the_notices_that_are_handled(self) -> None:
        gaps, transactions = list[naru.Gap](), list[naru.OpenTransaction]()
        records = self.client.tail("t", on_gap=gaps.append, on_open_transaction=transactions.append)
        first = self.spawn(lambda: next(iter(records)))
        call = self.accept()
        call.send(gaps=[GAP], open_transactions=[TRANSACTION])
        call.send(batch=batch(1, 7, origin=""))
        self.assertEqual(first.result(TIMEOUT).offset, 7)
        self.assertEqual([(g.kind, g.offset, g.next_offset) for g in gaps], [("deleted", 3, 7)])
        self.assertEqual(transactions, [naru.OpenTransaction("t", 0, 3, 5)])

    def test_close_ends_a_loop_that_waits(self) -> None:
        tail = self.client.tail("t")
        records = self.spawn(lambda: list(tail))
        self.accept()
        tail.close()
        self.assertEqual(records.result(TIMEOUT), [])

    def test_a_loop_can_produce_while_it_finishes_its_record_after_close(self) -> None:
        def loop() -> None:
            for _ in self.client.tail("t"):
                self.client.close()
                self.client.produce("out", "a").result()

        looping = self.spawn(loop)
        self.accept().send(batch=batch(0, 0, 1, origin=""))
        write = self.accept()
        write.receive()
        write.send(records=[{}])
        looping.result(TIMEOUT)

    def test_resumes_at_the_last_cursor(self) -> None:
        offsets = self.spawn(self.offsets, until_end=True)
        call = self.accept()
        for offset in range(5):
            call.send(batch=batch(0, offset, origin=""), cursor=f"after {offset}")
        call.end(StatusCode.INTERNAL)
        call = self.accept()
        self.assertEqual(call.receive().cursor, "after 4")
        call.send(batch=batch(0, 5, origin=""))
        call.end()
        self.assertEqual(offsets.result(TIMEOUT), list(range(6)))

    def test_resumes_at_the_updated_cursor(self) -> None:
        offsets = self.spawn(self.offsets, until_end=True)
        call = self.accept()
        self.assertTrue(call.receive().incremental_cursor)
        call.send(cursor="a,b,c")
        call.send(batch=batch(0, 0, origin=""), cursor_updates=[{"index": 1, "item": "d"}])
        call.send()
        call.end(StatusCode.INTERNAL)
        call = self.accept()
        self.assertEqual(call.receive().cursor, "a,d,c")
        call.end()
        self.assertEqual(offsets.result(TIMEOUT), [0])

    def test_reopens_after_an_unexpected_end_until_the_client_is_closed(self) -> None:
        offsets = self.spawn(self.offsets)
        self.accept().end()
        self.accept()
        self.client.close()
        self.assertEqual(offsets.result(TIMEOUT), [])

    def test_reopens_a_silent_stream_on_another_connection(self) -> None:
        self.configure("_stream", SILENCE_TIMEOUT=0.01)
        self.spawn(self.offsets)
        silent = self.accept()
        silent.send(cursor="start")
        call = self.accept()
        self.assertEqual(call.receive().cursor, "start")
        self.assertNotEqual(call.peer, silent.peer)

    def test_reopens_once_when_its_token_expires(self) -> None:
        offsets = self.spawn(self.offsets)
        call = self.accept()
        call.send(cursor="start")
        call.end(StatusCode.UNAUTHENTICATED)
        self.accept().end(StatusCode.UNAUTHENTICATED)
        self.assertRaisesRegex(naru.Error, "scripted UNAUTHENTICATED", offsets.result, TIMEOUT)
