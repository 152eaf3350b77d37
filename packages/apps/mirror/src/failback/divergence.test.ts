import type { Client, FetchFrom } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import {
  assignOffset,
  encodeBatch,
  encodeMarker,
  fillerBatch,
  producerResetMarker,
} from '@naru/records'
import { expect, it } from 'vitest'
import { checksumAt } from '../logs.ts'
import { findDivergence } from './divergence.ts'

const at = { topic: 'orders', partition: 0 }

/** One offset per character: a record, `.` if compacted, `|` for a promotion, `_` if deleted. */
function logOf(text: string) {
  const batches = Array.from(text, (character, offset) => {
    const position = { baseOffset: BigInt(offset), leaderEpoch: 0 }
    if (character === '.') return fillerBatch({ ...position, lastOffsetDelta: 0 })
    const record = { key: null, value: Buffer.from(character), headers: [], timestamp: 1n }
    const batch = character === '|' ? encodeMarker(producerResetMarker, 1n) : encodeBatch([record])
    assignOffset(batch, 0, position)
    return batch
  })
  const bounds = { earliest: text.lastIndexOf('_') + 1, latest: text.length }
  const fetched: number[] = []
  const client = {
    offsets: async (_: string, bound: keyof typeof bounds) => new Map([[0, BigInt(bounds[bound])]]),
    [batchApi]: {
      logs: {
        async fetchBatches({ offset }: FetchFrom) {
          fetched.push(Number(offset))
          return {
            batches: batches[Number(offset)],
            nextOffset: offset + 1n,
            currentLeaderEpoch: 0,
          }
        },
      },
    },
  } as unknown as Client
  return { client, fetched }
}

/** `copied` is what the promotion has recorded, if anything. */
async function diverge(
  formerText: string,
  primaryText: string,
  copied?: string,
  tombstonesSince = 0,
) {
  const [former, primary] = [logOf(formerText), logOf(primaryText)]
  const endOffset = copied?.length ?? 0
  const checksum = copied && (await checksumAt(logOf(copied).client, at, BigInt(endOffset - 1)))
  const promoted = copied
    ? { endOffset, lastStableOffset: endOffset, ...(checksum && { checksum }) }
    : undefined
  const sides = { former: former.client, primary: primary.client, tombstonesSince }
  const divergence = await findDivergence({ ...at, ...sides, promoted, isCompacted: false })
  return { ...divergence, fetched: [...former.fetched, ...primary.fetched] }
}

it.each([
  ['both took writes', 'abcxy', 'abc|z', 'abc', 3, 2],
  ['only the primary took writes', 'abc', 'abc|z', 'abc', 3, 0],
  ['a batch was copied during the promotion', 'abcx', 'abc|z', 'ab', 3, 1],
  ['the former primary lost copied records', 'ab', 'abc|z', 'abc', 2, 0],
  ['the former primary replaced copied records', 'axyw', 'abc|z', 'abc', 1, 3],
  ['it replaced records that the primary has deleted', 'axyw', '____z', 'abc', 0, 4],
  ['the primary has deleted the common records', 'abcx', '____z', 'abc', 3, 1],
  ['both have compacted', 'ab.x', '.b.|z', 'abc', 3, 1],
  ['there is no record of the promotion', 'abcxz', 'abc|z', undefined, 3, 2],
  ['a gap hides the promotion', 'abc.z', 'abc|z', undefined, 3, 1],
  ['the copy was empty', 'xy', 'z', undefined, 0, 2],
])('finds the divergence if %s', async (_, former, primary, copied, offset, records) => {
  expect(await diverge(former, primary, copied)).toMatchObject({ offset, records })
})

// Every batch has the timestamp 1.
it.each([
  ['resumes if the promotion is newer than any expired tombstone', 'abc|.z', 1, 3],
  ['restarts if a tombstone written after the promotion may have expired', 'abc|.z', 2, 0],
  ['restarts if the time of the promotion is unknown', '____.z', 1, 0],
  ['restarts if it lacks records from before the promotion', 'abc.d|', 1, 0],
])('a compacted partition %s', async (_, primary, tombstonesSince, truncateTo) => {
  const divergence = await diverge('abc', primary, 'abc', tombstonesSince)
  expect(divergence).toMatchObject({ offset: 3, records: 0, truncateTo })
})

it('reads only the last common record', async () => {
  const { fetched } = await diverge('abcdefx', 'abcdef|z', 'abcdef')
  expect(Math.min(...fetched)).toBe(5)
})
