import { SimulatedClock } from '@naru/fakes'
import {
  type CompressionType,
  compressionOf,
  compressionTypes,
  createCompressor,
  encodeBatch,
  readBatchHeader,
  recordsOf,
  withCompression,
} from '@naru/records'
import { assert, expect, it, vi } from 'vitest'
import { appendInOrder, clientOrigin, type ProduceResult } from '../records/append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { offsetForTimestamp } from './timestamp-lookup.ts'

const value = Buffer.alloc(1_000_000, 'naru')
const records = [1n, 2n, 3n, 4n, 5n].map((timestamp) => ({
  key: null,
  value,
  headers: [],
  timestamp,
}))
const large = (compression: CompressionType) => encodeBatch(records, { compression })
const small = () => encodeBatch([{ key: null, value: null, headers: [], timestamp: 0n }])

async function startLeader(compressionType = 'producer', maxMessageBytes = 8 << 20) {
  const clock = new SimulatedClock()
  const { replica } = await clock.drive(startReplica(clock, { ...assignment, leader: 1 }))
  replica.config = { ...replica.config, compressionType, maxMessageBytes }
  // zlib works in real time, so there is no bound on the simulated steps.
  const drive = <T>(promise: Promise<T>) => clock.drive(promise, Number.POSITIVE_INFINITY)
  const send = (bytes: Buffer) =>
    new Promise<ProduceResult>((resolve) =>
      appendInOrder(
        replica,
        { bytes, origin: clientOrigin, produceVersion: 9, acks: 0, timeoutMs: 0 },
        resolve,
      ),
    )
  return { clock, drive, replica, send }
}

it.each(compressionTypes)('streams a large %s batch, in order with later ones', async (type) => {
  const { drive, replica, send } = await startLeader()
  const results = Promise.all([small(), large(type), small()].map(send))
  expect(replica.log.logEndOffset).toBe(1n)
  expect((await drive(results)).map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 6n])
  expect(await drive(offsetForTimestamp(replica, 4n, 7n))).toMatchObject({ offset: 4n })
})

it.each(compressionTypes)('rejects a large %s batch that is truncated', async (type) => {
  const { drive, send } = await startLeader()
  const batch = large(type)
  const truncated = withCompression(readBatchHeader(batch), type, [batch.subarray(61, -3)])
  const [first, second] = await drive(Promise.all([send(truncated), send(small())]))
  expect([first.error.name, second.baseOffset]).toEqual(['INVALID_RECORD', 0n])
})

it.each(compressionTypes)('recompresses a large batch to %s', async (type) => {
  const { drive, replica, send } = await startLeader(type === 'none' ? 'uncompressed' : type)
  await drive(send(large(type === 'lz4' ? 'zstd' : 'lz4')))
  const stored = await drive(
    replica.log.read({ offset: 0n, upTo: 5n, maxBytes: 1, minOneBatch: true }),
  )
  expect(compressionOf(readBatchHeader(stored).attributes)).toBe(type)
  expect(recordsOf(stored).filter((record) => record.value?.equals(value))).toHaveLength(5)
})

it('rejects a batch that recompression makes too large', async () => {
  const { drive, send } = await startLeader('uncompressed', 1 << 20)
  expect((await drive(send(large('zstd')))).error.name).toBe('MESSAGE_TOO_LARGE')
})

it('rejects a batch that decompresses to more than any broker accepts', async () => {
  const { drive, send } = await startLeader()
  // A record of 2^30 bytes, whose key has 2^29.
  const start = Buffer.from('80808080080000008080808004', 'hex')
  const lz4 = createCompressor('lz4')
  assert('blocksOf' in lz4)
  const blocks = Array<Buffer>(270).fill(Buffer.concat([...lz4.blocksOf(value)]))
  const frame = [lz4.header!, ...lz4.blocksOf(start), ...blocks, lz4.trailer!]
  const result = await drive(send(withCompression(readBatchHeader(small()), 'lz4', frame)))
  expect(result.error.name).toBe('MESSAGE_TOO_LARGE')
})

/** The limit of the test broker. */
const maxBatchBytes = 64 << 20

/** Equal records, each of which takes 13 bytes besides its value. The first takes the rest. */
function batchOfSize(contentBytes: number, compression: CompressionType, count = 4): Buffer {
  const records = Array.from({ length: count }, (_, index) => {
    const size = Math.floor(contentBytes / count) + (index === 0 ? contentBytes % count : 0)
    return { key: null, value: Buffer.alloc(size - 13), headers: [], timestamp: 1n }
  })
  return encodeBatch(records, { compression })
}

it.each(compressionTypes)('rejects a %s record that gRPC readers could not get', async (type) => {
  const { drive, send } = await startLeader('producer', maxBatchBytes)
  const { message } = await drive(send(batchOfSize(maxBatchBytes / 2 + 5, type, 1)))
  expect(message).toMatch(/^Record must decompress to at most 33554432 bytes, got 33554433; /)
})

it.each(compressionTypes)('accepts a %s batch up to the limit of the broker', async (type) => {
  const { drive, replica, send } = await startLeader('producer', 2 * maxBatchBytes)
  const tooLarge = await drive(send(batchOfSize(maxBatchBytes + 1, type)))
  expect(tooLarge.error.name).toBe('MESSAGE_TOO_LARGE')
  expect(tooLarge.message).toMatch(/at most 67108864 bytes, got 67108865; .*memory limit/)
  replica.config = { ...replica.config, segmentBytes: 2 * maxBatchBytes }
  expect((await drive(send(batchOfSize(maxBatchBytes, type)))).baseOffset).toBe(0n)
})

it('defers small batches once the time slice of the event-loop tick is exhausted', async () => {
  const { clock, drive, replica, send } = await startLeader()
  const first = send(small())
  const slow = vi.spyOn(clock, 'monotonic').mockReturnValue(clock.monotonic() + 100)
  const second = send(small())
  slow.mockRestore()
  const results = Promise.all([first, second, send(small())])
  expect(replica.log.logEndOffset).toBe(1n)
  expect((await drive(results)).map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 2n])
})
