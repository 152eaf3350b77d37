import { encodeBatch, encodeMarker, producerResetMarker, readBatchHeader } from '@naru/records'
import { expect, it } from 'vitest'
import { findFork } from './fork.ts'

/** `r` is a record, `a` and `c` abort and commit, `|` is a reset marker, and `-` is deleted. */
function forkIn(log: string, storedEnd: bigint | undefined, kafkaEnd: bigint) {
  const encode = (kind: string) => {
    if (kind === 'r') return encodeBatch([{ key: null, value: null, headers: [], timestamp: 1n }])
    const marker = { ...producerResetMarker, producerId: 7n, isCommit: kind === 'c' }
    return encodeMarker(kind === '|' ? producerResetMarker : marker, 1n)
  }
  return findFork({
    retained: { from: BigInt(log.lastIndexOf('-') + 1), to: BigInt(log.length) },
    storedEnd,
    kafkaEnd,
    async *batchesIn({ from, to }) {
      for (let offset = from; offset < to; offset++) {
        const bytes = encode(log.charAt(Number(offset)))
        bytes.writeBigInt64BE(offset)
        yield { bytes, header: readBatchHeader(bytes) }
      }
    },
  })
}

it.each([
  ['an ordinary promotion', 'rrr|rr', 3n, 3n, 4, 3],
  ['an empty partition', '', 0n, 0n, 0, 0],
  ['an empty partition that both clusters have written since', 'rrr', 0n, 2n, 0, 0],
  ['an empty partition whose first record is deleted', '-r', 0n, 0n, 0, 0],
  ['an empty partition and no stored end', 'rr', undefined, 0n, 0, 0],
  ['first batches that arrived after the end was stored', 'rr|r', 0n, 2n, 3, 2],
  ['batches that arrived after the end was stored', 'rrarc|r', 1n, 9n, 6, 5],
  ['transactions that the promotion aborted', 'rraa|r', 2n, 2n, 5, 2],
  ['a repeated promotion', 'r||r', 1n, 1n, 2, 1],
  ['a promotion without a worker', '-rr|r', undefined, 5n, 4, 3],
  ['a deleted marker', '-----rr', 2n, 9n, 3, 2],
  ['a deleted marker and no stored end', '-----rr', undefined, 2n, 3, 2],
])('finds the fork after %s', async (_, log, storedEnd, kafkaEnd, source, target) => {
  expect(await forkIn(log, storedEnd, kafkaEnd)).toEqual({ source, target })
})

it('rejects a log that has lost its marker to a restore', async () => {
  await expect(forkIn('rrrr', 2n, 2n)).rejects.toThrow('no promotion marker from offset 2')
})
