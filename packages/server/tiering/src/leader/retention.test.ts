import type { LocalReplica } from '@naru/replicas'
import { describe, expect, it } from 'vitest'
import { batchBytes, TestPartition } from '../testing/test-partition.ts'

const retentionMs = 20_000
/** The timestamp of imported records. */
const longAgo = 1n

/** The built-in retention, shortened so that a test can outlast it. */
function shorten(replica: LocalReplica): LocalReplica {
  const { config } = replica
  const localRetention = { ...config.tiering.localRetention, retentionMs }
  replica.config = { ...config, retentionMs, tiering: { ...config.tiering, localRetention } }
  return replica
}

async function lead(test: TestPartition, leaderEpoch: number, configs: object = {}) {
  const all = { 'retention.ms': undefined, 'naru.remote.upload.interval.ms': 100, ...configs }
  const change = leaderEpoch > 1 ? { electionCause: 'operator' } : {}
  return shorten(await test.lead(leaderEpoch, all, change))
}

describe('the built-in retention', () => {
  it('keeps old records for as long after their upload, and a new leader does not renew it', async () => {
    const test = new TestPartition()
    const first = await lead(test, 1)
    await test.write(first, 12, longAgo)
    await test.run(first, retentionMs - 5_000)
    expect(first.log.logStartOffset).toBeGreaterThan(0n)
    expect(test.manifest).toMatchObject({ startOffset: 0n, endOffset: 12n })
    first.remoteLog?.close()
    await test.run(await lead(test, 2), 6_000)
    expect(test.manifest.startOffset).toBe(12n)
  })

  it('keeps old records that are not uploaded, without rolling the log', async () => {
    const test = new TestPartition()
    const replica = await lead(test, 1, { 'remote.log.copy.disable': true })
    await test.write(replica, 3, longAgo)
    const { length } = replica.log.segments
    await test.run(replica, retentionMs - 5_000)
    expect([replica.log.logStartOffset, replica.log.segments.length]).toEqual([0n, length])
    await test.run(replica, 6_000)
    expect(replica.log.logStartOffset).toBe(3n)
  })

  it('is postponed by merges for at most half of its length', async () => {
    const test = new TestPartition()
    test.settings = { ...test.settings, segmentBytes: 1 << 20, pageSize: 64 }
    const replica = await lead(test, 1, { 'segment.bytes': 1 << 20 })
    let mostMerged = 0n
    // Each write takes a second.
    for (let count = 1; count <= 80; count++) {
      await test.write(replica, 1, longAgo)
      const { startOffset, extents } = test.manifest
      for (const it of extents)
        if (it.endOffset - it.baseOffset > mostMerged) mostMerged = it.endOffset - it.baseOffset
      expect(count - Number(startOffset)).toBeGreaterThanOrEqual(Math.min(count, 20))
      expect(count - Number(startOffset)).toBeLessThanOrEqual(31)
    }
    expect(mostMerged).toBeGreaterThan(1n)
  })
})

it('a retention that is set deletes old records at once', async () => {
  const test = new TestPartition()
  const replica = await lead(test, 1, { 'retention.ms': retentionMs })
  await test.write(replica, 3, longAgo)
  expect(test.manifest.startOffset).toBe(3n)
})

it('without a confirmed clock, only the size limit deletes records', async () => {
  const test = new TestPartition()
  test.isClockConfirmed = false
  const limits = { 'retention.bytes': 4 * batchBytes, 'local.retention.bytes': -2 }
  const replica = await lead(test, 1, { 'retention.ms': retentionMs, ...limits })
  await test.write(replica, 6, longAgo)
  await test.run(replica, 1_000)
  expect([test.manifest.startOffset, replica.log.logStartOffset]).toEqual([2n, 2n])
  test.isClockConfirmed = true
  await test.run(replica, 1_000)
  expect(test.manifest.startOffset).toBe(6n)
})
