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

it('rejects a corrupt checkpoint', () => {
  const encoded = encodeCheckpoint(checkpoint)
  encoded[50] = (encoded[50] as number) ^ 1
  expect(decodeCheckpoint(encoded)).toBeUndefined()
})
