import { silentLogger } from '@naru/base'
import { batchApi } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import { encodeBatch, fillerBatch } from '@naru/records'
import { expect, it } from 'vitest'
import type { Mirror } from '../mirror.ts'
import type { Audit, Link } from '../store.ts'
import { GapAudit, hasGap } from './gap-audit.ts'

const record = { key: Buffer.from('a'), value: Buffer.of(), headers: [], timestamp: 0n }
const batchAt = (baseOffset: bigint) => encodeBatch([record, record], { baseOffset })

it.each([
  [false, 1n, [batchAt(0n), batchAt(2n)]],
  [true, 1n, [batchAt(2n)]],
  [true, 0n, [batchAt(0n), batchAt(3n)]],
  [true, 0n, [fillerBatch({ baseOffset: 0n, lastOffsetDelta: 0, leaderEpoch: 0 })]],
])('finds absent offsets and emptied batches %#', (expected, position, batches) => {
  expect(hasGap(position, [{ bytes: Buffer.concat(batches) }])).toBe(expected)
})

/** The copy has one key, which the source has only if `sourceHasKey`. */
function setUp({ policy = 'compact', sourceHasKey = true, state = 'mirroring' } = {}) {
  const clock = new SimulatedClock()
  const configs = [
    { name: 'cleanup.policy', value: policy },
    { name: 'delete.retention.ms', value: '1000' },
    { name: 'naru.mirror.state', value: state },
  ]
  const fetchBatches = async () => ({ batches: encodeBatch([record]), aborted: [], nextOffset: 1n })
  const clientOf = (hasKey: boolean) => ({
    admin: { describeTopicConfigs: async () => configs },
    offsets: async (_: string, at: string) => new Map([[0, hasKey && at === 'latest' ? 1n : 0n]]),
    [batchApi]: { logs: { fetchBatches } },
  })
  const stored = new Map<string, Audit>()
  const store = {
    audits: Object.assign(stored, { record: (...entry: unknown[]) => entry }),
    async report([key, audit]: [string, Audit | null]) {
      if (audit === null) stored.delete(key)
      else stored.set(key, audit)
    },
  }
  const link = { topic: 'users', targetTopicId: 'id' } as Link
  const mirror = {
    activeLinks: [link],
    signal: new AbortController().signal,
    definition: { mode: 'preserve' },
    source: async () => clientOf(sourceHasKey),
    context: { clock, store, logger: silentLogger, target: clientOf(true), syncIntervalMs: 5000 },
  } as unknown as Mirror
  const own = () => new GapAudit(mirror, { link, partition: 0 })
  return { clock, own, audits: () => [...stored.values()] }
}

it.each([
  [true, []],
  [false, [{ deletedKeys: { count: 1, firstOffset: 0 } }]],
])('stores a gap for the next owner, and then the result %#', async (sourceHasKey, result) => {
  const { own, audits } = setUp({ sourceHasKey })
  await own().onGap()
  expect(audits()).toEqual([{}])
  const successor = own()
  expect(successor.isDue).toBe(true)
  await successor.run(() => true)
  expect([successor.isDue, audits()]).toEqual([false, result])
})

it('compares again after a gap that was passed during a comparison', async () => {
  const { own, audits } = setUp()
  const audit = own()
  await audit.onGap()
  await Promise.all([audit.run(() => true), audit.onGap()])
  expect([audit.isDue, audits()]).toEqual([true, [{}]])
})

it('ignores the gaps of a first copy until a tombstone can have expired', async () => {
  const { clock, own } = setUp()
  const audit = own()
  audit.onEmptyCopy()
  for (const [ms, isDue] of [
    [999, false],
    [1, true],
  ] as const) {
    await clock.drive(clock.sleep(ms))
    await audit.onGap()
    expect(audit.isDue).toBe(isDue)
  }
})

it('reports no keys of a topic that was promoted by hand', async () => {
  const { own, audits } = setUp({ sourceHasKey: false, state: 'none' })
  await own().onGap()
  await own().run(() => true)
  expect(audits()).toEqual([])
})

it('ignores the gaps of a topic that is not compacted', async () => {
  const { own, audits } = setUp({ policy: 'delete' })
  await own().onGap()
  expect(audits()).toEqual([])
})
