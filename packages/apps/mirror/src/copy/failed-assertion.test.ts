// A prefixed copy whose consumer has a bug: it delivers offsets that were already copied.
import { silentLogger } from '@naru/base'
import { batchApi } from '@naru/client/internal'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import type { Mirror } from '../mirror.ts'
import { Copier } from './copier.ts'
import { TransactionalCopy } from './transactional-copy.ts'

const link = { topic: 'orders', topicId: 'source', targetTopicId: 'target', partitions: 1 }
const resolved = async () => {}

async function copyFromOffset5(first: bigint, nextOffset: bigint) {
  const clock = new SimulatedClock()
  const records = () => [{ records: [{ offset: first, key: null, value: null, headers: [] }] }]
  const fetched = [{ topic: 'orders', partition: 0, bytes: Buffer.of(), records, nextOffset }]
  const polls = [clock.sleep(1000).then(() => ({ fetched, failures: [] })), new Promise(() => {})]
  const consumer = {
    assign: vi.fn(),
    unassign() {},
    lag: () => 0n,
    poll: () => polls.shift(),
    [Symbol.asyncDispose]: resolved,
  }
  const source = {
    [batchApi]: { batchConsumer: () => consumer },
    topic: async () => link,
    offsets: async (_: string, end: string) => new Map([[0, end === 'latest' ? 9n : 0n]]),
    admin: { describeTopic: async () => ({ ...link, partitions: [] }) },
  }
  let commits = 0
  const producer = {
    initTransactions: resolved,
    close: resolved,
    async transaction(body: (transaction: object) => Promise<void>) {
      // Like the real producer, it rejects with the error that failed the transaction first.
      await body({ sendBatch: async () => 0n, send: resolved }).catch(() => {
        throw new Error('fenced')
      })
      commits++
    },
  }
  const topic = async () => ({ topicId: link.targetTopicId })
  const admin = {
    findTopic: topic,
    describeTopicConfigs: async () => [],
    alterTopicConfigs: resolved,
  }
  let failure: unknown
  const store = {
    audits: new Map(),
    state: { awaitTransactions: resolved },
    checkpoints: { get: () => ({ offset: 5, leaderEpoch: 0, runs: [] }), record: () => ({}) },
    failures: { get: () => failure, record: (_: string, value: unknown) => value },
    async report(value: unknown) {
      failure = value
    },
  }
  const offsets = async () => new Map([[0, 0n]])
  const target = { producer: () => producer, topic, offsets, admin, [batchApi]: {} }
  const context = { clock, random: new SeededRandom(1), logger: silentLogger, target, store }
  const { signal } = new AbortController()
  const mirror = {
    signal,
    activeLinks: [link],
    source: async () => source,
    context,
  } as unknown as Mirror
  void new Copier(mirror, new TransactionalCopy(mirror.context), () => true).run()
  await clock.drive(clock.sleep(60_000))
  return { commits, resumes: consumer.assign.mock.calls.length, failure }
}

it('commits the records after the checkpoint', async () => {
  expect(await copyFromOffset5(5n, 6n)).toEqual({ commits: 1, resumes: 1, failure: undefined })
})

it.each([
  [4n, 5n, 'must advance beyond offset 5, got 5'],
  [4n, 6n, 'must be copied from its checkpoint 5 on, got offset 4'],
])(
  'a failed assertion stops a partition without a commit or a retry %#',
  async (first, next, text) => {
    const failure = { message: expect.stringContaining(text), isPermanent: false }
    expect(await copyFromOffset5(first, next)).toEqual({ commits: 0, resumes: 1, failure })
  },
)
