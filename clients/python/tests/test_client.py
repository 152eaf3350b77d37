import asyncio
import os
import weakref
from typing import Any
from unittest.mock import patch

from grpc import StatusCode
from scripted import TIMEOUT, ScriptedTest

import naru


class ClientTest(ScriptedTest):
    def test_fails_if_no_broker_has_ever_responded(self) -> None:
        self.configure("_cluster", FIRST_CONTACT_TIMEOUT=0)
        self.configure("_stream", FIRST_FRAME_TIMEOUT=0.01)
        with self.assertRaisesRegex(naru.Error, f"no response from {self.address}.*silent"):
            list(self.client.tail("t"))

    def test_counts_a_health_response_as_contact_and_reports_its_status(self) -> None:
        self.configure("_cluster", FIRST_CONTACT_TIMEOUT=0)
        self.configure("_admin", CALL_TIMEOUT=0.5, ATTEMPT_TIMEOUT=0.01)
        self.server.status = "no quorum"
        with self.assertRaisesRegex(naru.Error, f"gave up.*{self.address} reports: no quorum"):
            self.client.lag("g")

    def test_accepts_a_topic_that_its_own_lost_attempt_may_have_created(self) -> None:
        creating = self.spawn(self.client.create_topic, "t", partitions=3)
        call = self.accept()
        call.expect(name="t", partitions=3, validate_only=True)
        call.send()
        call.end()
        for code in (StatusCode.UNAVAILABLE, StatusCode.ALREADY_EXISTS):
            call = self.accept()
            call.expect(name="t", partitions=3)
            call.end(code)
        creating.result(TIMEOUT)

    def test_reports_a_topic_that_existed_before_even_after_a_retry(self) -> None:
        creating = self.spawn(self.client.create_topic, "t")
        self.accept().end(StatusCode.UNAVAILABLE)
        self.accept().end(StatusCode.ALREADY_EXISTS)
        self.assertRaisesRegex(naru.Error, "ALREADY_EXISTS", creating.result, TIMEOUT)
        creating = self.spawn(self.client.create_topic, "t", exist_ok=True)
        self.accept().end(StatusCode.ALREADY_EXISTS)
        creating.result(TIMEOUT)

    def test_retries_until_every_partition_has_a_lag(self) -> None:
        lag = self.spawn(self.client.lag, "g")
        for known in ({}, {"end_offset": 5, "lag": 5}):
            call = self.accept()
            call.send(offsets=[{"topic": "t", **known}])
            call.end()
        self.assertEqual(lag.result(TIMEOUT), [naru.PartitionLag("t", 0, None, 5, 5)])

    def test_tries_every_address_and_outlives_outages_after_first_contact(self) -> None:
        self.configure("_cluster", FIRST_CONTACT_TIMEOUT=0)
        self.enter(
            patch.dict(os.environ, {"NARU_GRPC": f"127.0.0.1:1, {self.address}"}, clear=True)
        )
        client = self.enter(naru.Client())
        records = self.spawn(lambda: list(client.tail("t", until_end=True)))
        call = self.accept()
        call.send(cursor="start")
        for _ in range(3):
            call.end(StatusCode.UNAVAILABLE)
            call = self.accept()
        call.end()
        self.assertEqual(records.result(TIMEOUT), [])

    def test_is_freed_if_it_is_dropped_without_close(self) -> None:
        self.assertIsNone(weakref.ref(naru.Client(self.address))())

    def test_rejects_invalid_options(self) -> None:
        cases: dict[str, dict[str, Any]] = {
            "host:port": {"addresses": "http://a:1"},
            "requires TLS": {"token": "t"},
            "compression must be one of": {"compression": "brotli"},
            "together": {"username": "u"},
            "got both": {"username": "u", "password": "p", "token": "t"},
        }
        for message, options in cases.items():
            with self.subTest(message), self.assertRaisesRegex(ValueError, message):
                naru.Client(**{"addresses": "a:1", **options})

    def test_rejects_invalid_arguments_at_once(self) -> None:
        self.assertRaises(TypeError, self.client.produce, "t", 1)
        self.assertRaises(ValueError, self.client.produce, "t", bytes(16 << 20))
        self.assertRaises(ValueError, self.client.produce, "t", "a", partition=-1)
        self.assertRaises(ValueError, self.client.create_topic, "t", partitions=0)
        self.assertRaises(ValueError, self.client.consume("t", group="g").poll, 0)
        self.assertRaises(ValueError, self.client.consume("t", group="g").seek, "u", 0, 0)
        self.assertRaises(TypeError, self.client.tail, "t", on_gap=asyncio.sleep)
        self.assertRaises(ValueError, self.client.tail, "t", start="first")
        self.assertRaises(ValueError, self.client.work, "t", print, group="g", concurrency=0)
        self.assertRaises(TypeError, self.client.work, "t", asyncio.sleep, group="g")
