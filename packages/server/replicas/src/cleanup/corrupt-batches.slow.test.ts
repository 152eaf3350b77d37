import { batchAt, batchForTimestamp, type LogDirectoryError } from '@naru/log'
import { describe, expect, it } from 'vitest'
import { TestLog } from '../testing/test-log.ts'

const batchBytes = 70

async function logWithFlippedBit(position: number, bit: number) {
  const test = await TestLog.open()
  const batches: Buffer[] = []
  for (let i = 0n; i < 6n; i++) batches.push(await test.append('k', 1_000n + i))
  expect(batches[0]).toHaveLength(batchBytes)
  test.disk.file(test.log.activeSegment.path)?.flipBit(position, bit)
  return { test, batches }
}

/** Reads backwards, so that no read starts from where an earlier one ended. */
async function readEach({ clock, log }: TestLog): Promise<unknown[]> {
  const results: unknown[] = []
  for (let offset = log.logEndOffset - 1n; offset >= 0n; offset--) {
    const reading = batchAt(log, offset).catch(({ code }: LogDirectoryError) => code)
    results.unshift(await clock.drive(reading))
  }
  return results
}

describe.each(['while running', 'after a restart'])('%s', (when) => {
  it.each([0, 3, 4, 5])(
    'a flipped bit anywhere in batch %i fails only that batch',
    async (index) => {
      for (let byte = 0; byte < batchBytes; byte++) {
        const { test, batches } = await logWithFlippedBit(
          index * batchBytes + byte,
          (byte + index) % 8,
        )
        if (when === 'after a restart') await test.restart()
        const expected: unknown[] = [...batches, await test.append('k', 2_000n)]
        expect(await readEach(test), `byte ${byte}`).toEqual(expected.with(index, 'LOG_CORRUPT'))
        expect(test.log.damage.ranges).toMatchObject([
          { from: index * batchBytes, to: (index + 1) * batchBytes },
        ])
      }
    },
  )
})

it('timestamp lookup does not skip a batch whose timestamp is corrupt', async () => {
  const { test } = await logWithFlippedBit(batchBytes + 41, 1)
  const lookup = batchForTimestamp(test.log, { timestamp: 1_001n, from: 0n, upTo: 6n })
  await expect(test.clock.drive(lookup)).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
})

it.each([
  ['transactional flag', 22],
  ['producer id', 50],
  ['producer epoch', 52],
  ['sequence', 56],
])('replay keeps a corrupt %s out of the producer state', async (_, byte) => {
  const test = await TestLog.open()
  for (const baseSequence of [0, 1, 2])
    await test.append('k', 1_000n, { producerId: 7n, producerEpoch: 0, baseSequence })
  test.disk.file(test.log.activeSegment.path)?.flipBit(batchBytes + byte, 4)
  // Truncation replays the log, as a startup after a crash does.
  await test.clock.drive(test.directory.truncate(test.log, 2n))
  expect(test.log.damage.isStateIncomplete).toBe(true)
  expect(test.lastStableOffset()).toBe(2n)
  expect([...test.state.producers.entries()]).toHaveLength(1)
})
