import { batchApi } from '@naru/client/internal'
import { encodeBatch, encodeMarker } from '@naru/records'
import { describe, expect, it } from 'vitest'
import { DivergenceError } from '../errors.ts'
import type { WorkerContext } from '../mirror.ts'
import type { Link } from '../store.ts'
import { TransactionalCopy } from './transactional-copy.ts'

const link = { topic: 'orders', targetTopic: 'eu.orders', targetTopicId: 'target' } as Link
const resolved = async () => {}

/**
 * One character for each offset: a committed (c), aborted (a) or open (o) record, a marker (|), a
 * record of an idempotent (i) or a plain (p) producer, or one that compaction (-) or retention (x)
 * has removed.
 */
type Log = string

interface Scenario {
  log: Log
  /** The number of records that the checkpoint covers, at the offsets from 0. */
  copied: number
  policy?: string
  /** Runs just before the checkpoint is read. */
  meanwhile?: (scenario: Scenario) => void
}

function batchOf(log: Log, offset: bigint): Buffer {
  const kind = log[Number(offset)] ?? '-'
  if (kind === 'x') throw new Error(`Offset ${offset} is out of range`)
  if (kind === '-') return Buffer.of()
  const producer = { producerId: kind === 'p' ? -1n : 7n, producerEpoch: 0 }
  const record = { key: null, value: null, headers: [], timestamp: 0n }
  const batch =
    kind === '|'
      ? encodeMarker({ ...producer, isCommit: true, coordinatorEpoch: 0 }, 0n)
      : encodeBatch([record], { ...producer, isTransactional: 'cao'.includes(kind) })
  batch.writeBigInt64BE(offset)
  return batch
}

function targetOf(scenario: Scenario) {
  const transaction = { sendBatch: async () => BigInt(scenario.log.length), send: resolved }
  const configs = [{ name: 'cleanup.policy', value: scenario.policy ?? 'delete' }]
  return {
    producer: () => ({
      initTransactions: resolved,
      close: resolved,
      transaction: (body: (transaction: object) => Promise<void>) => body(transaction),
    }),
    admin: { describeTopicConfigs: async () => configs, alterTopicConfigs: resolved },
    topic: async () => ({ topicId: link.targetTopicId }),
    async offsets(_: string, position: string, [partition]: number[], isolationLevel?: string) {
      const stop = position === 'earliest' ? /[^x]|$/ : isolationLevel ? /o|$/ : /$/
      return new Map([[partition, BigInt(scenario.log.search(stop))]])
    },
    [batchApi]: {
      logs: {
        fetchBatches: async ({ offset }: { offset: bigint }) => ({
          batches: batchOf(scenario.log, offset),
          aborted:
            scenario.log[Number(offset)] === 'a' ? [{ producerId: 7n, firstOffset: offset }] : [],
          nextOffset: offset + 1n,
          currentLeaderEpoch: 0,
        }),
      },
    },
  }
}

function resume(scenario: Scenario, { partition = 0, sourceStart = 0n } = {}) {
  const get = () =>
    scenario.copied === 0
      ? undefined
      : { offset: scenario.copied, leaderEpoch: 0, runs: [[0, 0, scenario.copied]] }
  const store = {
    state: { awaitTransactions: async () => scenario.meanwhile?.(scenario) },
    checkpoints: { get, record: () => ({}) },
  }
  const clock = { monotonic: () => 0 }
  const context = { target: targetOf(scenario), store, clock } as unknown as WorkerContext
  return new TransactionalCopy(context).resume(
    { link: { ...link, startOffsets: [2] }, partition },
    context.target,
    sourceStart,
  )
}

describe('a prefixed copy', () => {
  it.each([
    { partition: 0, sourceStart: 2n, skippedOffsets: 0n },
    { partition: 0, sourceStart: 5n, skippedOffsets: 3n },
    { partition: 1, sourceStart: 5n, skippedOffsets: 5n },
  ])('that is empty reports what was deleted since it was linked: %o', async (row) => {
    const { sourceStart: offset, skippedOffsets } = row
    expect(await resume({ log: '', copied: 0 }, row)).toMatchObject({ offset, skippedOffsets })
  })

  it.each<[string, Scenario]>([
    ['is empty', { log: '', copied: 0 }],
    ['has only aborted records', { log: 'aa|', copied: 0 }],
    ['ends with a marker', { log: 'cc|', copied: 2 }],
    ['was restored without its last marker', { log: 'cc', copied: 2 }],
    ['ends with aborted transactions', { log: 'cc|aa|a|', copied: 2 }],
    ['has lost some records to retention', { log: 'xc|', copied: 2 }],
    ['has lost all records to retention', { log: 'xxxxx', copied: 2 }],
    ['has lost its last record to compaction', { log: 'c-|', copied: 2, policy: 'compact' }],
    ['was restored from a compacted backup', { log: 'pp-', copied: 2, policy: 'compact' }],
    ['ends with records of other producers', { log: 'cc|ip', copied: 2 }],
  ])('resumes if it %s', async (_, scenario) => {
    expect((await resume(scenario)).offset).toBe(BigInt(scenario.copied))
  })

  it('resumes while another worker commits', async () => {
    const meanwhile = (scenario: Scenario) => Object.assign(scenario, { log: 'cc|c|', copied: 2 })
    expect((await resume({ log: '', copied: 0, meanwhile })).offset).toBe(2n)
  })

  const extra = (offset: number) => `it has a committed record at offset ${offset}`
  const replaced = "offset 1 holds a marker, an aborted record or another producer's record"

  it.each<[string, Scenario, string]>([
    ['was restored empty', { log: '', copied: 2 }, 'its log ends at offset 0'],
    ['has lost its tail', { log: 'c', copied: 2 }, 'its log ends at offset 1'],
    ['has grown again by a marker', { log: 'c|', copied: 2 }, replaced],
    ['has grown again by aborted records', { log: 'caa|', copied: 2 }, replaced],
    ["has grown again by another producer's records", { log: 'cii', copied: 2 }, replaced],
    ['is ahead of its checkpoint', { log: 'cc|a|ic|', copied: 2 }, extra(6)],
    ['is ahead, and starts after its checkpoint', { log: 'xxxxc|', copied: 2 }, extra(4)],
    ['is ahead in a compacted backup', { log: 'pp-p', copied: 2, policy: 'compact' }, extra(3)],
    ['has records but no checkpoint', { log: 'c|', copied: 0 }, extra(0)],
  ])('stops permanently if it %s', async (_, scenario, found) => {
    await expect(resume(scenario)).rejects.toEqual(
      new DivergenceError(
        `The copied records of target partition eu.orders:0 must end at offset ${scenario.copied} according to its checkpoint, but ${found}`,
      ),
    )
  })

  it('is retried while it has an open transaction', async () => {
    await expect(resume({ log: 'cc|o', copied: 2 })).rejects.toEqual(
      new Error('Target partition eu.orders:0 must have no open transaction, got one at offset 3'),
    )
  })

  it('fails the transaction if it loses its tail while it is being written', async () => {
    const scenario = { log: 'cc|', copied: 2 }
    const copy = await resume(scenario)
    scenario.log = 'c'
    const record = { offset: 2n, key: null, value: null, headers: [], timestamp: 0n }
    const records = () => [{ records: [record], compression: 'none' as const }]
    const fetched = { topic: 'orders', partition: 0, nextOffset: 3n, leaderEpoch: 0, records }
    await expect(copy.write([{ ...fetched, bytes: Buffer.of() }])).rejects.toEqual(
      new Error('Target partition eu.orders:0 must continue at offset >= 2, got 1'),
    )
  })
})
