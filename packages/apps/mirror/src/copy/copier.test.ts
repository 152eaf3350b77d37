import { silentLogger } from '@naru/base'
import type { BatchPoll } from '@naru/client/internal'
import { batchApi, brokerError } from '@naru/client/internal'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { fillerBatch } from '@naru/records'
import { expect, it } from 'vitest'
import type { Mirror } from '../mirror.ts'
import { Copier } from './copier.ts'
import type { CopyStrategy } from './strategy.ts'

const link = { topic: 'orders', topicId: 'source', targetTopicId: 'target', partitions: 1 }

/** A mirror whose consumer returns `poll` once. */
function setUp(partitions: number) {
  const clock = new SimulatedClock()
  const poll = Promise.withResolvers<BatchPoll>()
  const polls = [poll.promise, new Promise(() => {})]
  const consumer = {
    assign() {},
    unassign() {},
    lag: () => 0n,
    poll: () => polls.shift(),
    async [Symbol.asyncDispose]() {},
  }
  const source = {
    [batchApi]: { batchConsumer: () => consumer },
    topic: async () => link,
    offsets: async () =>
      new Map([
        [0, 0n],
        [1, 0n],
      ]),
    admin: {
      describeTopicConfigs: () => clock.sleep(100).then(() => []),
      describeTopic: async () => ({ ...link, partitions: [] }),
    },
  }
  const target = { admin: { findTopic: async () => ({ topicId: link.targetTopicId }) } }
  const store = { failures: new Map(), audits: new Map() }
  const mirror = {
    signal: new AbortController().signal,
    activeLinks: [{ ...link, partitions }],
    source: async () => source,
    context: { clock, random: new SeededRandom(1), logger: silentLogger, target, store },
  } as unknown as Mirror
  return { clock, poll, mirror, source, store }
}

it('does not resume a regained partition while its previous write is in flight', async () => {
  const { clock, poll, mirror } = setUp(1)
  const write = Promise.withResolvers<void>()
  let resumes = 0
  const strategy: CopyStrategy = {
    isolationLevel: 'read_committed',
    async resume() {
      resumes++
      return {
        offset: 0n,
        leaderEpoch: -1,
        skippedOffsets: 0n,
        isEmpty: true,
        write: () => write.promise,
      }
    },
    async [Symbol.asyncDispose]() {},
  }
  let isOwner = true
  const advance = () => clock.drive(new Promise<void>((resolve) => clock.setTimer(1000, resolve)))

  void new Copier(mirror, strategy, () => isOwner).run()
  await advance()
  const fetched = { topic: 'orders', partition: 0, nextOffset: 1n, leaderEpoch: 0 }
  poll.resolve({ fetched: [{ ...fetched, bytes: Buffer.of(), records: () => [] }], failures: [] })
  for (isOwner of [true, false, true]) await advance()
  expect(resumes).toBe(1)
  write.resolve()
  await advance()
  expect(resumes).toBe(2)
})

it('starts all writes of a fetch together, though one waits for the audit of a gap', async () => {
  const { clock, poll, mirror } = setUp(2)
  const startsMs: number[] = []
  const write = async () => void startsMs.push(clock.monotonic())
  const strategy: CopyStrategy = {
    isolationLevel: 'read_committed',
    resume: async () => ({ offset: 0n, leaderEpoch: -1, skippedOffsets: 0n, isEmpty: true, write }),
    async [Symbol.asyncDispose]() {},
  }
  void new Copier(mirror, strategy, () => true).run()
  await clock.drive(clock.sleep(1000))
  const gap = fillerBatch({ baseOffset: 0n, lastOffsetDelta: 0, leaderEpoch: 0 })
  const fetched = [gap, Buffer.of()].map((bytes, partition) => {
    return { topic: 'orders', partition, nextOffset: 1n, leaderEpoch: 0, bytes, records: () => [] }
  })
  const dueMs = clock.monotonic() + 100
  poll.resolve({ fetched, failures: [] })
  await clock.drive(clock.sleep(1000))
  expect(startsMs).toEqual([dueMs, dueMs])
})

it.each([
  { title: 'does not report reads that the log start keeps overtaking', step: 10n, fails: false },
  { title: 'reports reads that stay out of range at the same log start', step: 0n, fails: true },
])('$title', async ({ step, fails }) => {
  const { clock, mirror, source, store } = setUp(1)
  const reported: unknown[] = []
  Object.assign(store.failures, { record: (_key: string, failure: unknown) => failure })
  Object.assign(store, { report: async (failure: unknown) => reported.push(failure) })
  let attempts = 0n
  source.offsets = async () => new Map([[0, step * attempts]])
  const strategy: CopyStrategy = {
    isolationLevel: 'read_committed',
    async resume() {
      attempts++
      throw brokerError(kafkaErrors.OFFSET_OUT_OF_RANGE, 'read orders:0')
    },
    async [Symbol.asyncDispose]() {},
  }
  void new Copier(mirror, strategy, () => true).run()
  await clock.drive(clock.sleep(10_000))
  expect(attempts).toBeGreaterThan(3n)
  expect(reported.length > 0).toBe(fails)
})
