import atexit
import inspect
import os
import re
import uuid
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import Future
from datetime import datetime, timedelta
from typing import Self

import grpc

from naru import _consumer, _fork, _worker
from naru._cluster import Cluster, Retry
from naru._credentials import TLS, channel_credentials
from naru._errors import classify
from naru._notices import Gap, Notices, OpenTransaction, stop, warn
from naru._producer import Producer
from naru._records import (
    Data,
    Headers,
    Record,
    RecordMetadata,
    Start,
    encode,
    isolation_level,
    position,
)
from naru._stream import FIRST_FRAME_TIMEOUT
from naru.v1.consumer_pb2 import ConsumeStart, TailRequest
from naru.v1.queue_pb2 import ReceiveStart

DEFAULT_ADDRESSES = "localhost:9192,localhost:9193,localhost:9194"


class Client:
    """A thread-safe client, which connects on first use and fails over between its addresses.

    In the child of a fork, the client starts with a new connection and an empty buffer. Its methods
    raise RuntimeError there if the parent was in `consume`, `tail` or `work` during the fork.

    Args:
        addresses: The `host:port` of brokers or proxies, as a list or separated by commas. If
            omitted, the environment provides defaults: NARU_GRPC, NARU_GRPC_CA,
            NARU_GRPC_USERNAME and NARU_GRPC_PASSWORD.
        tls: Enables TLS, which a login requires.
        username: A SCRAM or PLAIN user.
        password: The password of that user.
        token: An OAuth token, or a function that returns the current one for each call. The
            call waits for the function, and is retried if it raises.
    """

    def __init__(
        self,
        addresses: str | Iterable[str] | None = None,
        *,
        tls: TLS | None = None,
        username: str | None = None,
        password: str | None = None,
        token: str | Callable[[], str] | None = None,
    ) -> None:
        if addresses is None:
            addresses = os.getenv("NARU_GRPC") or DEFAULT_ADDRESSES
            if tls is None and (ca := os.getenv("NARU_GRPC_CA")):
                tls = TLS(ca=ca)
            if token is None:
                username = username or os.getenv("NARU_GRPC_USERNAME") or None
                password = password or os.getenv("NARU_GRPC_PASSWORD") or None
        targets = [address.strip() for address in ",".join(_listed(addresses)).split(",")]
        if not all(re.fullmatch(r"[^\s/]+:\d+", target) for target in targets):
            raise ValueError(f"addresses must have the form host:port, got {addresses!r}")
        self._targets = targets
        self._credentials = channel_credentials(tls, username, password, token)
        self._by_process: dict[_fork.Process, tuple[Cluster, Producer]] = {}
        atexit.register(self.close)

    def _local(self) -> tuple[Cluster, Producer]:
        """Return the state of this process. A parent's is left alone: its locks may be held."""
        process = _fork.current()
        if process not in self._by_process:
            cluster = Cluster(self._targets, self._credentials)
            if any(other.closed.is_set() for other, _ in self._by_process.copy().values()):
                cluster.close()
            self._by_process.setdefault(process, (cluster, Producer(cluster)))
        return self._by_process[process]

    @property
    def _cluster(self) -> Cluster:
        return self._local()[0]

    @property
    def _producer(self) -> Producer:
        return self._local()[1]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.close()

    def produce(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: datetime | None = None,
    ) -> Future[RecordMetadata]:
        """Queue a record, and return a future of its location. Blocks while the buffer is full.

        Strings are encoded as UTF-8. By default, the key selects the partition.

        Retries neither duplicate nor reorder records. If the broker rejects a record, its future
        fails with ProduceError, and the other records are written. If 100 seconds of retries do not
        succeed, all of the topic's queued records fail. The future cannot be cancelled, and its
        callbacks run in the sending thread, so they must not call the client.

        Raises:
            ProduceError: 100,000 failures are waiting for `flush` to report them.
        """
        return self._producer.produce(topic, partition, encode(key, value, headers, timestamp))

    def flush(self) -> None:
        """Wait for the records that were produced so far.

        Raises:
            ProduceError: A record has failed, and the application has called neither `result` nor
                `exception` on its future.
        """
        self._producer.flush()

    def consume(
        self,
        topics: str | Iterable[str],
        *,
        group: str,
        start: Start = "earliest",
        read_committed: bool = True,
        on_gap: Callable[[Gap], object] | None = None,
        on_open_transaction: Callable[[OpenTransaction], object] | None = None,
        processing_timeout: timedelta | None = None,
    ) -> Generator[Record, None, None]:
        """Yield this member's share of a group's records, at least once and in partition order.

        A record counts as processed when the next one is requested. Closing or discarding the
        generator commits the processed records and leaves the group.

        Args:
            start: Where a new group starts. A partition that is added later is always read from
                its beginning.
            read_committed: Hides the records of open and aborted transactions.
            on_gap: Called in the loop's thread if records were lost. Return to continue after the
                gap, or raise to end the loop before it. By default, the gap is logged.
            on_open_transaction: Called if a transaction has held up a partition for five seconds.
                Raise to end the loop. By default, the transaction is logged.
            processing_timeout: How long one record may take before the member loses its
                partitions. Default: 5 minutes.

        Raises:
            Error: A retry cannot help, as with an unknown topic.
        """
        self._cluster.check_open()
        request = ConsumeStart(
            group=group,
            topics=_listed(topics),
            member_id=str(uuid.uuid4()),
            auto_offset_reset=position(start),
            isolation_level=isolation_level(read_committed),
            processing_timeout=processing_timeout,
        )
        notices = Notices(on_gap or warn, on_open_transaction or warn)
        return _fork.current().confine(_consumer.consume(self._cluster, request, notices))

    def tail(
        self,
        topic: str,
        *,
        start: Start = "latest",
        until_end: bool = False,
        read_committed: bool = True,
        on_gap: Callable[[Gap], object] | None = None,
        on_open_transaction: Callable[[OpenTransaction], object] | None = None,
    ) -> Generator[Record, None, None]:
        """Yield each record of a topic once, in partition order, without a group.

        Args:
            start: The position in each partition, as of the start of the iteration.
            until_end: Stops at the end of the topic instead of waiting for more records.
            read_committed: Hides the records of open and aborted transactions.
            on_gap: Called in the loop's thread if records were lost. Return to continue after the
                gap, or raise to end the loop. By default, the gap is raised.
            on_open_transaction: Called if a transaction has held up a partition for five seconds,
                or if `until_end` stops at one. Raise to end the loop. By default, it is logged.

        Raises:
            Gap: Records were lost, and there is no `on_gap`.
            Error: A retry cannot help, as with an unknown topic.
        """
        self._cluster.check_open()
        request = TailRequest(
            topic=topic,
            position=position(start),
            until_end=until_end,
            continue_at_gaps=True,
            isolation_level=isolation_level(read_committed),
        )
        notices = Notices(on_gap or stop, on_open_transaction or warn)
        return _fork.current().confine(_consumer.tail(self._cluster, request, notices))

    def work(
        self,
        topics: str | Iterable[str],
        handler: _worker.Handler,
        *,
        group: str,
        concurrency: int = 1,
        attempts: int | None = None,
        processing_timeout: timedelta | None = None,
    ) -> None:
        """Process topics as a queue. After `close` or Ctrl-C, finish the running handlers and end.

        Args:
            handler: Called at least once for each record. Returning accepts the record, raising
                Reject makes it a dead letter, and any other exception releases it for a retry.
            concurrency: The number of threads that run `handler`.
            attempts: The attempts after which a record has failed for good, from 1 to 100. The
                value becomes a config of the group, for all its workers. A new queue has 10.
            processing_timeout: How long a handler may take before its record is released.
                Default: 5 minutes.

        Raises:
            Error: A retry cannot help, as with an unknown topic.
        """
        self._cluster.check_open()
        if concurrency < 1:
            raise ValueError(f"concurrency must be >= 1, got {concurrency}")
        if not callable(handler) or inspect.iscoroutinefunction(handler):
            raise TypeError(f"handler must be a synchronous function, got {handler!r}")
        request = ReceiveStart(
            group=group,
            topics=_listed(topics),
            member_id=str(uuid.uuid4()),
            credit_records=concurrency,
            attempts=attempts,
            processing_timeout=processing_timeout,
        )
        _worker.work(self._cluster, request, handler)

    def channel(self) -> grpc.Channel:
        """Wait for a broker that responds, and open an authenticated channel to it.

        The channel is for the stubs in `naru.v1` and `naru.admin.v1`. The caller closes it, and
        opens another one to fail over.
        """
        retry = Retry(self._cluster, "connect")
        while True:
            self._cluster.check_open()
            with retry.attempt() as channel:
                check: grpc.UnaryUnaryMultiCallable[bytes, bytes]
                check = channel.unary_unary("/grpc.health.v1.Health/Check")
                try:
                    check(b"", timeout=retry.timeout(FIRST_FRAME_TIMEOUT))
                except grpc.RpcError as status:
                    raise classify(status) from None
                retry.responded()
                return self._cluster.connect()

    def close(self) -> None:
        """End the client's loops in all threads, then `flush`.

        Consumers leave their groups at once. A loop or handler may still produce until it has
        finished its current record, but `close` does not wait for that.
        """
        atexit.unregister(self.close)
        self._cluster.close()
        self.flush()


def _listed(names: str | Iterable[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)
