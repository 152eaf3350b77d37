import logging
import signal
import threading
from datetime import UTC, datetime
from unittest.mock import patch

from grpc import StatusCode
from scripted import TIMEOUT, Call, ScriptedTest

import naru
from naru._producer import _Sender
from naru.v1.producer_pb2 import COMPRESSION_ZSTD


def acknowledge(call: Call) -> list[bytes]:
    values = [record.value for record in call.receive().records]
    call.send(records=[{"offset": offset} for offset in range(len(values))])
    return values


class ProducerTest(ScriptedTest):
    def queue(self, *values: str) -> list[naru.ProduceFuture]:
        """Produce records while another request is in flight on `self.call`."""
        self.client.produce("t", "first")
        self.call = self.accept()
        self.call.receive()
        futures = [self.client.produce("t", value) for value in values]
        self.call.send(records=[{}])
        return futures

    def failure(self, future: naru.ProduceFuture) -> naru.ProduceError:
        with self.assertRaises(naru.ProduceError) as caught:
            future.result(TIMEOUT)
        return caught.exception

    def test_distinguishes_absent_fields_from_empty_ones(self) -> None:
        time = datetime.fromtimestamp(1.001, UTC)
        self.client.produce("t", None, key="", headers={"h": "é"}, partition=0, timestamp=time)
        call = self.accept()
        request = call.receive()
        call.send(records=[{}])
        call.end()
        self.client.flush()
        request.ClearField("idempotency_key")
        record = {
            "key": b"",
            "headers": [{"name": "h", "value": b"\xc3\xa9"}],
            "timestamp_ms": 1001,
        }
        self.assertEqual(request, type(request)(topic="t", partition=0, records=[record]))

    def test_asks_for_its_compression(self) -> None:
        with naru.Client(self.address, compression="zstd") as client:
            client.produce("t", "a")
            call = self.accept()
            request = call.receive()
            call.send(records=[{}])
        self.assertEqual(request.compression, COMPRESSION_ZSTD)

    def test_retries_a_request_unchanged_before_it_sends_the_next(self) -> None:
        self.client.produce("t", "a")
        codes = (
            "UNAVAILABLE DEADLINE_EXCEEDED RESOURCE_EXHAUSTED ABORTED INTERNAL UNKNOWN CANCELLED OK"
        )
        requests = []
        for code in codes.split():
            call = self.accept()
            requests.append(call.receive())
            last = self.client.produce("t", code)
            call.end(StatusCode[code])
        self.assertEqual(requests, [requests[0]] * 8)
        call = self.accept()
        self.assertEqual(acknowledge(call), [b"a"])
        self.assertEqual(acknowledge(call), codes.encode().split())
        self.assertEqual(last.result(TIMEOUT), ("t", 0, 7))

    def test_limits_batches_and_sends_full_ones_without_waiting(self) -> None:
        self.queue("a", "b" * 600_000, *[""] * 10_001)
        sizes = [len(self.call.receive().records) for _ in range(3)]
        self.assertEqual(sizes, [1, 1, 7_943])
        for size in sizes:
            self.call.send(records=[{}] * size)
        self.assertEqual(len(acknowledge(self.call)), 2_058)
        self.client.flush()

    def test_keeps_a_request_below_the_limit_of_elements(self) -> None:
        self.queue()
        for _ in range(400):
            self.client.produce("t", "", headers=[("", "")] * 100)
        count = 0
        while count < 400:
            count += (size := len(acknowledge(self.call)))
            self.assertLess(size * 3 * (1 + 100), 100_000)

    def test_halves_the_records_that_are_too_large_together(self) -> None:
        futures = self.queue("a", "b", "c", "d")
        self.call.receive()
        self.call.send(
            records=[{"offset": -1}, {"partition": 1, "offset": 7}, {"offset": -1}, {"offset": -1}],
            errors=[{"reason": "MESSAGE_TOO_LARGE"}],
        )
        self.call.end(StatusCode.INVALID_ARGUMENT)
        call = self.accept()
        self.assertEqual([acknowledge(call) for _ in range(2)], [[b"a"], [b"c", b"d"]])
        self.assertEqual([future.result(TIMEOUT).offset for future in futures], [0, 7, 0, 1])

    def test_batches_alternating_partitions_but_never_past_a_hashed_record(self) -> None:
        self.client.produce("t", "first")
        call = self.accept()
        call.receive()
        for value, partition in zip("abcde", (0, 1, 0, None, 0), strict=True):
            self.client.produce("t", value, partition=partition)
        call.send(records=[{}])
        requests = [b"".join(acknowledge(call)) for _ in range(4)]
        self.assertEqual(requests, [b"ac", b"b", b"d", b"e"])

    def test_blocks_while_the_buffer_is_full(self) -> None:
        self.configure("_producer", MAX_BUFFERED_BYTES=1)
        producing = self.spawn(lambda: [self.client.produce("t", value) for value in "ab"])
        call = self.accept()
        self.assertEqual([acknowledge(call) for _ in "ab"], [[b"a"], [b"b"]])
        producing.result(TIMEOUT)
        self.client.flush()

    def test_half_closes_an_idle_stream(self) -> None:
        self.configure("_producer", IDLE_TIMEOUT=0.01)
        for value in (b"a", b"b"):
            future = self.client.produce("t", value)
            call = self.accept()
            self.assertEqual(acknowledge(call), [value])
            call.expect_half_close()
            future.result(TIMEOUT)

    def test_keeps_an_idle_stream_for_the_next_write_until_the_program_exits(self) -> None:
        self.configure("_producer", IDLE_ROUND_TRIPS=1e-9)
        self.client.produce("t", "a")
        call = self.accept()
        acknowledge(call)
        self.client.flush()
        self.configure("_producer", IDLE_ROUND_TRIPS=1e9)
        self.client.produce("t", "b")
        self.assertEqual(acknowledge(call), [b"b"])
        with patch("naru._producer._is_exiting", return_value=True):
            call.expect_half_close()

    def test_calls_callbacks_in_order_and_survives_their_failures(self) -> None:
        offsets = []
        futures = self.queue("a", "b")
        for future in futures:
            future.add_done_callback(lambda _: self.client.flush())
            future.add_done_callback(lambda done: offsets.append(done.result().offset))
        with self.assertLogs("naru") as logs:
            acknowledge(self.call)
            self.client.flush()
        futures[0].add_done_callback(lambda _: offsets.append(2))
        self.assertEqual(offsets, [0, 1, 2])
        self.assertIn("must not wait", logs.output[0])

    def test_a_signal_handler_can_flush_in_the_middle_of_a_produce(self) -> None:
        flushed, put = threading.Event(), _Sender.put

        def interrupted(*args: object) -> None:
            put(*args)  # type: ignore[arg-type]
            signal.raise_signal(signal.SIGINT)

        def handle(*_: object) -> None:
            self.client.flush()
            flushed.set()

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, handle))
        self.spawn(lambda: acknowledge(self.accept()))
        with patch.object(_Sender, "put", interrupted):
            self.assertTrue(self.client.produce("t", "a").done() and flushed.is_set())

    def test_a_rejected_record_does_not_fail_the_queued_ones(self) -> None:
        good, bad = self.queue("good", "bad")
        self.call.receive()
        queued = self.client.produce("t", "queued")
        records = [{"offset": 5}, {"partition": 1, "offset": -1}]
        self.call.send(records=records, errors=[{"partition": 1, "reason": "INVALID_RECORD"}])
        self.call.end(StatusCode.INVALID_ARGUMENT)
        self.assertEqual(good.result(TIMEOUT), ("t", 0, 5))
        self.assertRegex(str(self.failure(bad)), "INVALID_RECORD.*not written")
        self.assertEqual(acknowledge(self.accept()), [b"queued"])
        queued.result(TIMEOUT)

    def test_keeps_the_key_of_a_lost_attempt_until_a_part_is_written(self) -> None:
        bad, *_ = self.queue("bad", "a", "b")
        named = {"reason": "INVALID_RECORD", "record_errors": [{"index": 0}]}
        self.call.receive()
        self.call.end(StatusCode.UNAVAILABLE)
        requests = []
        call = self.accept()
        for errors in ([named], [{"reason": "MESSAGE_TOO_LARGE"}], [], []):
            requests.append(request := call.receive())
            call.send(records=[{}] * len(request.records), errors=errors)
            if errors:
                call.end(StatusCode.INVALID_ARGUMENT)
                call = self.accept()
        key = requests[0].idempotency_key
        self.assertEqual(
            [(len(r.records), r.idempotency_key == key, r.is_replacement) for r in requests],
            [(3, True, False), (2, True, True), (1, True, True), (1, False, False)],
        )
        self.assertFalse(self.failure(bad).outcome_unknown)

    def test_asks_once_for_a_missing_partition(self) -> None:
        first, _, last = (self.client.produce("t", "a", partition=p) for p in (9, None, 9))
        call = self.accept()
        call.receive()
        error = {"partition": 9, "reason": "UNKNOWN_TOPIC_OR_PARTITION"}
        call.send(records=[{"partition": 9, "offset": -1}], errors=[error])
        call.end(StatusCode.NOT_FOUND)
        acknowledge(self.accept())
        self.assertEqual(str(self.failure(last)), str(self.failure(first)))

    def test_remembers_the_outcomes_of_earlier_attempts(self) -> None:
        good, bad = self.queue("good", "bad")
        call = self.call
        call.receive()
        error = {"partition": 1, "is_retriable": True, "is_outcome_unknown": True}
        call.send(records=[{"offset": 5}, {"partition": 1, "offset": -1}], errors=[error])
        call.end(StatusCode.UNAVAILABLE)
        self.accept().end(StatusCode.PERMISSION_DENIED)
        self.assertEqual(good.result(TIMEOUT).offset, 5)
        self.assertTrue(self.failure(bad).outcome_unknown)
        self.assertIn("PERMISSION_DENIED", str(self.failure(bad)))

    def test_does_not_call_a_record_unwritten_that_a_revoked_permission_has_cut_off(self) -> None:
        [future] = self.queue("a")
        self.call.receive()
        self.call.end(StatusCode.PERMISSION_DENIED)
        self.accept().end(StatusCode.PERMISSION_DENIED)
        self.assertTrue(self.failure(future).outcome_unknown)

    def test_a_log_handler_can_wait_for_a_write_that_is_retried(self) -> None:
        handler = logging.Handler()
        logged = threading.Event()
        self.enter(patch.object(handler, "emit", lambda _: logged.set()))
        logging.getLogger("naru").addHandler(handler)
        self.addCleanup(logging.getLogger("naru").removeHandler, handler)
        assert handler.lock is not None
        with handler.lock:
            future = self.client.produce("t", "a")
            self.accept().end(StatusCode.UNAVAILABLE)
            acknowledge(self.accept())
            future.result(TIMEOUT)
        self.assertTrue(logged.wait(TIMEOUT))

    def test_gives_up_with_an_unknown_outcome_on_a_silent_broker(self) -> None:
        self.configure("_producer", ATTEMPT_TIMEOUT=0.01)
        self.configure("_outbox", DELIVERY_TIMEOUT=1)
        self.assertTrue(self.failure(self.client.produce("t", "a")).outcome_unknown)

    def test_close_raises_an_unseen_failure_once(self) -> None:
        self.client.produce("t", "a")
        self.accept().end(StatusCode.NOT_FOUND)
        self.assertRaisesRegex(naru.ProduceError, "scripted NOT_FOUND", self.client.close)
        self.client.close()
        self.assertRaisesRegex(RuntimeError, "closed", self.client.produce, "t", "b")

    def test_produce_raises_when_too_many_failures_are_unseen(self) -> None:
        self.configure("_producer", MAX_UNSEEN_FAILURES=1)
        future = self.client.produce("t", "a")
        self.accept().end(StatusCode.NOT_FOUND)
        done = threading.Event()
        future.add_done_callback(lambda _: done.set())
        done.wait(TIMEOUT)
        self.assertRaises(naru.ProduceError, self.client.produce, "t", "b")
