import { encodeBatch } from '@naru/records'
import { describe, expect, it } from 'vitest'
import {
  decodeRoundEntries,
  decodeRoundHeader,
  encodeRound,
  type PlannedEntry,
  roundSize,
  tableBytesOf,
} from './journal-round.ts'

const runId = Buffer.alloc(16, 7)
const location = { runId, fileNumber: 3, position: 8192 }

function entry(log: number, baseOffset: bigint): PlannedEntry {
  const records = [{ key: null, value: Buffer.alloc(100, log), headers: [], timestamp: 1n }]
  const batch = encodeBatch(records, { baseOffset, leaderEpoch: 0 })
  return {
    kind: 'append',
    logId: Buffer.alloc(16, log),
    baseOffset,
    nextOffset: baseOffset + 1n,
    segmentBaseOffset: 0n,
    position: 500,
    lengthBytes: batch.length,
    leaderEpoch: 0,
    buffers: [batch],
  }
}

function round(entries: readonly PlannedEntry[]): Buffer {
  const lengthBytes = roundSize(entries)
  const bytes = Buffer.alloc(lengthBytes)
  encodeRound(bytes, { ...location, lsn: 9n, durableLsn: 8n, lengthBytes }, entries)
  return bytes
}

describe('journal round', () => {
  const entries = Array.from({ length: 20 }, (_, index) => entry(index, BigInt(index * 5)))

  it('reads the table size from the first page, and rejects payload pages and other runs', () => {
    const page = round(entries).subarray(0, 4096)
    expect(tableBytesOf(page, runId)).toBe(56 + 20 * 72)
    expect(tableBytesOf(page, Buffer.alloc(16, 8))).toBeUndefined()
    expect(tableBytesOf(Buffer.alloc(4096, 0xff), runId)).toBeUndefined()
  })

  it('is rejected when any header or table byte is corrupt', () => {
    for (let position = 0; position < 56 + entries.length * 72; position++) {
      const bytes = round(entries)
      bytes[position] = (bytes[position] as number) ^ 0x10
      expect(decodeRoundHeader(bytes, 0, location), `byte ${position}`).toBeUndefined()
    }
  })

  it('round-trips through encode and decode', () => {
    const bytes = round(entries)
    const header = decodeRoundHeader(bytes, 0, location)
    expect(header).toMatchObject({ lsn: 9n, durableLsn: 8n, entryCount: 20 })
    const decoded = decodeRoundEntries(bytes, header as NonNullable<typeof header>)
    expect(decoded?.map(({ baseOffset }) => baseOffset)).toEqual(entries.map((e) => e.baseOffset))
    expect(decoded?.[4]?.payload).toEqual(entries[4]?.buffers[0])
    expect(bytes.length % 4096).toBe(0)
  })

  it('is rejected when the low bit of a header or table byte flips', () => {
    const encoded = round(entries)
    for (let position = 0; position < 56 + 20 * 72; position += 13) {
      const bytes = Buffer.from(encoded)
      bytes[position] = (bytes[position] as number) ^ 1
      expect(decodeRoundHeader(bytes, 0, location), `byte ${position}`).toBeUndefined()
    }
  })

  it('yields no entries when a payload is torn', () => {
    const bytes = round(entries)
    const header = decodeRoundHeader(bytes, 0, location) as NonNullable<
      ReturnType<typeof decodeRoundHeader>
    >
    bytes.fill(0, 56 + 20 * 72 + 700, 56 + 20 * 72 + 720)
    expect(decodeRoundEntries(bytes, header)).toBeUndefined()
  })

  it('yields no entries when any payload byte is corrupt', () => {
    const singleEntry = [entry(1, 5n)]
    const encoded = round(singleEntry)
    const header = decodeRoundHeader(encoded, 0, location) as NonNullable<
      ReturnType<typeof decodeRoundHeader>
    >
    for (
      let position = 56 + 72;
      position < 56 + 72 + (singleEntry[0]?.lengthBytes ?? 0);
      position++
    ) {
      const bytes = Buffer.from(encoded)
      bytes[position] = (bytes[position] as number) ^ (1 << (position % 8))
      expect(decodeRoundEntries(bytes, header), `byte ${position}`).toBeUndefined()
    }
  })

  it('is rejected when the run id, file or position does not match', () => {
    const bytes = round(entries)
    expect(decodeRoundHeader(bytes, 0, { ...location, runId: Buffer.alloc(16) })).toBeUndefined()
    expect(decodeRoundHeader(bytes, 0, { ...location, fileNumber: 4 })).toBeUndefined()
    expect(decodeRoundHeader(bytes, 0, { ...location, position: 4096 })).toBeUndefined()
  })
})
