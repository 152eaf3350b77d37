import { ByteWriter } from '@naru/base'
import { apis, type ResponseOf } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type FetchedPartition, parseFetchResponses } from './fetch-response-parser.ts'
import { StreamParser } from './stream-parser.ts'

type Partition = ResponseOf<typeof apis.fetch>['responses'][number]['partitions'][number]

const record = { key: null, value: Buffer.alloc(300, 7), headers: [], timestamp: 0n }
/** Two batches: offsets 10 to 12, and offset 13. */
const batches = [
  encodeBatch([record, record, record], { baseOffset: 10n }),
  encodeBatch([record], { baseOffset: 13n }),
] as const
const stored = Buffer.concat(batches)

function partition(partitionIndex: number, fields: Partial<Partition>): Partition {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark: 14n,
    lastStableOffset: 14n,
    logStartOffset: 0n,
    divergingEpoch: null,
    currentLeader: null,
    snapshotId: null,
    abortedTransactions: null,
    preferredReadReplica: -1,
    records: stored,
    ...fields,
  }
}

/** Encodes a Fetch v4 response frame. */
function frameOf(partitions: Partition[]): Buffer {
  const writer = new ByteWriter()
  const responses = [{ topic: 'orders', topicId: '', partitions }]
  const response = { throttleTimeMs: 0, errorCode: 0, sessionId: 0, responses, nodeEndpoints: [] }
  writer.int32(0)
  writer.int32(1)
  apis.fetch.encodeResponse(writer, 4, response)
  const frame = Buffer.concat(writer.finishChunks())
  frame.writeInt32BE(frame.length - 4)
  return frame
}

it('parses Fetch responses regardless of chunk boundaries', async () => {
  const aborted = [{ producerId: 1n, firstOffset: 10n }]
  const frame = frameOf([
    partition(0, { abortedTransactions: aborted }),
    partition(1, { records: stored.subarray(0, batches[0].length + 70) }),
    partition(2, { records: stored.subarray(0, 20) }),
    partition(3, { records: null, errorCode: 6, highWatermark: -1n }),
  ])
  const common = { highWatermark: 14n, errorCode: 0 }
  const none = { records: 0, bytes: 0, nextOffset: undefined }
  const expected: FetchedPartition[] = [
    { partition: 0, ...common, records: 4, bytes: stored.length, nextOffset: 14n },
    { partition: 1, ...common, records: 3, bytes: batches[0].length, nextOffset: 13n },
    { partition: 2, ...common, ...none },
    { partition: 3, errorCode: 6, highWatermark: -1n, ...none },
  ]
  const stream = Buffer.concat([frame, frame])
  const sizes = fc.array(fc.integer({ min: 1, max: 900 }), { minLength: 1 })
  await fc.assert(
    fc.property(sizes, (chunkSizes) => {
      const parsed: (FetchedPartition | 'end')[] = []
      const responses = parseFetchResponses({
        partition: (entry) => parsed.push(entry),
        end: () => parsed.push('end'),
      })
      const parser = new StreamParser(responses)
      for (let position = 0, chunkIndex = 0; position < stream.length; chunkIndex++) {
        const size = chunkSizes[chunkIndex % chunkSizes.length] as number
        parser.push(stream.subarray(position, position + size))
        position += size
      }
      expect(parsed).toEqual([...expected, 'end', ...expected, 'end'])
    }),
  )
})
