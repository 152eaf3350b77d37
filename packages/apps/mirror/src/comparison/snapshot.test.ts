import type { Client } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { expect, it } from 'vitest'
import { readLogs } from './snapshot.ts'

/** A log that grows by one record before each request. */
function busyLog(firstUnstable?: bigint): Client {
  let end = 10n
  const offsets = async (partitions: unknown[], bound: 'start' | 'stableEnd' | 'end') => {
    end++
    return partitions.map(() => ({ start: 0n, stableEnd: firstUnstable ?? end, end })[bound])
  }
  return { [batchApi]: { topics: () => ({ offsets }) } } as unknown as Client
}

it.each([
  ['no open transaction', undefined, false],
  ['an open transaction', 7n, true],
])('recognizes that a growing log has %s', async (_, firstUnstable, hasOpenTransaction) => {
  const logs = await readLogs(busyLog(firstUnstable), [{ topic: 'orders', partition: 0 }])
  expect(logs).toMatchObject([{ hasOpenTransaction }])
})
