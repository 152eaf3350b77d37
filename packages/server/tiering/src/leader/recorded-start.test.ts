import type { ElectionCause } from '@naru/model'
import { logStartOffsetOf } from '@naru/replicas'
import { describe, expect, it } from 'vitest'
import { ownBucket } from '../testing/test-broker.ts'
import {
  batchBytes,
  failureOf,
  manifestKey,
  soleLeader,
  TestPartition,
} from '../testing/test-partition.ts'

describe('during an outage', () => {
  /** Offsets 0 to 5 are uploaded, and the local log has 6 to 13. */
  async function interrupt(configs: object = {}, remoteTimestamp?: bigint) {
    const test = new TestPartition()
    const replica = await test.lead(1, configs)
    await test.write(replica, 6, remoteTimestamp)
    test.store.isDown = true
    await test.write(replica, 8)
    expect([test.manifest.endOffset, replica.log.logStartOffset]).toEqual([6n, 6n])
    const reelect = (leaderEpoch = 2, electionCause: ElectionCause = 'clean') =>
      replica.applyAssignment({ ...soleLeader, leaderEpoch, electionCause })
    async function recover() {
      test.store.isDown = false
      await test.run(replica, 10_000)
    }
    return { test, replica, reelect, recover }
  }

  it.each([2n, 6n, 11n])(
    'a deletion before offset %i reaches the manifest later',
    async (offset) => {
      const { test, replica, reelect, recover } = await interrupt()
      reelect()
      expect(await test.clock.drive(replica.deleteRecords(offset))).toBe(offset)
      reelect(3)
      expect(logStartOffsetOf(replica)).toBe(offset < 6n ? -1n : offset)
      await recover()
      expect(test.manifest).toMatchObject({ startOffset: offset, endOffset: 14n })
      expect([failureOf(replica), test.recordedOffset]).toEqual([undefined, 0n])
    },
  )

  it('a new leader hides and deletes the records below the recorded offset', async () => {
    const { test, replica, reelect } = await interrupt()
    test.recordedOffset = 9n
    reelect()
    expect(logStartOffsetOf(replica)).toBe(9n)
    await test.clock.drive(test.clock.sleep(500))
    expect(replica.log.logStartOffset).toBe(9n)
  })

  it('an unclean leader does not assign the offsets below the recorded one again', async () => {
    const { test, replica, reelect, recover } = await interrupt()
    test.recordedOffset = 20n
    reelect(2, 'operator')
    await recover()
    expect([replica.log.logEndOffset, failureOf(replica)]).toEqual([20n, undefined])
    expect(test.manifest).toMatchObject({ startOffset: 20n, endOffset: 20n })
  })

  it('a deletion does not explain a gap that ends above it', async () => {
    const test = new TestPartition()
    const replica = await test.lead(1)
    await test.write(replica, 2)
    const outdated = test.store.read(manifestKey) as Buffer
    await test.write(replica, 8)
    test.store.write(manifestKey, outdated)
    test.recordedOffset = replica.log.logStartOffset - 1n
    replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
    await test.run(replica, 1_000)
    expect([failureOf(replica)?.code, test.manifest.endOffset]).toEqual(['DIVERGED', 2n])
  })

  it('DeleteRecords does not wait for a store that hangs', async () => {
    const test = new TestPartition()
    const store = test.store.connect()
    test.bucket = ownBucket({ ...store, put: () => new Promise(() => {}) })
    const replica = await test.lead(1)
    await test.write(replica, 8)
    expect(await test.clock.drive(replica.deleteRecords(6n))).toBe(6n)
    expect([replica.log.logStartOffset, test.manifest.startOffset]).toEqual([6n, 0n])
  })

  it.each([
    ['has', false],
    ['lacks', true],
  ])('a leader that %s the manifest applies retention.bytes', async (_, isNew) => {
    const { test, replica, reelect, recover } = await interrupt({
      'retention.bytes': 14 * batchBytes,
    })
    if (isNew) reelect()
    await test.write(replica, 10)
    await test.run(replica, 3_000)
    expect([replica.log.logStartOffset, logStartOffsetOf(replica)]).toEqual([10n, 10n])
    await recover()
    expect(test.manifest).toMatchObject({ startOffset: 10n, endOffset: 24n })
  })

  it('a leader that has the manifest applies retention.ms', async () => {
    const { test, replica } = await interrupt({ 'retention.ms': 30_000 })
    await test.run(replica, 31_000)
    expect(replica.log.logStartOffset).toBe(14n)
  })

  it.each([false, true])(
    'retention.ms keeps newer remote records (new leader: %s)',
    async (isNew) => {
      const { test, replica, reelect } = await interrupt({ 'retention.ms': 30_000 }, 2n ** 50n)
      if (isNew) reelect()
      await test.run(replica, 31_000)
      expect(test.recordedOffset).toBe(0n)
      await test.clock.drive(replica.deleteRecords(6n))
      await test.run(replica, 1_000)
      expect(replica.log.logStartOffset).toBe(14n)
    },
  )

  it.each([false, true])('a queue keeps its unfinished jobs (new leader: %s)', async (isNew) => {
    const { test, replica, reelect } = await interrupt({ 'retention.ms': 30_000 })
    await test.clock.drive(replica.deleteRecords(6n))
    let unfinishedOffset = 6n
    test.queues = {
      mayHaveQueues: () => true,
      unfinishedOffset: async () => unfinishedOffset,
      review: async () => {},
    }
    if (isNew) reelect()
    await test.run(replica, 39_000)
    expect(test.recordedOffset).toBe(6n)
    unfinishedOffset = 14n
    await test.run(replica, 2_000)
    expect(test.recordedOffset).toBe(14n)
  })

  it('expired local records do not prove that the unknown remote ones are expired', async () => {
    const test = new TestPartition()
    const replica = await test.lead(1, { 'retention.ms': 30_000 })
    await test.write(replica, 2, 2n ** 50n)
    await test.write(replica, 4)
    test.store.isDown = true
    replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
    await test.run(replica, 31_000)
    expect([test.recordedOffset, replica.log.logStartOffset]).toEqual([0n, 4n])
  })
})
