// Tests segment rolling and the state retained for closed segments.

import { expect, it } from 'vitest'
import { LogEnvironment } from './testing/log-environment.ts'
import { batchForTimestamp, offsetOfMaxTimestamp } from './timestamp-search.ts'

const journal = { fileCount: 3, fileBytes: 16 << 10, maxFileBytes: 16 << 10, maxFileCount: 3 }
const weekMs = 604_800_000

/** Returns the segment count after appending one batch per timestamp. */
async function segmentCountFor(timestamps: readonly number[]): Promise<number> {
  const env = new LogEnvironment(1, { journal, maxDirtyBytes: { ack: 1, async: 1, never: 1 } })
  await env.open()
  env.create('a-0', 'ack', 0)
  await env.settle()
  for (const timestampMs of timestamps) {
    env.append('a-0', { valueBytes: 1, timestampMs })
    await env.waitForConfirmation()
  }
  const { length } = env.log('a-0').segments
  await env.idle()
  return length
}

it('records with old timestamps share a segment', async () => {
  expect(await segmentCountFor([0, 1, 2, weekMs])).toBe(1)
})

it('segment.ms is measured in record timestamps from the first batch', async () => {
  expect(await segmentCountFor([0, weekMs, weekMs + 1, 2 * weekMs + 1, 2 * weekMs + 2])).toBe(3)
})

it('missing timestamps do not trigger a timestamp-based roll', async () => {
  expect(await segmentCountFor([-1, weekMs + 5, -1])).toBe(1)
  expect(await segmentCountFor([5, -1])).toBe(1)
})

it('a fully expired log retains only an empty active segment', async () => {
  const env = new LogEnvironment(1, { journal })
  await env.open()
  env.create('a-0', 'ack', 0)
  await env.settle()
  env.append('a-0', { valueBytes: 1 })
  await env.waitForConfirmation()
  // Wait for the idle flush.
  await env.idle()
  env.expireAll('a-0')
  await env.settle()
  expect(env.log('a-0').segments.map(({ sizeBytes }) => sizeBytes)).toEqual([0])
  await env.idle()
})

it('indexes of sealed segments are loaded only on lookup', async () => {
  const env = new LogEnvironment(1, { journal })
  await env.open()
  env.create('a-0', 'ack', 0)
  await env.settle()
  for (const weeks of [0, 2, 4, 6]) {
    env.append('a-0', { valueBytes: 1, timestampMs: weeks * weekMs })
  }
  await env.idle()
  const log = env.log('a-0')
  const loaded = () => log.segments.map(({ indexes }) => indexes !== undefined)
  expect(loaded()).toEqual([false, false, false, true])

  const request = { timestamp: BigInt(weekMs), from: 0n, upTo: log.confirmedOffset }
  const batch = await env.clock.drive(batchForTimestamp(log, request))
  expect(batch?.readBigInt64BE()).toBe(log.segments[1]?.baseOffset)
  expect(await env.clock.drive(offsetOfMaxTimestamp(log))).toBe(log.logEndOffset - 1n)
  expect(loaded()).toEqual([false, true, false, true])
})
