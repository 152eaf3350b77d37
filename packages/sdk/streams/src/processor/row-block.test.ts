import { DecodeError } from '@naru/base'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { BlockWriter } from './block-writer.ts'
import type { OutputRecord, TaskOptions } from './ports.ts'
import { blockOf, encodeBlock, noChannel, rowSizeOf, rowsOf } from './row-block.ts'

const bytes = fc.option(fc.uint8Array({ maxLength: 300 }).map((array) => Buffer.from(array)))
const near = (base: number) => fc.integer({ min: 0, max: 2 ** 29 }).map((it) => base + it)
const time = fc.oneof(near(1.8e12), fc.constantFrom(-1, 0, 0.1, Infinity), fc.maxSafeNat())
const header = fc.oneof(
  fc.record({ key: fc.string({ unit: 'grapheme' }), value: bytes }, { noNullPrototype: true }),
  fc.constant({ key: '\uFFFD', rawKey: Buffer.of(0xff), value: null }),
)
const row = fc.record({
  key: bytes,
  value: bytes,
  timestamp: fc.oneof(near(1.8e12), fc.maxSafeNat()),
  headers: fc.array(header, { maxLength: 2 }),
  mergeTime: time,
  time,
  originTopic: fc.integer({ min: -1, max: 2 ** 32 - 1 }),
  originPartition: fc.nat(),
  originOffset: fc.oneof(near(0), fc.maxSafeNat()),
})
const rows = fc.array(row, { minLength: 1, maxLength: 30 })

const read = (record: OutputRecord) => blockOf({ ...record, offset: 7n })!

it('a block returns its rows exactly, and is no larger than their sizes', async () => {
  await fc.assert(
    fc.property(rows, fc.constantFrom(noChannel, 0, 489), (written, channel) => {
      const block = read(encodeBlock('t', 0, channel, written))
      const times = channel === noChannel ? { mergeTime: undefined, time: undefined } : {}
      expect([...rowsOf(block)]).toEqual(
        written.map((it, index) => ({ ...it, ...times, offset: 7n, index })),
      )
      expect(block.bytes.length).toBeLessThanOrEqual(
        written.reduce((sum, it) => sum + rowSizeOf(it), 0),
      )
    }),
  )
})

it('a block with another number of rows than its header says is malformed', async () => {
  await fc.assert(
    fc.property(rows, fc.constantFrom(-1, 1), (written, change) => {
      const block = read(encodeBlock('t', 0, 0, written))
      expect(() => [...rowsOf({ ...block, length: block.length + change })]).toThrow(DecodeError)
    }),
  )
})

it('a writer keeps the order of each partition, and exceeds the limit only with one row', async () => {
  const placed = fc.array(fc.tuple(row, fc.nat(2)), { size: 'medium' })
  await fc.assert(
    fc.property(placed, fc.nat(10_000), (pairs, maxBytes) => {
      const sent: OutputRecord[] = []
      const collector = { send: (it: OutputRecord) => sent.push(it), maxBytesOf: () => maxBytes }
      const options = { collector, partition: 0, partitionCountOf: () => 3 }
      const writer = new BlockWriter('t', 0, options as unknown as TaskOptions)
      for (const [it, partition] of pairs) writer.add({ ...it, topic: 't', partition, writer })
      writer.send()
      for (const partition of [0, 1, 2]) {
        const blocks = sent.filter((it) => it.partition === partition).map(read)
        const expected = pairs.flatMap(([it, own]) => (own === partition ? { ...it } : []))
        expect(blocks.flatMap((block) => [...rowsOf(block)])).toMatchObject(expected)
        expect(blocks.filter((it) => it.length > 1 && it.bytes.length > maxBytes)).toEqual([])
      }
    }),
  )
})
