import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { DiskQueue, LogDirectoryError } from '@naru/log'
import { batchesOf, encodeBatch, recordsOf } from '@naru/records'
import { expect, it } from 'vitest'
import { TestLog } from '../testing/test-log.ts'
import { CompactionTask } from './compaction-task.ts'

/** Counts the attempts to open an always-failing log over three cleaner runs. */
async function countAttempts(code: LogDirectoryError['code'], isHeld = false): Promise<number> {
  const clock = new SimulatedClock()
  let attempts = 0
  const replica = {
    isOnline: true,
    isHeld,
    directory: { disk: new DiskQueue(clock) },
    log: { name: 'orders-0', logStartOffset: 0n, logEndOffset: 9n, damage: { ranges: [] } },
    config: { compaction: {} },
    open: async () => {
      attempts++
      throw new LogDirectoryError(code, '/data/orders-0', 'Injected failure')
    },
  }
  const partitions = { all: () => [replica] }
  const cleanerConfig = () => ({ threads: 1 })
  const task = new CompactionTask({
    partitions,
    cleanerConfig,
    clock,
    logger: silentLogger,
  } as never)
  for (let run = 0; run < 3; run++) await task.runOnce()
  return attempts
}

it('marks a corrupt log uncleanable, and retries after a transient read error', async () => {
  expect([await countAttempts('LOG_CORRUPT'), await countAttempts('LOG_UNREADABLE')]).toEqual([
    1, 3,
  ])
})

it('leaves the log of a held replica alone', async () => {
  expect(await countAttempts('LOG_UNREADABLE', true)).toBe(0)
})

it('removes nothing by age while the clock is not confirmed', async () => {
  const test = await TestLog.open()
  const { log } = test
  const tombstone = { key: Buffer.from('k'), value: null, headers: [], timestamp: 1n }
  await test.append('k', 1n)
  await test.write(encodeBatch([tombstone], { baseOffset: 1n, leaderEpoch: 0 }))
  const offsetsAfter = async (policy = {}) => {
    for (let pass = 0; pass < 2; pass++) {
      await test.append('other', 1n)
      log.roll()
      await test.append('other', 1n)
      await test.clean(policy)
    }
    const read = { offset: 0n, upTo: 2n, maxBytes: 1 << 20, minOneBatch: true }
    const batches = batchesOf(await test.clock.drive(log.read(read)))
    return [...batches].flatMap((batch) => recordsOf(batch)).map(({ offset }) => offset)
  }
  test.isClockConfirmed = false
  expect(await offsetsAfter({ minLagMs: 1 })).toEqual([0n, 1n])
  expect(await offsetsAfter()).toEqual([1n])
  test.isClockConfirmed = true
  expect(await offsetsAfter()).toEqual([])
})
