import { silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { DiskQueue, LogDirectoryError } from '@naru/log'
import { expect, it } from 'vitest'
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
