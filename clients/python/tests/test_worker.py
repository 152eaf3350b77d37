import threading
import unittest
from collections.abc import Callable

from grpc import StatusCode
from scripted import TIMEOUT, Call, ScriptedTest

import naru
from naru._jobs import ACCEPT, Jobs
from naru.v1.queue_pb2 import AcknowledgeType, ReceiveRequest, ReceiveResponse, ReceiveStart


def deliver(call: Call, *ids: int) -> None:
    deliveries = [{"id": n, "record": {"offset": n}, "record_id": str(n)} for n in ids]
    call.send(batch={"deliveries": deliveries})


def expect(call: Call, *expected: tuple[object, ...]) -> None:
    """Expect outcomes as (type, id) or (type, id, error), in any order and any number of frames."""
    actual: list[tuple[object, ...]] = []
    while len(actual) < len(expected):
        frame = call.receive().acknowledge
        kind = AcknowledgeType.Name(frame.type).removeprefix("ACKNOWLEDGE_TYPE_")
        kind = "GIVE_BACK" if frame.HasField("retry_at_ms") else kind
        assert frame.delivery_ids, f"expected {expected}, got {actual} and another frame"
        actual += [(kind, n, frame.error) if frame.error else (kind, n) for n in frame.delivery_ids]
    assert set(actual) == set(expected), f"expected {expected}, got {actual}"


class WorkerTest(ScriptedTest):
    def work(self, handler: Callable[[naru.Delivery], object], concurrency: int = 1) -> Call:
        self.working = self.spawn(
            self.client.work, "t", handler, group="g", concurrency=concurrency
        )
        call = self.accept()
        start = call.receive().start
        self.assertEqual((start.group, start.topics), ("g", ["t"]))
        self.assertEqual(start.credit_records, concurrency)
        self.assertTrue(start.member_id)
        return call

    def test_accepts_rejects_and_releases(self) -> None:
        errors = [None, naru.Reject("poison"), OSError("no \udcff"), SystemExit(1)]

        def handler(delivery: naru.Delivery) -> None:
            if error := errors[delivery.offset]:
                raise error

        call = self.work(handler)
        deliver(call, 0, 1, 2, 3)
        released = [("RELEASE", 2, "OSError: no ?"), ("RELEASE", 3, "SystemExit: 1")]
        expect(call, ("ACCEPT", 0), ("REJECT", 1, "poison"), *released)

    def test_close_drains_and_finishes_the_running_handlers(self) -> None:
        barrier = threading.Barrier(3, timeout=TIMEOUT)
        call = self.work(lambda _: (barrier.wait(), barrier.wait()), concurrency=2)
        deliver(call, 1, 2)
        barrier.wait()
        self.client.close()
        call.expect(drain={})
        barrier.wait()
        expect(call, ("ACCEPT", 1), ("ACCEPT", 2))
        failure = {"delivery_id": 2, "message": "lost lock"}
        with self.assertLogs("naru") as logs:
            call.send(acknowledged={"confirmed_ids": [1], "failures": [failure]})
            call.expect_half_close()
            self.working.result(TIMEOUT)
        self.assertIn("lost lock", logs.output[0])

    def test_a_handler_can_close_the_client_and_still_produce(self) -> None:
        def handler(_: naru.Delivery) -> None:
            self.client.close()
            self.client.produce("out", "a").result()

        call = self.work(handler)
        deliver(call, 1)
        call.expect(drain={})
        write = self.accept()
        write.receive()
        write.send(records=[{}])
        write.expect_half_close()
        expect(call, ("ACCEPT", 1))
        call.send(acknowledged={"confirmed_ids": [1]})
        call.expect_half_close()

    def test_a_stopping_worker_resumes_its_running_job_on_another_broker(self) -> None:
        barrier = threading.Barrier(2, timeout=TIMEOUT)
        call = self.work(lambda _: (barrier.wait(), barrier.wait()))
        call.send(batch={"deliveries": [{"id": 1, "record_id": "a"}]})
        barrier.wait()
        self.client.close()
        call.expect(drain={})
        deliver(call, 2)
        expect(call, ("GIVE_BACK", 2))
        call.end(StatusCode.UNAVAILABLE)
        call = self.accept()
        self.assertEqual(call.receive().start.resumed_record_ids, ["a"])
        call.expect(drain={})
        call.send(started={"resumed_count": 1})
        barrier.wait()
        expect(call, ("ACCEPT", 1))
        call.send(acknowledged={"confirmed_ids": [1]})
        call.expect_half_close()
        self.working.result(TIMEOUT)

    def test_stops_instead_of_accepting_a_job_whose_handler_is_a_generator(self) -> None:
        call = self.work(lambda job: (value for value in [job.value]))
        deliver(call, 1)
        requests = list(iter(call.receive, None))
        call.end()
        self.assertNotIn(ACCEPT.type, [request.acknowledge.type for request in requests])
        self.assertRaisesRegex(TypeError, "generator", self.working.result, TIMEOUT)

    def test_gives_back_a_job_that_waits_behind_a_slow_one(self) -> None:
        self.configure("_prefetch", MIN_WAIT=0.01)
        proceed = threading.Event()
        self.addCleanup(proceed.set)
        call = self.work(lambda _: proceed.wait(TIMEOUT))
        deliver(call, 1, 2)
        expect(call, ("GIVE_BACK", 2))

    def test_a_new_stream_gets_no_old_acknowledgements(self) -> None:
        barrier = threading.Barrier(2, timeout=TIMEOUT)
        handled = []

        def handler(delivery: naru.Delivery) -> None:
            handled.append(delivery.offset)
            if delivery.offset == 1:
                barrier.wait()
                barrier.wait()

        call = self.work(handler)
        deliver(call, 1, 2)
        barrier.wait()
        call.end(StatusCode.UNAVAILABLE)
        call = self.accept()
        call.receive()
        deliver(call, 3)
        barrier.wait()
        expect(call, ("ACCEPT", 3))
        self.assertEqual(handled, [1, 3])


class PrefetchTest(unittest.TestCase):
    def credit_after(self, job_count: int, duration: float, round_trip: float) -> int:
        requests: list[ReceiveRequest] = []
        jobs, now = Jobs(2, 300), 0.0
        jobs.attach(requests.append, ReceiveStart(), now)
        for n in range(job_count):
            jobs.apply(ReceiveResponse(batch={"deliveries": [{"id": n}]}), now)
            job = jobs.begin(now)
            assert job is not None
            now += duration
            jobs.finish(job, ACCEPT, now)
            jobs.flush(now)
            now += round_trip
            jobs.apply(ReceiveResponse(acknowledged={"confirmed_ids": [n]}), now)
        return requests[-1].acknowledge.credit_records

    def test_fetches_ahead_what_two_round_trips_finish(self) -> None:
        self.assertEqual(self.credit_after(50, 0.05, 0.06), 2 + 4)

    def test_fetches_no_slow_jobs_ahead(self) -> None:
        self.assertEqual(self.credit_after(50, 1, 0.06), 2)

    def test_holds_no_more_jobs_than_it_has_measured_or_than_brokers_grant(self) -> None:
        self.assertEqual(self.credit_after(10, 0, 0.06), 2 + 10)
        self.assertEqual(self.credit_after(2_000, 0, 0.06), 1_000)


class ResumeTest(ScriptedTest):
    """Each test starts on a second stream, while the job "a" of the first is running."""

    def setUp(self) -> None:
        super().setUp()
        started, self.proceed = threading.Event(), threading.Event()
        self.addCleanup(self.proceed.set)

        def handler(_: naru.Delivery) -> None:
            if started.is_set():
                raise naru.Reject("second run")
            started.set()
            self.proceed.wait(TIMEOUT)

        self.spawn(self.client.work, "t", handler, group="g", concurrency=3)
        self.call = self.accept()
        self.call.send(batch={"deliveries": [{"id": 7, "record_id": "a"}]})
        started.wait(TIMEOUT)
        self.reopen("a")

    def reopen(self, *resumed: str) -> None:
        self.call.end(StatusCode.UNAVAILABLE)
        self.call = self.accept()
        self.assertEqual(self.call.receive().start.resumed_record_ids, list(resumed))

    def test_resumes_a_job_until_its_outcome_is_confirmed(self) -> None:
        self.proceed.set()
        for _ in range(2):
            self.reopen("a")
            self.call.send(started={"resumed_count": 1})
            expect(self.call, ("ACCEPT", 1))
        self.call.send(acknowledged={"confirmed_ids": [1]})
        self.reopen()

    def test_runs_a_delivery_at_the_same_offset_only_if_it_is_another_record(self) -> None:
        self.call.send(started={})
        deliveries = [{"id": 1, "record_id": "a"}, {"id": 2, "record_id": "b"}]
        self.call.send(batch={"deliveries": deliveries})
        expect(self.call, ("REJECT", 2, "second run"))
        self.proceed.set()
        expect(self.call, ("ACCEPT", 1))
