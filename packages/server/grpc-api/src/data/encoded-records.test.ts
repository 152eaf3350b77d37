// The oracles are the decoder of whole records, and protobufjs with the definitions in proto/.
import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader'
import { ByteReader, crc32c, type TimeSlicer } from '@naru/base'
import { SeededRandom } from '@naru/fakes'
import { protoDirectory } from '@naru/proto'
import { encodeBatch, readBatchHeader, recordRunsOf, recordsOf } from '@naru/records'
import { expect, it } from 'vitest'
import { encodeRuns, type RecordFields, recordOverheadBytes, takeRuns } from './encoded-records.ts'
import { consumerCodecs, recordFields } from './record-codecs.ts'

const definitions = loadSync('naru/v1/consumer.proto', {
  includeDirs: [protoDirectory],
  longs: String,
  arrays: true,
})
const service = definitions['naru.v1.ConsumerService'] as ServiceDefinition
const fetch = service['Fetch'] as MethodDefinition<object, FetchResponse>

interface FetchResponse {
  records: {
    offset: string
    timestampMs: string
    key?: Buffer
    value?: Buffer
    headers: { name: string; value?: Buffer }[]
  }[]
  packed?: { baseOffset?: string; index: Buffer; data: Buffer }
}

const unlimited = { maxRecords: Infinity, maxBytes: Infinity, allowsOversized: false }
const edges = [7, 28, 31, 32, 35, 42, 49, 53, 61].map((bits) => 2n ** BigInt(bits)).concat(0n)

function countingSlicer() {
  const slicer = { turns: 0, shouldYield: () => true, yield: async () => void slicer.turns++ }
  return slicer as typeof slicer & TimeSlicer
}

function batchOf(random: SeededRandom, baseOffset: bigint): Buffer {
  const bytes = () => {
    const size = random.pick([-1, 0, 1, 24, 25, 100, 127, 128, 300])
    return size < 0 ? null : Buffer.from(Array.from({ length: size }, (_, index) => size + index))
  }
  const invalid = Buffer.of(0x61, 0xff, 0xc3)
  const names = [{ key: '' }, { key: 'a' }, { key: 'éé' }, { key: `${invalid}`, rawKey: invalid }]
  const records = Array.from({ length: 1 + random.below(8) }, () => ({
    timestamp: random.pick(edges) + BigInt(random.below(9) - 4),
    key: bytes(),
    value: bytes(),
    headers: Array.from({ length: random.below(4) }, () => ({
      ...random.pick(names),
      value: bytes(),
    })),
  }))
  const compression = random.pick(['none', 'gzip'] as const)
  const batch = encodeBatch(records, { baseOffset, compression })
  const logAppendTime = random.pick([0, 0x08])
  batch.writeInt16BE(batch.readInt16BE(21) | logAppendTime, 21)
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
  return batch
}

function runsOf(batches: Buffer[], fromOffset = 0n, maxRecords = 3) {
  return batches.flatMap((batch) => [
    ...recordRunsOf(batch, readBatchHeader(batch), { fromOffset, maxRecords }),
  ])
}

/** Reads a response as record.proto tells a client to. */
function receive(fields: RecordFields) {
  const bounds = { nextOffset: 0n, highWatermark: 0n, logStartOffset: 0n, lastStableOffset: 0n }
  const sent = consumerCodecs.Fetch.response({ ...bounds, ...fields })
  const { records, packed } = fetch.responseDeserialize(Buffer.from(sent))
  if (packed === undefined) {
    return records.map(({ offset, timestampMs, key = null, value = null, headers }) => ({
      offset: BigInt(offset),
      timestamp: BigInt(timestampMs),
      key,
      value,
      headers: headers.map((header) => ({ key: header.name, value: header.value ?? null })),
    }))
  }
  expect(records).toEqual([])
  const { baseOffset = '0', index, data } = packed
  return Array.from({ length: index.length / 32 }, (_, row) => {
    const cell = (column: number) => index.readInt32LE(32 * row + 4 * column)
    const range = (column: number) =>
      cell(column) === -1 ? null : data.subarray(cell(column), cell(column + 1))
    const reader = new ByteReader(data, cell(5))
    const headers = Array.from({ length: cell(5) === -1 ? 0 : reader.varint() }, () => {
      const key = `${reader.bytes(reader.varint())}`
      const length = reader.varint()
      return { key, value: length === -1 ? null : reader.bytes(length) }
    })
    const offset = BigInt(baseOffset) + BigInt(cell(0))
    expect(row > 0 || offset === BigInt(baseOffset)).toBe(true)
    const timestamp = index.readBigInt64LE(32 * row + 24)
    return { offset, timestamp, key: range(1), value: range(3), headers }
  })
}

it.each([{ isPacked: false }, { isPacked: true }])(
  'a client reads every record once, however they are divided (%o)',
  async ({ isPacked }) => {
    const encoding = { isPacked, recordsField: recordFields.fetch }
    for (let seed = 1; seed <= 200; seed++) {
      const random = new SeededRandom(seed)
      let nextOffset = random.pick(edges) + 4n - BigInt(random.below(5))
      const batches = Array.from({ length: 1 + random.below(3) }, () => {
        const batch = batchOf(random, nextOffset)
        nextOffset = readBatchHeader(batch).lastOffset + random.pick([1n, 5n, 2n ** 31n - 3n])
        return batch
      })
      const stored = batches.flatMap((batch) => recordsOf(batch))
      const expected = stored.slice(random.below(stored.length)).map((record) => {
        return { ...record, headers: record.headers.map(({ key, value }) => ({ key, value })) }
      })
      const rest = runsOf(batches, expected[0]!.offset)
      const received = []
      while (rest.length > 0) {
        const maxRecords = 1 + random.below(20)
        const limits = { maxRecords, maxBytes: random.below(4_000), allowsOversized: true }
        const runs = takeRuns(rest, limits)
        const { firstOffset, offsetDeltas, slice } = await encodeRuns(
          runs,
          encoding,
          countingSlicer(),
        )
        const { length } = offsetDeltas
        const bytes = runs.reduce((sum, run) => sum + run.bytes.length, 0)
        expect(length, `seed ${seed}`).toBeLessThanOrEqual(maxRecords)
        if (length > 1)
          expect(bytes + length * recordOverheadBytes).toBeLessThanOrEqual(limits.maxBytes)
        const cut = 1 + random.below(length)
        const records = [...receive(slice(0, cut)), ...(cut < length ? receive(slice(cut)) : [])]
        const offsets = Array.from(offsetDeltas, (delta) => firstOffset + BigInt(delta))
        expect(
          records.map(({ offset }) => offset),
          `seed ${seed}`,
        ).toEqual(offsets)
        received.push(...records)
      }
      expect(received, `seed ${seed}`).toEqual(expected)
    }
  },
)

it('takes nothing if the first record is too large and may wait', () => {
  const batch = encodeBatch([{ timestamp: 0n, key: null, value: Buffer.alloc(100), headers: [] }])
  const rest = runsOf([batch])
  expect(takeRuns(rest, { ...unlimited, maxBytes: 100 })).toEqual([])
  expect(takeRuns(rest, unlimited)).toHaveLength(1)
})

it('converts a record with very many headers in many turns', async () => {
  const headers = Array.from({ length: 100_000 }, (_, index) => ({ key: `${index}`, value: null }))
  const batch = encodeBatch([{ timestamp: 0n, key: null, value: null, headers }])
  const slicer = countingSlicer()
  const encoding = { isPacked: false, recordsField: recordFields.fetch }
  const { slice } = await encodeRuns(runsOf([batch]), encoding, slicer)
  expect(slicer.turns).toBeGreaterThan(40)
  const names = receive(slice())[0]!.headers.map(({ key }) => key)
  expect(names.join()).toBe(headers.map(({ key }) => key).join())
})
