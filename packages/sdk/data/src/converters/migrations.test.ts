import { Decimal, type SchemaType, type Value } from '@naru/serdes'
import { describe, expect, it } from 'vitest'
import { compileDataCodec, type DataSchema, RegistryConverter, toFormatSchema } from '../index.ts'
import { FakeRegistry } from '../testing/fake-registry.ts'
import { comparable, struct } from '../testing/samples.ts'

type Columns = Record<string, readonly [DataSchema, Value]>

const text = (value: string) => [{ type: 'string' }, value] as const
const id = [{ type: 'int32' }, 1] as const

function row(columns: Columns, name = 'db.t.Value') {
  const entries = Object.entries(columns)
  return {
    schema: struct(Object.fromEntries(entries.map(([key, [schema]]) => [key, schema])), name),
    value: Object.fromEntries(entries.map(([key, [, value]]) => [key, value])),
  }
}

/** A new converter each time, as after a restart. */
function converterOf({ client }: FakeRegistry, schemaType: SchemaType, followMigrations = true) {
  return new RegistryConverter(client, { schemaType, isKey: false, followMigrations })
}

const revisions: Columns[] = [
  { id },
  { id, a: [{ type: 'string', optional: true }, 'added'] },
  { id, a: text('not null') },
  { id, a: text('a'), tags: [{ type: 'array', items: { type: 'string' } }, ['required']] },
  { id, renamed: text('renamed') },
  { id, renamed: [{ type: 'decimal', scale: 2 }, new Decimal('1.25')] },
  { id, renamed: [{ type: 'decimal', scale: 3 }, new Decimal('1.125')] },
  { id: text('another key') },
]

describe.each(['AVRO', 'JSON', 'PROTOBUF'] as const)('%s', (schemaType) => {
  it('follows every migration under the default compatibility', async () => {
    const registry = new FakeRegistry()
    const written = []
    for (const data of revisions.map((columns) => row(columns))) {
      const bytes = await converterOf(registry, schemaType).serialize('t', data)
      // The id is part of the bytes that select a key's partition.
      expect(await converterOf(registry, schemaType).serialize('t', data)).toEqual(bytes)
      written.push({ bytes, value: data.value })
    }
    for (const { bytes, value } of written) {
      const read = await converterOf(registry, schemaType).deserialize('t', bytes)
      expect(comparable(read.value)).toEqual(comparable(value))
    }
    expect(registry.versions[0]).toEqual(toFormatSchema(schemaType, row({ id }).schema))
  })

  it.each<[string, Partial<FakeRegistry>]>([
    ['its compatibility is set to BACKWARD', { config: { compatibility: 'BACKWARD' } }],
    ["the registry's compatibility is set to FULL", { level: 'FULL' }],
    ['its compatibilityGroup is set to major', { config: { compatibilityGroup: 'major' } }],
  ])('stops if %s, until the subject allows it', async (reason, settings) => {
    const registry = Object.assign(new FakeRegistry(), settings)
    await converterOf(registry, schemaType).serialize('t', row({ id }))
    const write = () => converterOf(registry, schemaType).serialize('t', row({ id: text('a') }))
    await expect(write()).rejects.toMatchObject({
      message: expect.stringContaining(`because ${reason}. Once its consumers are ready`),
      errorCode: undefined,
    })
    expect(registry.config).toEqual(settings.config)
    registry.config = { compatibility: 'NONE' }
    await write()
  })
})

it.each(['denied', 'ignored'] as const)('names the remedy if groups are %s', async (groups) => {
  const registry = Object.assign(new FakeRegistry(), { groups })
  await converterOf(registry, 'AVRO').serialize('t', row({ id }))
  await expect(converterOf(registry, 'AVRO').serialize('t', row({ b: id }))).rejects.toMatchObject({
    message: expect.stringMatching(/refuses compatibilityGroup.*to NONE/),
    status: 409,
  })
})

it('starts no group for another record, another format or another source', async () => {
  const registry = new FakeRegistry()
  await converterOf(registry, 'AVRO').serialize('t', row({ id }))
  await expect(
    converterOf(registry, 'AVRO').serialize('t', row({ id }, 'db.t.Envelope')),
  ).rejects.toThrow('another kind of record')
  await expect(converterOf(registry, 'JSON').serialize('t', row({ id }))).rejects.toThrow(
    'another kind of record',
  )
  await expect(
    converterOf(registry, 'AVRO', false).serialize('t', row({ b: id })),
  ).rejects.toMatchObject({ errorCode: 409 })
  expect(registry.config).toBeUndefined()
})

it('never shows a compiled Protobuf consumer one column in place of another', async () => {
  const registry = new FakeRegistry()
  const write = async (columns: Columns) =>
    (await converterOf(registry, 'PROTOBUF').serialize('t', row(columns))) as Buffer
  const first = { a: text('a'), b: text('b'), c: text('c') }
  await write(first)
  const compiled = await compileDataCodec(toFormatSchema('PROTOBUF', row(first).schema))
  const read = async (columns: Columns) => compiled.decode((await write(columns)).subarray(6))
  expect(await read({ b: text('b') })).toEqual({ a: '', b: 'b', c: '' })
  expect(await read({ d: text('d'), b: text('b') })).toEqual({ a: '', b: 'b', c: '' })
  expect(await read({ b: [{ type: 'bytes' }, Buffer.from('x')] })).toEqual({ a: '', b: '', c: '' })
})

it('gives a Protobuf field a new number when its unit changes', async () => {
  const { client, versions } = new FakeRegistry()
  const options = { schemaType: 'PROTOBUF', followMigrations: true, exactTypes: true } as const
  const write = (name?: string, isKey = false) =>
    new RegistryConverter(client, { ...options, isKey }).serialize(
      't',
      row({ at: [{ type: 'int64', name: name && `io.debezium.time.${name}` }, 1n] }),
    )
  const withoutUnit = await write()
  expect(await write('Timestamp', true)).toEqual(withoutUnit)
  await write('Timestamp')
  await write('MicroTimestamp')
  expect(versions.map(({ schema }) => /at = (\d)/.exec(schema)?.[1])).toEqual(['1', '1', '2'])
})

it('keeps a null array apart from an empty one in Protobuf', async () => {
  const registry = new FakeRegistry()
  const array = { type: 'array', items: { type: 'decimal', scale: 1 }, optional: true } as const
  const eventOf = (prices: Value) => {
    const { schema, value } = row({ prices: [array, prices], id })
    return row({ after: [schema, value] }, 'db.t.Envelope')
  }
  const plain = converterOf(registry, 'PROTOBUF')
  await plain.serialize('t', eventOf([]))
  const options = { schemaType: 'PROTOBUF', isKey: false, followMigrations: true } as const
  const writer = new RegistryConverter(registry.client, { ...options, nullArrays: true })
  for (const event of [null, [], [new Decimal('1.5')]].map(eventOf)) {
    const read = await plain.deserialize('t', await writer.serialize('t', event))
    expect(comparable(read.value)).toEqual(comparable(event.value))
    expect(JSON.stringify(read.schema)).not.toContain('is_null')
  }
  expect(registry.versions[1]?.schema).toMatch(/prices = 1.*id = 2.*__prices_is_null = 3/s)
})
