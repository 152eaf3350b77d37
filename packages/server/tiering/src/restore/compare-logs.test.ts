import {
  advanceStart,
  append,
  emptyManifest,
  noFingerprint,
  SegmentBuilder,
} from '@naru/remote-log'
import type { LocalReplica } from '@naru/replicas'
import { TestLog } from '@naru/replicas/testing'
import { expect, it } from 'vitest'
import { setUp } from '../testing/lost-cluster.ts'
import { compareReplica, logComparer } from './compare-logs.ts'

const noLog = { startOffset: 0n, endOffset: 0n }

it.each([
  { cause: 'restored-disks', isBehind: true, expected: 7n },
  { cause: 'store-ahead', isBehind: false, expected: 7n },
  { cause: 'store-ahead', isBehind: true, expected: 2n },
] as const)('trusts equal leader epochs unless they may be reused: %o', async (test) => {
  const { cause, isBehind, expected } = test
  const { cluster } = (await setUp(true)).old
  cluster.runOrThrow({ type: 'startHistory', cause, parentId: 0n })
  const log = { startOffset: 2n, endOffset: 7n, isBehind, sharedEndOffset: 7n, stableEndOffset: 7n }
  const operations = { call: async () => ({ logs: [log] }) as never, register() {} }
  const name = { topicId: cluster.image.topics.get('orders')?.topicId ?? '', partition: 0 }
  const local = await logComparer(operations, cluster)(name, emptyManifest(log))
  expect(local?.sharedEndOffset).toBe(expected)
})

/** Compares the log with a manifest that has `batches`, from `startOffset` on. */
function compare(
  { clock, log, state }: TestLog,
  batches: readonly Buffer[],
  {
    startOffset = 0n,
    retentionBytes = -1,
    retentionMs = -1,
    hasQueue = false,
    countsFromAppend = false,
    nowMs = 1_000,
  } = {},
) {
  const replica = {
    log,
    state,
    config: { retentionBytes, retentionMs, countsFromAppend },
    deps: {
      clusterTime: { expiryTimeMs: () => nowMs },
      queues: () => ({ mayHaveQueues: () => hasQueue }),
    },
    open: async () => {},
    epochOf: () => 0,
  } as unknown as LocalReplica
  const builder = new SegmentBuilder(0n)
  builder.addChunk(Buffer.concat(batches))
  const segment = { ...builder.build('segment', [], 0), lastFingerprint: noFingerprint }
  const manifest = advanceStart(append(emptyManifest(noLog), [segment]), startOffset)
  return clock.drive(compareReplica(replica, manifest))
}

it('counts the store as ahead if it ends inside a transaction that is open on the disks', async () => {
  const test = await TestLog.open()
  const producer = { producerId: 1n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  const batches = [await test.append('a', 1n), await test.append('b', 1n, producer)]
  const offsets = { sharedEndOffset: 2n, stableEndOffset: 1n }
  expect(await compare(test, batches)).toMatchObject({ isBehind: true, ...offsets })
  expect(await compare(test, batches.slice(0, 1))).toMatchObject({ isBehind: false })
  await test.appendMarker(1n, false)
  expect(await compare(test, batches)).toMatchObject({ isBehind: false })
})

it('tells whether the retention on the disks explains a deletion in the store', async () => {
  const test = await TestLog.open()
  const batches = [await test.append('a', 100n), await test.append('b', 900n)]
  const { length } = batches[1] as Buffer
  const isExpired = async (policy: Parameters<typeof compare>[2]) =>
    (await compare(test, batches, { startOffset: 1n, ...policy })).isPrefixExpired
  expect(await isExpired({})).toBe(false)
  expect(await isExpired({ retentionBytes: length })).toBe(true)
  expect(await isExpired({ retentionBytes: length + 1 })).toBe(false)
  expect(await isExpired({ retentionMs: 899 })).toBe(true)
  expect(await isExpired({ retentionMs: 900 })).toBe(false)
  expect(await isExpired({ retentionMs: 899, hasQueue: true })).toBe(false)
  expect(await isExpired({ retentionMs: 899, nowMs: -Infinity })).toBe(false)
  const builtIn = { startOffset: 2n, retentionMs: 1_000, countsFromAppend: true }
  expect(await isExpired({ ...builtIn, nowMs: test.clock.now() })).toBe(false)
  expect(await isExpired({ ...builtIn, nowMs: test.clock.now() + 1_001 })).toBe(true)
})
