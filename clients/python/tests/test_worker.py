import threading
from collections.abc import Callable

from grpc import StatusCode
from scripted import TIMEOUT, Call, ScriptedTest

import naru


def deliver(call: Call, *ids: int) -> None:
    call.send(batch={"deliveries": [{"id": n, "record": {"offset": n}} for n in ids]})


def outcome(kind: str, delivery_id: int, error: str = "") -> object:
    return {"type": f"ACKNOWLEDGE_TYPE_{kind}", "delivery_ids": [delivery_id], "error": error}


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
        call.expect(acknowledge=outcome("ACCEPT", 0))
        call.expect(acknowledge=outcome("REJECT", 1, "poison"))
        call.expect(acknowledge=outcome("RELEASE", 2, "OSError: no ?"))
        call.expect(acknowledge=outcome("RELEASE", 3, "SystemExit: 1"))

    def test_close_drains_and_finishes_the_running_handlers(self) -> None:
        barrier = threading.Barrier(3, timeout=TIMEOUT)
        call = self.work(lambda _: (barrier.wait(), barrier.wait()), concurrency=2)
        deliver(call, 1, 2)
        barrier.wait()
        self.client.close()
        call.expect(drain={})
        barrier.wait()
        self.assertEqual({call.receive().acknowledge.delivery_ids[0] for _ in range(2)}, {1, 2})
        with self.assertLogs("naru") as logs:
            call.send(acknowledged={"failures": [{"message": "lost lock"}]})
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
        write.send(records=[{}])
        write.end()
        call.expect(acknowledge=outcome("ACCEPT", 1))
        call.expect_half_close()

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
        call.expect(acknowledge=outcome("ACCEPT", 3))
        self.assertEqual(handled, [1, 3])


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
            self.call.expect(acknowledge=outcome("ACCEPT", 1))
        self.call.send(acknowledged={"confirmed_ids": [1]})
        self.reopen()

    def test_runs_a_delivery_at_the_same_offset_only_if_it_is_another_record(self) -> None:
        self.call.send(started={})
        deliveries = [{"id": 1, "record_id": "a"}, {"id": 2, "record_id": "b"}]
        self.call.send(batch={"deliveries": deliveries})
        self.call.expect(acknowledge=outcome("REJECT", 2, "second run"))
        self.proceed.set()
        self.call.expect(acknowledge=outcome("ACCEPT", 1))
