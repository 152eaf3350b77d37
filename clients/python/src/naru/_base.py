"""What the synchronous API and `naru.aio` have in common. The two differ only in how they wait."""

import atexit
import os
import re
import uuid
import weakref
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from datetime import timedelta
from typing import Any

from naru import _fork
from naru._cluster import Cluster
from naru._consumer import CREDIT_RECORDS, GroupReader
from naru._credentials import TLS, channel_credentials
from naru._notices import Gap, Notices, OpenTransaction, stop, warn
from naru._prefetch import MAX_CREDIT_RECORDS
from naru._producer import Producer, is_in_callback
from naru._records import (
    Compression,
    Record,
    Start,
    check_integer,
    codec,
    isolation_level,
    position,
)
from naru._tail import TailReader
from naru._wait import Operation, run
from naru._worker import Worker
from naru.v1.consumer_pb2 import ConsumeStart, TailRequest
from naru.v1.queue_pb2 import ReceiveStart
from naru.v1.record_pb2 import RECORD_FORMAT_PACKED

DEFAULT_ADDRESSES = "localhost:9192,localhost:9193,localhost:9194"


class Handle[ReaderT: GroupReader | TailReader]:
    """The application's reference to a reader, which ends when nothing refers to it any longer."""

    def __init__(self, reader: ReaderT) -> None:
        self._reader = reader
        self._is_exhausted = False
        weakref.finalize(self, reader.abandon).atexit = False

    @property
    def closed(self) -> bool:
        """Whether this reader or its client was closed."""
        return self._reader.is_stopping

    def _next(self) -> Operation[Record | None]:
        """A step of an iterator. As with a generator, its end or an error closes the reader."""
        try:
            record = None if self._is_exhausted else (yield from self._reader.next_record())
        except GeneratorExit:  # The wait was cancelled.
            raise
        except BaseException:
            # Another step could pass a gap, or commit a record that the application never got.
            self._is_exhausted = True
            self._reader.abandon()
            raise
        if record is None:
            self._is_exhausted = True
            yield from self._abandon()
        return record

    def _close(self) -> Operation[None]:
        self._reader.stop()
        return self._reader.join()

    def _abandon(self) -> Operation[None]:
        self._reader.abandon()
        return self._reader.join()


class BaseClient[ConsumerT: Handle[GroupReader], TailT: Handle[TailReader]]:
    _consumer_type: type[ConsumerT]
    _tail_type: type[TailT]

    def __init__(
        self,
        addresses: str | Iterable[str] | None = None,
        *,
        tls: TLS | None = None,
        username: str | None = None,
        password: str | None = None,
        token: str | Callable[[], str] | None = None,
        compression: Compression | None = None,
    ) -> None:
        """Create a client, which connects on first use and fails over between its addresses.

        Args:
            addresses: The `host:port` of brokers or proxies, as a list or separated by commas.
                If omitted, the environment provides defaults: NARU_GRPC, NARU_GRPC_CA,
                NARU_GRPC_USERNAME and NARU_GRPC_PASSWORD.
            tls: Enables TLS, which a login requires.
            username: A SCRAM or PLAIN user.
            password: The password of that user.
            token: An OAuth token, or a function that returns the current one for each call.
                The call waits for the function, and is retried if it raises.
            compression: The codec in which the broker stores and replicates this client's records:
                "gzip", "snappy", "lz4" or "zstd". They reach the broker uncompressed.
        """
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
        self._compression = codec(compression)
        self._credentials = channel_credentials(tls, username, password, token)
        self._by_process: dict[_fork.Process, tuple[Cluster, Producer]] = {}
        _clients.add(self)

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
        rack: str | None = None,
    ) -> ConsumerT:
        """Return a member of a consumer group, which joins when it is first used.

        It gets its share of the group's records at least once, and in partition order. Its methods
        raise Error if a retry cannot help, as with an unknown topic.

        Args:
            start: Where a new group starts. A partition that is added later is always read from
                its beginning.
            read_committed: Hides the records of open and aborted transactions.
            on_gap: A synchronous function that a poll calls if records were lost. Return to
                continue after the gap, or raise to stay before it. By default, the gap is logged.
            on_open_transaction: Called likewise if a transaction has held up a partition for five
                seconds. By default, the transaction is logged.
            processing_timeout: How long a record or a batch may take before the member loses its
                partitions. Default: 5 minutes.
            rack: Lets the broker read from a replica in this rack, if the cluster allows that.
        """
        request = ConsumeStart(
            group=group,
            topics=_listed(topics),
            member_id=str(uuid.uuid4()),
            auto_offset_reset=position(start),
            isolation_level=isolation_level(read_committed),
            credit_records=CREDIT_RECORDS,
            rack=rack,
            record_format=RECORD_FORMAT_PACKED,
        )
        if processing_timeout is not None:
            request.processing_timeout.FromTimedelta(_duration(processing_timeout))
        notices = Notices(on_gap or warn, on_open_transaction or warn)
        return self._consumer_type(GroupReader(self._open_cluster(), request, notices))

    def tail(
        self,
        topic: str,
        *,
        start: Start = "latest",
        until_end: bool = False,
        read_committed: bool = True,
        on_gap: Callable[[Gap], object] | None = None,
        on_open_transaction: Callable[[OpenTransaction], object] | None = None,
    ) -> TailT:
        """Return a reader without a group, which yields each record once, in partition order.

        A loop over it raises Gap if records were lost and there is no `on_gap`, and Error if a
        retry cannot help, as with an unknown topic.

        Args:
            start: The position in each partition, as of the start of the loop.
            until_end: Stops at the end of the topic instead of waiting for more records.
            read_committed: Hides the records of open and aborted transactions.
            on_gap: A synchronous function that the loop calls if records were lost. Return to
                continue after the gap, or raise to end the loop. By default, the gap is raised.
            on_open_transaction: Called likewise if a transaction has held up a partition for five
                seconds, or if `until_end` stops at one. By default, the transaction is logged.
        """
        if not isinstance(topic, str):
            raise TypeError(f"topic must be a string, got {topic!r}")
        request = TailRequest(
            topic=topic,
            position=position(start),
            until_end=until_end,
            continue_at_gaps=True,
            record_format=RECORD_FORMAT_PACKED,
            isolation_level=isolation_level(read_committed),
        )
        notices = Notices(on_gap or stop, on_open_transaction or warn)
        return self._tail_type(TailReader(self._open_cluster(), request, notices))

    def _start_worker(
        self,
        topics: str | Iterable[str],
        group: str,
        concurrency: int,
        attempts: int | None,
        processing_timeout: timedelta | None,
    ) -> Worker:
        check_integer("concurrency", concurrency, 1, MAX_CREDIT_RECORDS)
        request = ReceiveStart(
            group=group,
            topics=_listed(topics),
            member_id=str(uuid.uuid4()),
            credit_records=concurrency,
            attempts=attempts,
        )
        if processing_timeout is not None:
            request.processing_timeout.FromTimedelta(_duration(processing_timeout))
        worker = Worker(self._open_cluster(), request)
        worker.start()
        return worker

    def _close(self) -> Operation[None]:
        cluster, _ = self._local()
        cluster.stop()
        # The caller may be a signal handler that has interrupted the handling of a record. A
        # failure that the flush raises would abort that work, which would then be repeated.
        if not is_in_callback() and not any(reader.is_busy() for reader in cluster.readers.copy()):
            yield from self._close_and_flush()

    def _close_and_flush(self) -> Operation[None]:
        cluster, producer = self._local()
        cluster.stop()
        for reader in cluster.readers.copy():
            yield from reader.join()
        cluster.close_unused()
        yield from producer.flush()

    def _open_cluster(self) -> Cluster:
        cluster, _ = self._local()
        cluster.check_open()
        return cluster

    def _local(self) -> tuple[Cluster, Producer]:
        """Return the state of this process. A parent's is left alone: its locks may be held."""
        process = _fork.current()
        if process not in self._by_process:
            cluster = Cluster(self._targets, self._credentials)
            if any(other.is_closed for other, _ in self._by_process.copy().values()):
                cluster.stop()
            self._by_process.setdefault(process, (cluster, Producer(cluster, self._compression)))
        return self._by_process[process]


_clients: weakref.WeakSet[BaseClient[Any, Any]] = weakref.WeakSet()


@atexit.register
def _flush_at_exit() -> None:
    """Report the failures that the application has not seen."""
    with ExitStack() as flushes:
        for client in _clients:
            flushes.callback(run, client._local()[1].flush())


def _listed(names: str | Iterable[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _duration(timeout: timedelta) -> timedelta:
    if not isinstance(timeout, timedelta):
        raise TypeError(f"processing_timeout must be a timedelta, got {timeout!r}")
    if timeout <= timedelta():
        raise ValueError(f"processing_timeout must be positive, got {timeout!r}")
    return timeout
