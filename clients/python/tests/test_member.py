"""Runs a member against a model of a broker, with random batches and broken streams."""

import random
import unittest
from collections import deque

from naru._member import Cursor, Member
from naru._records import Record
from naru.v1.consumer_pb2 import ConsumeRequest, ConsumeResponse

PARTITIONS = range(3)
LOG_END = 60


class ModelBroker:
    """Loses its frames and requests in flight, and its uncommitted progress, at each `restart`."""

    def __init__(self) -> None:
        self.committed = [0 for _ in PARTITIONS]
        self.restart()

    def restart(self) -> None:
        self.sent, self.processed = self.committed.copy(), self.committed.copy()
        self.requests: deque[ConsumeRequest] = deque()
        self.frames = deque([ConsumeResponse(assigned={"partitions": self._offsets()})])

    def deliver(self, partition: int, count: int) -> None:
        offsets = range(self.sent[partition], min(self.sent[partition] + count, LOG_END))
        self.sent[partition] += len(offsets)
        records = [{"offset": offset} for offset in offsets]
        batch = {"topic": "t", "partition": partition, "records": records, "origin": "a"}
        self.frames.append(ConsumeResponse(batch=batch))

    def handle(self, request: ConsumeRequest) -> None:
        for entry in request.processed.offsets:
            assert self.processed[entry.partition] < entry.offset <= self.sent[entry.partition]
            self.processed[entry.partition] = entry.offset
        if request.HasField("commit"):
            self.commit()
            self.frames.append(ConsumeResponse(committed={}))

    def commit(self) -> None:
        self.committed = self.processed.copy()
        self.frames.append(ConsumeResponse(auto_committed={"offsets": self._offsets()}))

    def _offsets(self) -> list[dict[str, object]]:
        return [{"topic": "t", "partition": p, "offset": self.committed[p]} for p in PARTITIONS]


class Loop:
    """Uses a member as the application's loop over a consumer does."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._cursor: Cursor | None = None

    def take(self, count: int) -> list[Record]:
        records = self._member.take(count)
        self._cursor = self._member.open_cursor() if records and count == 1 else None
        return records

    def may_advance(self, now: float) -> bool:
        return self._cursor is not None and now < self._cursor.ends_at

    def advance(self) -> Record | None:
        assert self._cursor is not None
        if record := next(self._cursor.records, None):
            self._cursor.index += 1
        return record


class MemberTest(unittest.TestCase):
    def test_hands_out_each_record_once_and_commits_only_finished_ones(self) -> None:
        for seed in range(100):
            with self.subTest(seed=seed):
                self.simulate(random.Random(seed))

    def simulate(self, rng: random.Random) -> None:
        broker, member = ModelBroker(), Member()
        member.attach(broker.requests.append)
        taken, finished = [0 for _ in PARTITIONS], [0 for _ in PARTITIONS]
        # The loop has no lock, so anything can happen between its check and its step.
        loop, has_checked = Loop(member), False
        for step in range(100_000):
            now, luck = step / 1000, rng.random()
            if luck < 0.15:
                broker.deliver(rng.choice(PARTITIONS), rng.randint(1, 8))
            elif luck < 0.5 and broker.frames:
                member.apply(broker.frames.popleft(), now)
            elif luck < 0.65 and broker.requests:
                broker.handle(broker.requests.popleft())
            elif luck < 0.8 and not member.taken:
                for record in loop.take(rng.choice([1, 1, 3, 20])):
                    self.assertEqual(record.offset, taken[record.partition])
                    taken[record.partition] += 1
            elif 0.65 <= luck < 0.8:
                if has_checked and (following := loop.advance()):
                    finished = taken.copy()
                    self.assertEqual(following.offset, taken[following.partition])
                    taken[following.partition] += 1
                has_checked = loop.may_advance(now)
            elif 0.8 <= luck < 0.9 and not has_checked:
                member.finish(now)
                finished = taken.copy()
            elif 0.9 <= luck < 0.94:
                rng.choice([broker.commit, member.commit_now])()
            elif luck > 0.98:
                member.detach()
                broker.restart()
                member.attach(broker.requests.append)
            member.catch_up()
            for p in PARTITIONS:
                self.assertLessEqual(broker.processed[p], finished[p])
                if ("t", p) not in member.unconfirmed:
                    self.assertEqual(broker.committed[p], finished[p])
            if min(broker.committed) == LOG_END:
                self.assertEqual(member.loss_count, 0)
                return
        self.fail(f"the commits have stopped at {broker.committed}")

    def test_advancing_is_the_same_as_finishing_and_taking_one_record(self) -> None:
        advances = 0
        for seed in range(100):
            with self.subTest(seed=seed):
                advances += self.compare(random.Random(seed))
        self.assertGreater(advances, 1000)

    def compare(self, rng: random.Random) -> int:
        """Give two members the same frames, and return how often one of them could advance."""
        broker, member, reference = ModelBroker(), Member(), Member()
        requests, expected = list[ConsumeRequest](), list[ConsumeRequest]()
        member.attach(requests.append)
        reference.attach(expected.append)
        loop, advances = Loop(member), 0
        for step in range(500):
            now, luck, partition = step / 200, rng.random(), rng.choice(PARTITIONS)
            name = {"topic": "t", "partition": partition}
            if luck < 0.1:
                broker.deliver(partition, rng.randint(1, 20))
            elif luck < 0.11:
                broker.frames.append(ConsumeResponse(revoking={"partitions": [name]}))
            elif luck < 0.12:
                broker.frames.append(ConsumeResponse(open_transaction=name))
            elif luck < 0.13:
                broker.restart()
                for each, sent in ((member, requests), (reference, expected)):
                    each.detach()
                    each.attach(sent.append)
            elif luck < 0.4 and broker.frames:
                frame = broker.frames.popleft()
                for each in (member, reference):
                    each.apply(frame, now)
                    each.tick(now)
            elif luck < 0.5 and member.notices:
                member.finish_notice()
                reference.finish_notice()
            elif loop.may_advance(now) and (record := loop.advance()):
                advances += 1
                reference.finish(now)
                self.assertEqual([record], reference.take(1))
            else:
                member.finish(now)
                reference.finish(now)
                self.assertEqual(loop.take(1), reference.take(1))
            self.assertEqual(requests, expected)
            if rng.random() < 0.5:
                continue
            member.catch_up()
            self.assertEqual(member.unconfirmed, reference.unconfirmed)
            count = rng.randint(1, 20)
            self.assertEqual(member.is_ready(count), reference.is_ready(count))
        return advances
