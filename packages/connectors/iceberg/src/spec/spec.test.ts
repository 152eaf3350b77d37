import { Temporal } from '@naru/data'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { AvroWriter, record, required } from './avro.ts'
import {
  compareLiterals,
  fromTwosComplement,
  prefixOf,
  twosComplement,
  upperBoundOf,
} from './literals.ts'
import { type DataFile, ManifestFormat } from './manifest.ts'
import { decodeManifestList } from './manifest-list.ts'
import { checkMetadata } from './metadata.ts'
import { bindSpec, parsePartitionTerms, partitionKey, specOf } from './partitioning.ts'
import { type Literal, parsePrimitive, type Schema } from './schema.ts'
import { transformOf } from './transforms.ts'

const apply = (name: string, type: string, value: Literal) =>
  transformOf(name, parsePrimitive(type))?.apply(value)
const sync = Buffer.alloc(16)

describe('transforms', () => {
  // The examples of the table spec, Appendix B.
  it.each<[string, Literal, number]>([
    ['int', 34, 2017239379],
    ['long', 34n, 2017239379],
    ['decimal(4, 2)', 1420n, -500754589],
    ['date', 17486, -653330422],
    ['time', 81_068_000_000n, -662762989],
    ['timestamp', 1_510_871_468_000_000n, -2047944441],
    ['string', 'iceberg', 1210000089],
    ['uuid', Buffer.from('f79c3e09677c4bbda4793f349cb785e7', 'hex'), 1488055340],
    ['binary', Buffer.of(0, 1, 2, 3), -188683207],
  ])('bucket hashes a %s as the spec does', (type, value, hash) => {
    expect(apply('bucket[2147483647]', type, value)).toBe(hash & 0x7fff_ffff)
  })

  it('count years, months, days and hours as the calendar does, also before 1970', async () => {
    const micros = fc.bigInt(-(10n ** 17n), 10n ** 17n)
    const nearMidnight = fc
      .tuple(fc.bigInt(-999n, 999n), fc.bigInt(-1n, 1n))
      .map(([days, offset]) => days * 86_400_000_000n + offset)
    const epoch = new Temporal.PlainDate(1970, 1, 1)
    await fc.assert(
      fc.property(fc.oneof(micros, nearMidnight), (value) => {
        const time = new Temporal.ZonedDateTime(value * 1000n, 'UTC')
        const days = epoch.until(time.toPlainDate()).days
        const years = time.year - 1970
        const expected = [years, years * 12 + time.month - 1, days, days * 24 + time.hour]
        const names = ['year', 'month', 'day', 'hour']
        expect(names.map((name) => apply(name, 'timestamptz', value))).toEqual(expected)
        expect(apply('month', 'date', days)).toBe(expected[1])
      }),
    )
  })

  it('truncate rounds down, counts code points, and never wraps around', () => {
    expect([-1, 0, 19].map((value) => apply('truncate[10]', 'int', value))).toEqual([-10, 0, 10])
    expect(apply('truncate[50]', 'decimal(9, 2)', 1065n)).toBe(1050n)
    expect(apply('truncate[2]', 'string', '😀😁😂')).toBe('😀😁')
    expect(() => apply('truncate[10]', 'int', -(2 ** 31))).toThrow('out of range')
  })
})

describe('bounds', () => {
  const unit = fc.constantFrom('a', 'é', '\ud7ff', '\uffff', '😀', '\u{10ffff}')
  const bytes = fc.array(fc.constantFrom(0, 0xfe, 0xff)).map((array) => Buffer.from(array))

  it('enclose a string or binary value after truncation', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(fc.string({ unit }), bytes),
        fc.integer({ min: 1, max: 4 }),
        (value, length) => {
          const upper = upperBoundOf(value, length) ?? value
          expect(compareLiterals(prefixOf(value, length), value)).toBeLessThanOrEqual(0)
          expect(compareLiterals(upper, value)).toBeGreaterThanOrEqual(0)
          if (typeof upper === 'string') expect(upper.isWellFormed()).toBe(true)
        },
      ),
    )
  })

  it('order strings by code point, and the zeros by sign', () => {
    expect([compareLiterals('\uffff', '😀'), compareLiterals(-0, 0)]).toEqual([-1, -1])
  })

  it("encode decimals in the shortest two's complement", async () => {
    const hex = [127n, 128n, -128n, -129n].map((value) => twosComplement(value).toString('hex'))
    expect(hex).toEqual(['7f', '0080', '80', 'ff7f'])
    await fc.assert(
      fc.property(fc.bigInt(), (value) => fromTwosComplement(twosComplement(value)) === value),
    )
  })
})

const schema: Schema = {
  type: 'struct',
  'schema-id': 0,
  fields: ['long', 'decimal(20, 2)', 'string', 'double', 'timestamptz'].map((type, index) => ({
    id: index + 1,
    name: `c ${index}`,
    required: false,
    type,
  })),
}

describe('partition specs', () => {
  it("are parsed from the Java sink's syntax", () => {
    const terms = parsePartitionTerms('c 2, days(c 4),bucket(c 0, 8) , truncate(c 2,3)') ?? []
    expect(specOf(terms, schema).fields.map(({ name, transform }) => [name, transform])).toEqual([
      ['c 2', 'identity'],
      ['c 4_day', 'day'],
      ['c 0_bucket', 'bucket[8]'],
      ['c 2_trunc', 'truncate[3]'],
    ])
    for (const text of ['week(a)', 'bucket(a)', 'bucket(a, 0)', 'a,', 'day(a'])
      expect(parsePartitionTerms(text), text).toBeUndefined()
  })

  it.each(['zorder', 'hour'])('reject the transform %s of a long by name', (transform) => {
    expect(() => specOf([{ column: 'c 0', transform }], schema)).toThrow(
      `cannot apply ${transform} to the long column c 0`,
    )
  })

  it('have distinct keys for distinct partitions', () => {
    const partitions = [
      [null, 'a'],
      ['null', 'a'],
      ['a,', ''],
      ['a', ','],
      [0, ''],
      [-0, ''],
    ]
    expect(new Set(partitions.map(partitionKey)).size).toBe(partitions.length)
  })
})

describe('manifests', () => {
  const spec = specOf(parsePartitionTerms('c 0, c 1, c 2, c 3') ?? [], schema)
  const format = new ManifestFormat(schema, bindSpec(spec, schema))
  const int64 = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)
  const partition = fc.tuple(
    fc.option(int64),
    fc.option(int64),
    fc.option(fc.string()),
    fc.double(),
  )

  it('keep partitions and 64-bit ids exact, and summarize the partitions', async () => {
    const property = fc.property(int64, fc.array(partition), async (id, partitions) => {
      const entries = partitions.map((partition) => ({
        status: 0 as const,
        snapshot_id: id,
        sequence_number: id,
        file_sequence_number: null,
        data_file: {
          content: 0,
          file_format: 'PARQUET',
          file_path: 'a',
          partition,
          record_count: 2n,
          file_size_in_bytes: id,
        } as unknown as DataFile,
      }))
      const { bytes, rows, partitions: summaries } = await format.encode(entries, sync)
      expect(await Array.fromAsync(format.decode(bytes))).toMatchObject(entries)
      expect(rows[0]).toBe(BigInt(2 * entries.length))
      const longs = partitions.flatMap(([value]) => value ?? []).sort((a, b) => Number(a - b))
      expect(summaries[0]?.contains_null).toBe(longs.length < partitions.length)
      expect(summaries[0]?.lower_bound?.readBigInt64LE()).toBe(longs[0])
      expect(summaries[0]?.upper_bound?.readBigInt64LE()).toBe(longs.at(-1))
    })
    await fc.assert(property, { numRuns: 30 })
  })

  it('are read from a list of format version 1, whose fields have other names', async () => {
    const fields = [
      [500, 'string', 'm.avro'],
      [501, 'long', 9n],
      [502, 'int', 1],
      [503, 'long', 2n ** 62n + 1n],
      ...[504, 505, 506].map((id) => [id, 'int', id] as const),
      ...[512, 513, 514].map((id) => [id, 'long', BigInt(id)] as const),
    ] as const
    const avroFields = fields.map(([id, type]) => required(id, `f${id}`, type))
    const writer = new AvroWriter(record('manifest_file', avroFields), {}, sync)
    writer.add(Object.fromEntries(fields.map(([id, , value]) => [`f${id}`, value])))
    expect(await decodeManifestList(writer.finish())).toMatchObject([
      {
        added_snapshot_id: 2n ** 62n + 1n,
        added_files_count: 504,
        content: 0,
        sequence_number: 0n,
      },
    ])
  })
})

it.each([1, 3])('a table of format version %i is rejected', (version) => {
  expect(() => checkMetadata('db.t', { 'format-version': version })).toThrow(
    `The format-version of table db.t must be 2, got ${version}`,
  )
})
