import { crc32c } from '@naru/base'
import { expect, it } from 'vitest'
import { type DirectoryCheckpoint, decodeCheckpoint, encodeCheckpoint } from './checkpoint.ts'

const checkpoint: DirectoryCheckpoint = {
  previousRuns: [],
  runId: Buffer.alloc(16, 1),
  first: { lsn: 40n, fileNumber: 2, position: 8192 },
  durableLsn: 44n,
  isClean: false,
  hasMissingLogs: true,
  logs: [
    {
      logId: Buffer.alloc(16, 3),
      endOffset: 9n,
      segmentBaseOffset: 5n,
      position: 700,
      coveredLsn: 39n,
      logStartOffset: 2n,
      cleanOffset: 1n,
      compactedOffset: 0n,
      flushMode: 'never',
      isCorrupt: true,
      isResetting: false,
    },
  ],
}

it('round-trips a checkpoint with previous runs', () => {
  const first = { lsn: 30n, fileNumber: 1, position: 4096 }
  const previousRuns = [{ runId: Buffer.alloc(16, 2), first, endLsn: 40n }]
  const encoded = encodeCheckpoint({ ...checkpoint, previousRuns })
  expect(decodeCheckpoint(encoded)).toEqual({ ...checkpoint, previousRuns })
})

it('round-trips a checkpoint without previous runs, in the shorter format', () => {
  const encoded = encodeCheckpoint(checkpoint)
  expect(encoded.toString('latin1', 0, 4)).toBe('NCK2')
  expect(decodeCheckpoint(encoded)).toEqual(checkpoint)
})

const file = encodeCheckpoint(checkpoint)
const copyBytes = (file.length - 4096 - 4) / 2

it('survives a flipped bit in any byte', () => {
  for (const [position, byte] of file.entries()) {
    const damaged = Buffer.from(file).fill(byte ^ (1 << (position % 8)), position, position + 1)
    expect(decodeCheckpoint(damaged)).toEqual(checkpoint)
  }
})

it('survives the loss of either page', () => {
  expect(decodeCheckpoint(Buffer.from(file).fill(0, 0, 4096))).toEqual(checkpoint)
  expect(decodeCheckpoint(file.subarray(0, 4096))).toEqual(checkpoint)
})

it('rejects a checkpoint whose copies are both corrupt', () => {
  expect(decodeCheckpoint(Buffer.from(file).fill(0, 50, file.length - 50))).toBeUndefined()
})

it('rejects intact copies that differ, since either may be stale', () => {
  const stale = encodeCheckpoint({ ...checkpoint, durableLsn: 43n }).subarray(0, 4096)
  expect(decodeCheckpoint(Buffer.concat([stale, file.subarray(4096)]))).toBeUndefined()
})

it('reads the single copy of the baseline, and ends with the CRC that the baseline checks', () => {
  for (const bytes of [file, file.subarray(0, copyBytes)]) {
    expect(bytes.readUInt32BE(bytes.length - 4)).toBe(crc32c(bytes.subarray(0, -4)))
    expect(decodeCheckpoint(bytes)).toEqual(checkpoint)
  }
})
