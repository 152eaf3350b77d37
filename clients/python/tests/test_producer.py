from concurrent.futures import Future, wait
from datetime import UTC, datetime

from grpc import StatusCode
from scripted import TIMEOUT, Call, ScriptedTest

import naru


def acknowledge(call: Call) -> list[bytes]:
    values = [record.value for record in call.receive().records]
    call.send(records=[{"offset": offset} for offset in range(len(values))])
    call.expect_half_close()
    return values


class ProducerTest(ScriptedTest):
    def queue(self, *values: str) -> list[Future[naru.RecordMetadata]]:
        """Produce records while another request is in flight."""
        self.client.produce("t", "first")
        call = self.accept()
        futures = [self.client.produce("t", value) for value in values]
        acknowledge(call)
        return futures

    def failure(self, future: Future[naru.RecordMetadata]) -> naru.ProduceError:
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

    def test_retries_a_request_unchanged_before_it_sends_the_next(self) -> None:
        self.client.produce("t", "a")
        codes = (
            "UNAVAILABLE DEADLINE_EXCEEDED RESOURCE_EXHAUSTED ABORTED INTERNAL UNKNOWN CANCELLED OK"
        )
        requests = []
        with self.assertLogs("naru"):
            for code in codes.split():
                call = self.accept()
                requests.append(call.receive())
                last = self.client.produce("t", code)
                call.end(StatusCode[code])
        self.assertEqual(requests, [requests[0]] * 8)
        self.assertEqual(acknowledge(self.accept()), [b"a"])
        call = self.accept()
        self.assertNotEqual(call.receive().idempotency_key, requests[0].idempotency_key)
        call.end(StatusCode.UNAVAILABLE)
        self.assertEqual(acknowledge(self.accept()), codes.encode().split())
        self.assertEqual(last.result(TIMEOUT), ("t", 0, 7))

    def test_limits_batches_and_sends_a_large_record_alone(self) -> None:
        self.queue("a", "b" * 600_000, *[""] * 10_001)
        sizes = [len(acknowledge(self.accept())) for _ in range(4)]
        self.assertEqual(sizes[:2], [1, 1])
        self.assertEqual(sum(sizes), 10_003)
        self.client.flush()

    def test_halves_the_records_that_are_too_large_together(self) -> None:
        futures = self.queue("a", "b", "c", "d")
        call = self.accept()
        call.receive()
        call.send(
            records=[{"offset": -1}, {"partition": 1, "offset": 7}, {"offset": -1}, {"offset": -1}],
            errors=[{"reason": "MESSAGE_TOO_LARGE"}],
        )
        call.end(StatusCode.INVALID_ARGUMENT)
        self.assertEqual([acknowledge(self.accept()) for _ in range(2)], [[b"a"], [b"c", b"d"]])
        self.assertEqual([future.result(TIMEOUT).offset for future in futures], [0, 7, 0, 1])

    def test_batches_alternating_partitions_but_never_past_a_hashed_record(self) -> None:
        self.client.produce("t", "first")
        call = self.accept()
        for value, partition in zip("abcde", (0, 1, 0, None, 0), strict=True):
            self.client.produce("t", value, partition=partition)
        acknowledge(call)
        requests = [b"".join(acknowledge(self.accept())) for _ in range(4)]
        self.assertEqual(requests, [b"ac", b"b", b"d", b"e"])

    def test_blocks_while_the_buffer_is_full(self) -> None:
        self.configure("_producer", MAX_BUFFERED_BYTES=1)
        producing = self.spawn(lambda: [self.client.produce("t", value) for value in "abc"])
        self.assertEqual([acknowledge(self.accept()) for _ in "abc"], [[b"a"], [b"b"], [b"c"]])
        producing.result(TIMEOUT)
        self.client.flush()

    def test_a_rejected_record_does_not_fail_the_queued_ones(self) -> None:
        good, bad = self.queue("good", "bad")
        call = self.accept()
        queued = self.client.produce("t", "queued")
        records = [{"offset": 5}, {"partition": 1, "offset": -1}]
        call.send(records=records, errors=[{"partition": 1, "reason": "INVALID_RECORD"}])
        call.end(StatusCode.INVALID_ARGUMENT)
        self.assertEqual(good.result(TIMEOUT), ("t", 0, 5))
        self.assertRegex(str(self.failure(bad)), "INVALID_RECORD.*not written")
        self.assertEqual(acknowledge(self.accept()), [b"queued"])
        queued.result(TIMEOUT)

    def test_keeps_the_key_of_a_lost_attempt_until_a_part_is_written(self) -> None:
        bad, *_ = self.queue("bad", "a", "b")
        named = {"reason": "INVALID_RECORD", "record_errors": [{"index": 0}]}
        self.accept().end(StatusCode.UNAVAILABLE)
        requests = []
        for errors in ([named], [{"reason": "MESSAGE_TOO_LARGE"}], [], []):
            call = self.accept()
            requests.append(request := call.receive())
            call.send(records=[{}] * len(request.records), errors=errors)
            call.end()
        key = requests[0].idempotency_key
        self.assertEqual(
            [(len(r.records), r.idempotency_key == key, r.is_replacement) for r in requests],
            [(3, True, False), (2, True, True), (1, True, True), (1, False, False)],
        )
        self.assertFalse(self.failure(bad).outcome_unknown)

    def test_asks_once_for_a_missing_partition(self) -> None:
        first, _, last = (self.client.produce("t", "a", partition=p) for p in (9, None, 9))
        call = self.accept()
        error = {"partition": 9, "reason": "UNKNOWN_TOPIC_OR_PARTITION"}
        call.send(records=[{"partition": 9, "offset": -1}], errors=[error])
        call.end(StatusCode.NOT_FOUND)
        acknowledge(self.accept())
        self.assertEqual(str(self.failure(last)), str(self.failure(first)))

    def test_remembers_the_outcomes_of_earlier_attempts(self) -> None:
        good, bad = self.queue("good", "bad")
        call = self.accept()
        error = {"partition": 1, "is_retriable": True, "is_outcome_unknown": True}
        call.send(records=[{"offset": 5}, {"partition": 1, "offset": -1}], errors=[error])
        call.end(StatusCode.UNAVAILABLE)
        self.accept().end(StatusCode.PERMISSION_DENIED)
        self.assertEqual(good.result(TIMEOUT).offset, 5)
        self.assertTrue(self.failure(bad).outcome_unknown)
        self.assertIn("PERMISSION_DENIED", str(self.failure(bad)))

    def test_gives_up_with_an_unknown_outcome_on_a_silent_broker(self) -> None:
        self.configure("_write", ATTEMPT_TIMEOUT=0.01, DELIVERY_TIMEOUT=0)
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
        wait([future], TIMEOUT)
        self.assertRaises(naru.ProduceError, self.client.produce, "t", "b")
