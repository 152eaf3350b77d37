"""A gRPC server whose side of each call is played by the test."""

import logging
import threading
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from queue import SimpleQueue
from typing import Any
from unittest.mock import patch

import grpc

import naru
from naru._reader import Reader
from naru.admin.v1 import topic_pb2
from naru.v1 import consumer_pb2, group_pb2, metadata_pb2, producer_pb2, queue_pb2

# Only a failing test waits this long.
TIMEOUT = 60
LOG_END = 10

_METHODS: dict[str, tuple[Any, Any]] = {
    "ProduceStream": (producer_pb2.ProduceRequest, producer_pb2.ProduceResponse),
    "Consume": (consumer_pb2.ConsumeRequest, consumer_pb2.ConsumeResponse),
    "Tail": (consumer_pb2.TailRequest, consumer_pb2.TailResponse),
    "Receive": (queue_pb2.ReceiveRequest, queue_pb2.ReceiveResponse),
    "CreateTopic": (topic_pb2.CreateTopicRequest, topic_pb2.CreateTopicResponse),
    "GetGroupOffsets": (group_pb2.GetGroupOffsetsRequest, group_pb2.GetGroupOffsetsResponse),
}

logging.getLogger("naru").addHandler(logging.NullHandler())


class Call:
    def __init__(self, method: str, context: grpc.ServicerContext) -> None:
        self.peer = context.peer()
        self._context = context
        self._request_type, self._response_type = _METHODS[method]
        self._requests: SimpleQueue[Any] = SimpleQueue()
        self._responses: SimpleQueue[bytes | grpc.StatusCode] = SimpleQueue()

    def receive(self) -> Any:
        """Return the next request, or None at the end of the requests."""
        return self._requests.get(timeout=TIMEOUT)

    def expect(self, **fields: object) -> None:
        actual, expected = self.receive(), self._request_type(**fields)
        assert actual == expected, f"expected {expected}, got {actual}"

    def expect_half_close(self) -> None:
        assert (request := self.receive()) is None, f"expected a half-close, got {request}"
        assert self._context.is_active(), "expected a half-close, got a cancellation"
        self.end()

    def send(self, **fields: object) -> None:
        self._responses.put(self._response_type(**fields).SerializeToString())

    def end(self, code: grpc.StatusCode = grpc.StatusCode.OK) -> None:
        self._responses.put(code)

    def serve(self, requests: Iterator[bytes]) -> Iterator[bytes]:
        if not self._context.add_callback(self.end):
            return
        threading.Thread(target=self._read, args=(requests,), daemon=True).start()
        while isinstance(response := self._responses.get(), bytes):
            yield response
        self._context.set_code(response)
        self._context.set_details(f"scripted {response.name}")

    def _read(self, requests: Iterator[bytes]) -> None:
        try:
            for request in requests:
                self._requests.put(self._request_type.FromString(request))
            self._requests.put(None)
        except grpc.RpcError as error:
            self._requests.put(error)


class _Handler(grpc.GenericRpcHandler):
    def __init__(self) -> None:
        self.calls: SimpleQueue[Call] = SimpleQueue()
        # The header naru-status of a health check. If it is None, the check fails.
        self.status: str | None = None

    def service(self, details: grpc.HandlerCallDetails) -> Any:
        def serve(requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
            call = Call(details.method.rpartition("/")[2], context)
            self.calls.put(call)
            return call.serve(requests)

        def check(request: bytes, context: grpc.ServicerContext) -> bytes:
            if self.status is None:
                context.abort(grpc.StatusCode.UNAVAILABLE, "no broker")
            context.send_initial_metadata((("naru-status", self.status),))
            return b""

        if details.method.endswith("/ListOffsets"):
            end = metadata_pb2.ListOffsetsResponse(offsets=[{"offset": LOG_END}])
            return grpc.unary_unary_rpc_method_handler(lambda *_: end.SerializeToString())
        if details.method.endswith("Health/Check"):
            return grpc.unary_unary_rpc_method_handler(check)
        return grpc.stream_stream_rpc_method_handler(serve)


class ScriptedTest(unittest.TestCase):
    """No timer of `client` fires unless a test shortens it. `spawn` runs a blocking call."""

    def setUp(self) -> None:
        self.configure("_stream", FIRST_FRAME_TIMEOUT=600, SILENCE_TIMEOUT=600, FINISH_TIMEOUT=600)
        self.configure("_stream", IDLE_INTERVAL=600)
        self.configure("_cluster", FIRST_CONTACT_TIMEOUT=600, MIN_BACKOFF=0.001)
        self.configure("_producer", ATTEMPT_TIMEOUT=600, IDLE_TIMEOUT=600, IDLE_ROUND_TRIPS=1e9)
        self.configure("_outbox", LINGER=600)
        self.configure("_member", TURN_DURATION=600, ASSIGNMENT_TIMEOUT=600)
        self.configure("_prefetch", MIN_WAIT=600)
        self.configure("_reader", CLOSE_TIMEOUT=600, JOIN_TIMEOUT=600)
        self.configure("_admin", ATTEMPT_TIMEOUT=600)
        threads = self.enter(ThreadPoolExecutor(16))
        self.spawn = threads.submit
        self.server = _Handler()
        server = grpc.server(threads, [self.server])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.client = self.enter(naru.Client(self.address))
        self.addCleanup(server.stop, None)
        self.addCleanup(self._give_up)

    def _give_up(self) -> None:
        """Keep the client from retrying when the server has stopped."""
        self.client.flush()
        for reader in self.client._local()[0].readers.copy():
            assert isinstance(reader, Reader)
            reader._close_deadline = 0
            reader.abandon()

    def enter[T](self, context: AbstractContextManager[T]) -> T:
        result = context.__enter__()
        self.addCleanup(context.__exit__, None, None, None)
        return result

    def configure(self, module: str, **constants: float) -> None:
        for name, value in constants.items():
            self.enter(patch(f"naru.{module}.{name}", value))

    def accept(self) -> Call:
        return self.server.calls.get(timeout=TIMEOUT)
