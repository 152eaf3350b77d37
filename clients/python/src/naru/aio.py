"""Naru's client for asyncio. Start with `Client`.

The classes have the methods and guarantees of their namesakes in `naru`, which document them in
full. Every wait can be cancelled. A client is not tied to an event loop, so it can be created at
import time, and before a fork.
"""

import asyncio
import inspect
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Self, override

from naru import _admin
from naru._admin import PartitionLag
from naru._base import BaseClient, Handle
from naru._consumer import GroupReader
from naru._decoding import decode_delivery
from naru._encoding import entry_of
from naru._future import ProduceFuture
from naru._records import Data, Delivery, Headers, Record, RecordMetadata, Start
from naru._tail import TailReader
from naru._wait import run_async
from naru._worker import Worker

__all__ = ["Client", "Consumer", "Tail"]

# In seconds.
_TIME_SLICE = 0.005
_slice_ends = 0.0


async def _share_loop() -> None:
    """Let other tasks run now and then. A loop over a backlog would otherwise never suspend."""
    global _slice_ends
    if time.monotonic() >= _slice_ends:
        await asyncio.sleep(0)
        _slice_ends = time.monotonic() + _TIME_SLICE


class _Iterator[ReaderT: GroupReader | TailReader](Handle[ReaderT]):
    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exc_info: object) -> None:
        await run_async(self._abandon())

    async def __aiter__(self) -> AsyncIterator[Record]:
        """Yield records until the reader is closed. Leaving the loop closes it."""
        reader = self._reader
        async with self:
            while record := await run_async(reader.next_record()):
                while record:
                    yield record
                    if time.monotonic() >= _slice_ends:
                        await self._share_loop()
                    record = next(reader.ready, None)
            self._is_exhausted = True

    async def __anext__(self) -> Record:
        """Wait for a record. A consumer commits the previous one. A cancelled call takes none."""
        if time.monotonic() >= _slice_ends:
            await self._share_loop()
        if record := next(self._reader.ready, None) or await run_async(self._next()):
            return record
        raise StopAsyncIteration

    async def _share_loop(self) -> None:
        await _share_loop()


class Consumer(_Iterator[GroupReader]):
    """A member of a consumer group, from `Client.consume`. See `naru.Consumer`.

    Cancelling a task in the middle of a record leaves that record unfinished. To stop without
    repeating work, call `close`, and then wait for the task.
    """

    @override
    async def _share_loop(self) -> None:
        # A cancellation while other tasks run must not leave a finished record uncommitted.
        self._reader.finish_record()
        await _share_loop()

    async def batches(
        self, max_records: int = 500, timeout: float = 0.1
    ) -> AsyncIterator[list[Record]]:
        """Yield lists of records until the consumer is closed. Asking for the next commits one."""
        async with self:
            while records := await run_async(self._reader.next_batch(max_records, timeout)):
                yield records
                self._reader.finish()
                await _share_loop()

    async def poll(self, max_records: int = 500, timeout: float = 1.0) -> list[Record]:
        """Wait up to `timeout` seconds for `max_records` records. A cancelled poll takes none."""
        await _share_loop()
        return await run_async(self._reader.poll(max_records, timeout))

    async def commit(self, *, wait: bool = True) -> None:
        """Declare the records of the last poll finished. Cancellation ends only the wait."""
        await run_async(self._reader.commit(wait))

    async def seek(self, topic: str, partition: int, to: int | Start) -> None:
        """Move the group to another position. A cancelled seek may still take effect."""
        await run_async(self._reader.seek(topic, partition, to))

    async def close(self) -> None:
        """End the current poll or loop, and leave the group after the current records' commit."""
        await run_async(self._close())


class Tail(_Iterator[TailReader]):
    """An iterator over a topic, from `Client.tail`. Leaving a loop or a `with` block closes it."""

    async def close(self) -> None:
        """End the loop, even while it waits."""
        await run_async(self._close())


class Client(BaseClient[Consumer, Tail]):
    """A client for asyncio. See `naru.Client`."""

    _consumer_type = Consumer
    _tail_type = Tail

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *exc_info: object) -> None:
        await run_async(self._close_and_flush())

    async def produce(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: datetime | None = None,
    ) -> RecordMetadata:
        """Write a record, and return its location once it is stored.

        The records of concurrent calls share batches. A cancelled call may still write its record.

        Raises:
            ProduceError: The record was not acknowledged.
        """
        future = await self.enqueue(
            topic, value, key=key, headers=headers, partition=partition, timestamp=timestamp
        )
        return await future

    async def enqueue(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp: datetime | None = None,
    ) -> ProduceFuture:
        """Queue a record, to write many in order. Waits only while the buffer is full.

        To learn the outcome, await the future or `flush`.
        """
        entry = entry_of(value, key, headers, partition, timestamp)
        _, producer = self._local()
        if future := producer.offer(topic, entry):
            return future
        return await run_async(producer.enqueue(topic, entry))

    async def flush(self) -> None:
        """Wait for the records that were produced so far, and raise a failure that none awaited."""
        _, producer = self._local()
        await run_async(producer.flush())

    async def work(
        self,
        topics: str | Iterable[str],
        handler: Callable[[Delivery], Awaitable[object]],
        *,
        group: str,
        concurrency: int = 1,
        attempts: int | None = None,
        processing_timeout: timedelta | None = None,
    ) -> None:
        """Process topics as a queue, with a coroutine function that runs in `concurrency` tasks.

        After `close` or a cancellation, the running handlers finish first. A second cancellation
        cancels them, and their jobs are delivered again at no cost in attempts.
        """
        if not callable(handler):
            raise TypeError(f"handler must be a coroutine function, got {handler!r}")
        worker = self._start_worker(topics, group, concurrency, attempts, processing_timeout)
        tasks = [asyncio.create_task(_run_jobs(worker, handler)) for _ in range(concurrency)]
        try:
            await run_async(worker.until_stopping())
        finally:
            worker.stop()
            await asyncio.gather(*tasks, return_exceptions=True)
            await run_async(worker.join())
        worker.raise_error()

    async def create_topic(
        self,
        name: str,
        *,
        partitions: int | None = None,
        replication_factor: int | None = None,
        configs: Mapping[str, str] | None = None,
        exist_ok: bool = False,
    ) -> None:
        """Create a topic, retrying for up to a minute."""
        options = (partitions, replication_factor, configs, exist_ok)
        await run_async(_admin.create_topic(self._open_cluster(), name, *options))

    async def lag(self, group: str) -> list[PartitionLag]:
        """Return how far a group or queue is behind in each partition."""
        return await run_async(_admin.lag(self._open_cluster(), group))

    async def close(self) -> None:
        """Close the client's readers, then `flush`, unless they still have records to finish."""
        await run_async(self._close())


async def _run_jobs(worker: Worker, handler: Callable[[Delivery], Awaitable[object]]) -> None:
    while job := await run_async(worker.next_job()):
        try:
            result: object = handler(decode_delivery(job.delivery))
            if not inspect.isawaitable(result):
                worker.fail(job, f"handler must be a coroutine function, but returned {result!r}")
                return
            result = await result
            if isinstance(result, ProduceFuture):
                result = await result
        except BaseException as error:
            # A handler also gets a CancelledError if it awaits another task that is cancelled.
            is_stray = isinstance(error, asyncio.CancelledError) and not worker.is_stopping
            if not isinstance(error, Exception) and not is_stray:
                worker.give_back(job)
                raise
            worker.finish_with_error(job, error)
        else:
            worker.finish(job, result)
        await _share_loop()
