import { silentLogger } from '@naru/base'
import { LogDirectoryError } from '@naru/log'
import { expect, it } from 'vitest'
import { CompactionTask } from './compaction-task.ts'

/** How often a log is looked at in three turns, when each time fails. */
async function triesOf(code: LogDirectoryError['code']): Promise<number> {
  let tries = 0
  const host = {
    isOnline: true,
    log: { name: 'orders-0', logStartOffset: 0n, logEndOffset: 9n },
    config: { compaction: {} },
    open: async () => {
      tries++
      throw new LogDirectoryError(code, '/data/orders-0', 'It fails')
    },
  }
  const partitions = { all: () => [host] }
  const cleanerConfig = () => ({ threads: 1 })
  const task = new CompactionTask({ partitions, cleanerConfig, logger: silentLogger } as never)
  for (let turn = 0; turn < 3; turn++) await task.runOnce()
  return tries
}

it('gives up a damaged log, and tries one again that could not be read this time', async () => {
  expect([await triesOf('LOG_CORRUPT'), await triesOf('LOG_UNREADABLE')]).toEqual([1, 3])
})
