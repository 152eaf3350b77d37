"""The synchronous API."""

import inspect
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from typing import Self

import grpc

from naru import _admin
from naru._admin import PartitionLag
from naru._base import BaseClient, Handle
from naru._cluster import HEALTH_CHECK
from naru._consumer import GroupReader
from naru._decoding import decode_delivery
from naru._encoding import entry_of
from naru._future import ProduceFuture
from naru._records import Data, Delivery, Headers, Record, Start
from naru._tail import TailReader
from naru._wait import run
from naru._worker import Worker


class _Iterator[ReaderT: GroupReader | TailReader](Handle[ReaderT]):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exc_info: object) -> None:
        run(self._abandon())

    def __iter__(self) -> Iterator[Record]:
        """Yield records until the reader is closed. Leaving the loop closes it."""
        reader = self._reader
        with self:
            while record := run(reader.next_record()):
                yield record
                yield from reader.ready
            self._is_exhausted = True

    def __next__(self) -> Record:
        """Wait for a record, and leave the reader open. A consumer commits the previous record."""
        if record := next(self._reader.ready, None) or run(self._next()):
            return record
        raise StopIteration


class Consumer(_Iterator[GroupReader]):
    """A member of a consumer group, from `Client.consume`.

    `poll` returns records, and `commit` declares them finished. A loop over the consumer or over
    `batches` does both, as does `next`: asking for more commits the previous records. Nothing else
    moves the group past a record, so one that the application has not finished is delivered again.
    One thread at a time may use a consumer; any may close it.

    Leaving a loop or a `with` block closes the consumer, and gives up its unfinished records.
    """

    def batches(self, max_records: int = 500, timeout: float = 0.1) -> Iterator[list[Record]]:
        """Yield lists of records until the consumer is closed. Asking for the next commits a list.

        A list is never empty. After its first record, it waits up to `timeout` seconds for more.
        """
        with self:
            while records := run(self._reader.next_batch(max_records, timeout)):
                yield records
                self._reader.finish()

    def poll(self, max_records: int = 500, timeout: float = 1.0) -> list[Record]:
        """Wait up to `timeout` seconds for `max_records` records, and return those that are there.

        It returns earlier if the consumer is closed, or holds as many bytes as the broker allows.

        Raises:
            RuntimeError: The records of the previous poll are not committed, or an earlier poll
                has already returned because the consumer is closed.
            Error: A retry cannot help, as with an unknown topic.
        """
        return run(self._reader.poll(max_records, timeout))

    def commit(self, *, wait: bool = True) -> None:
        """Declare the records of the last poll finished, and wait until the cluster has saved that.

        With `wait=False`, the cluster saves it within about a second, or when the consumer closes.

        Raises:
            Error: The consumer has lost a partition, or the cluster has not confirmed the commit
                within 30 seconds. The records may be delivered again. The consumer stays usable.
        """
        run(self._reader.commit(wait))

    def seek(self, topic: str, partition: int, to: int | Start) -> None:
        """Move the group to an offset, "earliest", "latest" or a datetime, and commit that.

        The partition's records from the last poll are dropped, and need no commit.

        Raises:
            Error: The partition does not exist, or ends before the offset (`code` is OUT_OF_RANGE).
                Or within 30 seconds, it was not assigned to this consumer, or the cluster has not
                confirmed the position.
        """
        run(self._reader.seek(topic, partition, to))

    def close(self) -> None:
        """End the current poll or loop, and leave the group. Safe in any thread or signal handler.

        If the application is still handling records, `close` returns at once, and the consumer
        leaves after their commit. No record is then handled twice.
        """
        run(self._close())


class Tail(_Iterator[TailReader]):
    """An iterator over a topic, from `Client.tail`. Leaving a loop or a `with` block closes it."""

    def close(self) -> None:
        """End the loop, even while it waits. Safe in any thread or signal handler."""
        run(self._close())


class Client(BaseClient[Consumer, Tail]):
    """A thread-safe client. For asyncio, use `naru.aio.Client`.

    In the child of a fork, the client starts with a new connection and an empty buffer. Its methods
    raise RuntimeError there if the parent was in `consume`, `tail` or `work` during the fork.
    """

    _consumer_type = Consumer
    _tail_type = Tail

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exc_info: object) -> None:
        run(self._close_and_flush())

    def produce(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: datetime | None = None,
    ) -> ProduceFuture:
        """Queue a record, and return a future of its location. Blocks while the buffer is full.

        Strings are encoded as UTF-8. By default, the key selects the partition.

        Retries neither duplicate nor reorder records. If the broker rejects a record, its future
        fails with ProduceError, and the other records are written. If 100 seconds of retries do not
        succeed, all of the topic's queued records fail.

        Raises:
            ProduceError: 100,000 failures are waiting for `flush` to report them.
        """
        entry = entry_of(value, key, headers, partition, timestamp)
        _, producer = self._local()
        return producer.offer(topic, entry) or run(producer.enqueue(topic, entry))

    def flush(self) -> None:
        """Wait for the records that were produced so far.

        Raises:
            ProduceError: A record has failed, and the application has not asked its future for the
                outcome.
        """
        _, producer = self._local()
        run(producer.flush())

    def work(
        self,
        topics: str | Iterable[str],
        handler: Callable[[Delivery], object],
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
                If the handler returns a ProduceFuture, the record's outcome is that of the write.
            concurrency: The number of threads that run `handler`, at most 1,000.
            attempts: The attempts after which a record has failed for good, from 1 to 100. The
                value becomes a config of the group, for all its workers. A new queue has 10.
            processing_timeout: How long a handler may take before its record is released.
                Default: 5 minutes.

        Raises:
            Error: A retry cannot help, as with an unknown topic.
        """
        if not callable(handler) or inspect.iscoroutinefunction(handler):
            raise TypeError(f"handler must be a synchronous function, got {handler!r}")
        worker = self._start_worker(topics, group, concurrency, attempts, processing_timeout)
        threads = []
        try:
            for _ in range(concurrency):
                thread = threading.Thread(
                    target=_run_jobs, args=(worker, handler), name="naru-handler", daemon=True
                )
                thread.start()
                threads.append(thread)
            run(worker.until_stopping())
        finally:
            worker.stop()
            for thread in threads:
                thread.join()
            run(worker.join())
        worker.raise_error()

    def create_topic(
        self,
        name: str,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        configs: Mapping[str, str] | None = None,
        exist_ok: bool = False,
    ) -> None:
        """Create a topic, retrying for up to a minute. Omitted options have the cluster's defaults.

        Args:
            configs: Topic configs, such as `{"retention.ms": "86400000"}`.
            exist_ok: Accepts an existing topic as it is, even if its options differ.

        Raises:
            Error: The topic exists (`code` is ALREADY_EXISTS), or could not be created.
        """
        options = (partitions, replication_factor, configs, exist_ok)
        run(_admin.create_topic(self._open_cluster(), name, *options))

    def lag(self, group: str) -> list[PartitionLag]:
        """Return how far a group or queue is behind in each partition, retrying for up to a minute.

        Raises:
            Error: The group does not exist (`code` is NOT_FOUND), or the cluster is unavailable.
        """
        return run(_admin.lag(self._open_cluster(), group))

    def channel(self) -> grpc.Channel:
        """Wait up to a minute for a broker that responds, and open an authenticated channel to it.

        The channel is for the stubs in `naru.v1` and `naru.admin.v1`. The caller closes it, and
        opens another one to fail over.
        """
        cluster = self._open_cluster()

        def check(channel: grpc.Channel, timeout: float) -> None:
            method: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(HEALTH_CHECK)
            method(b"", timeout=timeout)

        run(_admin.call(cluster, "connect", check))
        return cluster.connect()

    def close(self) -> None:
        """Close the client's readers, then `flush`. Safe in any thread or signal handler.

        If a loop or handler is in the middle of its records, `close` returns at once instead. The
        records may be finished, also by producing, and are then committed or acknowledged. The
        flush follows at the end of the client's `with` block, in another `close`, or at exit.
        """
        run(self._close())


def _run_jobs(worker: Worker, handler: Callable[[Delivery], object]) -> None:
    while job := run(worker.next_job()):
        try:
            result = handler(decode_delivery(job.delivery))
            if isinstance(result, ProduceFuture):
                result = result.result()
        except BaseException as error:  # Even SystemExit would end only this thread.
            worker.finish_with_error(job, error)
        else:
            worker.finish(job, result)
