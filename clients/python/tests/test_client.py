import asyncio
import os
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
            next(self.client.tail("t"))

    def test_tries_every_address_and_outlives_outages_after_first_contact(self) -> None:
        self.configure("_cluster", FIRST_CONTACT_TIMEOUT=0)
        self.enterContext(
            patch.dict(os.environ, {"NARU_GRPC": f"127.0.0.1:1, {self.address}"}, clear=True)
        )
        client = self.enterContext(naru.Client())
        records = self.spawn(lambda: list(client.tail("t", until_end=True)))
        call = self.accept()
        call.send(cursor="start")
        for _ in range(3):
            call.end(StatusCode.UNAVAILABLE)
            call = self.accept()
        call.end()
        self.assertEqual(records.result(TIMEOUT), [])

    def test_rejects_invalid_options(self) -> None:
        cases: dict[str, dict[str, Any]] = {
            "host:port": {"addresses": "http://a:1"},
            "requires TLS": {"token": "t"},
            "together": {"username": "u"},
            "got both": {"username": "u", "password": "p", "token": "t"},
        }
        for message, options in cases.items():
            with self.subTest(message), self.assertRaisesRegex(ValueError, message):
                naru.Client(**{"addresses": "a:1", **options})

    def test_rejects_invalid_arguments_at_once(self) -> None:
        self.assertRaises(TypeError, self.client.produce, "t", 1)
        self.assertRaises(ValueError, self.client.produce, "t", bytes(16 << 20))
        self.assertRaises(ValueError, self.client.tail, "t", start="first")
        self.assertRaises(ValueError, self.client.work, "t", print, group="g", concurrency=0)
        self.assertRaises(TypeError, self.client.work, "t", asyncio.sleep, group="g")
