import { Decimal, type StructSchema } from '@naru/data'
import { describe, expect, it, vi } from 'vitest'
import { currentSchema, type Update } from '../spec/metadata.ts'
import { columnsOf } from '../spec/schema.ts'
import { Harness } from '../testing/harness.ts'

const evolving = { 'iceberg.tables.evolve-schema-enabled': 'true' }
const props = 'iceberg.tables.auto-create-props.'
const ids = (count: number, first = 0) => Array.from({ length: count }, (_, index) => first + index)
const records = (count: number, first = 0) => ids(count, first).map((id) => ({ id }))
const messages = ({ errors }: Harness) => errors.map(({ message }) => message)

function describeColumns({ catalog }: Harness): string[] {
  return columnsOf(currentSchema(catalog.metadataOf('db.t'))).map(
    ({ id, path, type, required }) =>
      `${id} ${path} ${typeof type === 'string' ? type : type.type}${required ? '!' : ''}`,
  )
}

function alter({ catalog }: Harness, ...updates: Update[]): void {
  catalog.apply('db.t', { requirements: [], updates })
}

describe('offsets', () => {
  it('reach the group only after the commit has been read back', async () => {
    const harness = new Harness({ 'iceberg.control.commit.interval-ms': '1000' })
    const task = await harness.start()
    harness.produce(records(3))
    const after = async (ms: number) => {
      harness.clock.timeMs += ms
      await task.poll()
      await task.commitOffsets()
      return [(await harness.idsOf()).length, harness.committed[0]]
    }
    expect([await after(0), await after(1000), await after(2000)]).toEqual([
      [0, 0n],
      [3, 0n],
      [3, 3n],
    ])
    expect(harness.catalog.metadataOf('db.t').properties).toEqual({
      'naru.history.sink.first': 'events:0=0',
      'naru.offsets.sink.first': 'events:0=3',
    })
  })

  it('start again for a recreated topic', async () => {
    const harness = new Harness()
    harness.produce(records(2))
    const task = await harness.start()
    await task.poll()
    harness.topicId = 'second'
    harness.logs[0] = []
    harness.produce(records(5, 2))
    await expect(task.poll()).rejects.toThrow('The topic events was deleted and recreated')
    await expect(task.commitOffsets()).rejects.toThrow('recreated')
    await (await harness.start()).poll()
    expect(await harness.idsOf()).toEqual(ids(7))
  })

  it('fail the task if the log has lost records that the table has', async () => {
    const harness = new Harness()
    await harness.write(records(3))
    const task = await harness.start()
    task.positions.set(0, 1n)
    await expect(task.poll()).rejects.toThrow('The offset of events-0 must be above 2, got 1')
  })

  it.each([
    {},
    {
      'iceberg.tables': '',
      'iceberg.tables.dynamic-enabled': 'true',
      'iceberg.tables.route-field': 'to',
    },
  ])('of an earlier history do not skip the records of a restored cluster %#', async (config) => {
    const harness = new Harness(config)
    await harness.write([{ id: 0, to: 'db.t' }])
    harness.history = 1
    harness.committed[0] = 0n
    await expect(harness.write([])).rejects.toThrow('Offset 1 was lost')
  })

  it('are kept apart for two connectors', async () => {
    const harness = new Harness()
    await harness.write(records(2))
    await (await harness.start([0], 'other')).poll()
    expect(await harness.idsOf()).toEqual([0, 0, 1, 1])
  })

  it('fence a zombie, which deletes its files', async () => {
    const harness = new Harness({ 'iceberg.control.commit.interval-ms': '1000' })
    harness.produce(records(2))
    const zombie = await harness.start()
    await zombie.poll()
    await harness.write(records(1, 2))
    const before = [...harness.catalog.objects.keys()]
    await expect(zombie.close()).rejects.toThrow('Another writer has changed the offsets of db.t')
    expect([...harness.catalog.objects.keys()]).toEqual(before)
  })
})

describe('schemas', () => {
  it('grow with schemaless records, at any depth', async () => {
    const harness = new Harness(evolving)
    await harness.write([
      { id: 1, tags: [], user: { name: 'a', age: null } },
      { id: 2, tags: [{ k: 1 }, { k: 0.5, v: 'x' }], user: { age: 3 } },
      { id: 3, 'a.b': new Decimal('0.12345678901234567890') },
      { id: 4.5, extra: true },
    ])
    expect(describeColumns(harness)).toEqual([
      '1 id long',
      '2 user struct',
      '3 user.name string',
      '5 user.age long',
      '4 tags list',
      '6 tags.element struct',
      '7 tags.element.k double',
      '8 tags.element.v string',
      '9 a.b decimal(38, 19)',
    ])
    expect(await harness.idsOf()).toEqual([1, 2, 3])
    expect(messages(harness)).toEqual(['The long column id cannot hold the number value exactly'])
  })

  it('follow the schema of the records', async () => {
    const harness = new Harness(evolving)
    const struct = (fields: Record<string, StructSchema['fields'][number]['schema']>) =>
      ({
        type: 'struct',
        fields: Object.entries(fields).map(([name, schema]) => ({ name, schema })),
      }) as const
    const first = struct({ id: { type: 'int32' }, f: { type: 'float32' }, s: { type: 'string' } })
    await harness.write([{ id: 1, f: 0.1, s: 'a' }], first)
    expect(describeColumns(harness)).toEqual(['1 id int!', '2 f float!', '3 s string!'])
    const second = struct({
      id: { type: 'int64' },
      f: { type: 'float64' },
      s: { type: 'string', optional: true, default: 'none' },
      at: { type: 'int64', name: 'io.debezium.time.MicroTimestamp' },
    })
    await harness.write([{ id: 2n ** 40n, f: 0.1, s: null, at: 1000n }], second)
    expect(describeColumns(harness)).toEqual([
      '1 id long!',
      '2 f double!',
      '3 s string',
      '4 at timestamp',
    ])
    expect((await harness.catalog.rowsOf('db.t'))[0]).toMatchObject({ f: 0.1, s: null })
  })

  it('are not appended again when a source repeats them', async () => {
    const harness = new Harness()
    for (const [id, value] of ['repeat', 'absent', 'new'].entries()) {
      const headers = [{ key: '__naru.reread', schema: null, value }]
      harness.send({ value: { schema: null, value: { id } }, headers })
    }
    await (await harness.start()).poll()
    expect(await harness.idsOf()).toEqual([2])
    expect(harness.dropped).toHaveLength(2)
  })

  it('reject a field without a column, until another writer adds one', async () => {
    const harness = new Harness()
    harness.produce([{ id: 1 }, { id: 2, note: 'x' }, { id: 3, note: null }, null, 'text'])
    const task = await harness.start()
    await task.poll()
    expect(messages(harness)).toEqual([
      'The table has no column for the field note',
      'The value of a record must be a struct or object, got string',
    ])
    expect(harness.dropped).toEqual(['it is a tombstone'])
    const { fields } = currentSchema(harness.catalog.metadataOf('db.t'))
    const note = { id: 2, name: 'note', required: false, type: 'string' }
    const schema = { type: 'struct', 'schema-id': 1, fields: [...fields, note] } as const
    alter(
      harness,
      { action: 'add-schema', schema, 'last-column-id': 2 },
      { action: 'set-current-schema', 'schema-id': -1 },
    )
    harness.produce([{ id: 4, note: 'y' }])
    await task.poll()
    expect(await harness.idsOf()).toEqual([1, 3, 4])
  })

  it('restart a task whose files have a column that was dropped meanwhile', async () => {
    const harness = new Harness({ 'iceberg.control.commit.interval-ms': '1000' })
    harness.produce([{ id: 1 }])
    const task = await harness.start()
    await task.poll()
    const fields = [{ id: 2, name: 'id', required: false, type: 'long' }]
    alter(
      harness,
      {
        action: 'add-schema',
        schema: { type: 'struct', 'schema-id': 1, fields },
        'last-column-id': 2,
      },
      { action: 'set-current-schema', 'schema-id': -1 },
    )
    await expect(task.close()).rejects.toThrow('Another writer has changed the columns of db.t')
  })

  it('match fields by the name mapping and in any case, and extend the mapping', async () => {
    const mapping = 'schema.name-mapping.default'
    const harness = new Harness({
      ...evolving,
      'iceberg.tables.schema-case-insensitive': 'true',
      [props + mapping]: '[{"field-id":1,"names":["id","key"]}]',
    })
    await harness.write([{ id: 1 }, { ID: 2 }, { key: 3, n: 1 }, { id: 4, key: 5 }])
    expect(await harness.idsOf()).toEqual([1, 2, 3])
    expect(messages(harness)).toEqual(['Two fields belong to the column id'])
    expect(JSON.parse(harness.catalog.metadataOf('db.t').properties[mapping] ?? '')).toEqual([
      { 'field-id': 1, names: ['id', 'key'] },
      { 'field-id': 2, names: ['n'] },
    ])
  })

  it('reject a record whose names the catalog would refuse', async () => {
    const harness = new Harness(evolving)
    const invalid = [{ 'a.b': 1, a: { b: 2 } }, { a: { '': 1 } }]
    await harness.write([...invalid, { id: 1, l: [1] }, { id: 2, 'l.element': 1 }])
    expect(messages(harness)).toEqual([
      'Two columns would have the full name a.b',
      'The field name "" is not a column name',
      'Two columns would have the full name l.element',
    ])
    expect(await harness.idsOf()).toEqual([1])
  })

  it('never get two columns that differ only in case, if case is ignored', async () => {
    const harness = new Harness({ ...evolving, 'iceberg.tables.schema-case-insensitive': 'true' })
    await harness.write([{ id: 1 }, { id: 2, N: 1, n: 2 }, { id: 3, l: [{ A: 1 }, { a: 2 }] }])
    expect(messages(harness)).toEqual(['Two fields belong to the column N'])
    expect((await harness.catalog.rowsOf('db.t', 'main')).find(({ l }) => l)?.['l']).toEqual([
      { A: 1n },
      { A: 2n },
    ])
  })

  it('are not created from a record whose partition field is null', async () => {
    const harness = new Harness({ 'iceberg.tables.default-partition-by': 'day(at)' })
    await harness.write([null, '2026-01-01T00:00:00Z', null].map((at, id) => ({ id, at })))
    expect(messages(harness)).toEqual(['The partition column at is null, so its type is unknown'])
    expect(await harness.idsOf()).toEqual([1, 2])
  })

  it('give hostile field names a column each', async () => {
    const harness = new Harness()
    await harness.write([JSON.parse('{"__proto__":1,"constructor":2,"a b":3,"a_x20b":4,"1":5}')])
    const [row] = await harness.catalog.rowsOf('db.t')
    expect(Object.values(row ?? {}).sort()).toEqual([1n, 2n, 3n, 4n, 5n])
  })
})

describe('files', () => {
  it('stay within the memory limit, however many partitions are open', async () => {
    const harness = new Harness({
      'buffer.max.bytes': String(1 << 20),
      'iceberg.tables.default-partition-by': 'part',
      'iceberg.control.commit.interval-ms': '1000000',
    })
    const text = 'x'.repeat(4000)
    harness.produce(ids(1200).map((id) => ({ id, part: id % 400, text })))
    const task = await harness.start()
    await task.poll()
    const stored = [...harness.catalog.objects.keys()].filter((name) => name.endsWith('.parquet'))
    // A file has at most three rows, and at most 262 rows fit the limit.
    expect(stored.length).toBeGreaterThan((1200 - 262) / 3)
    await task.close()
    expect(await harness.idsOf()).toEqual(ids(1200))
  })

  it('are uploaded in parts, end at the target size, and have the bounds of all row groups', async () => {
    const harness = new Harness({
      'buffer.max.bytes': String(1 << 20),
      'iceberg.tables.write-props.write.target-file-size-bytes': String(1 << 20),
      'iceberg.tables.write-props.write.metadata.metrics.column.text': 'counts',
    })
    const text = () => harness.random.bytes(2000).toString('hex')
    await harness.write(ids(1000).map((id) => ({ id, text: text() })))
    const [first, ...rest] = await harness.catalog.dataFilesOf('db.t')
    expect(rest).toHaveLength(1)
    expect(first?.split_offsets.length).toBeGreaterThan(1)
    expect(first?.lower_bounds.map(({ value }) => value.readBigInt64LE())).toEqual([0n])
    expect(first?.upper_bounds[0]?.value.readBigInt64LE()).toBe(first!.record_count - 1n)
    expect(await harness.idsOf()).toEqual(ids(1000))
  })

  it('go to the branch, which starts from main and keeps its retention', async () => {
    const harness = new Harness({ 'iceberg.tables.default-commit-branch': 'audit' })
    await harness.write(records(1))
    const audit = harness.catalog.metadataOf('db.t').refs['audit']!
    alter(harness, {
      ...audit,
      action: 'set-snapshot-ref',
      'ref-name': 'audit',
      'max-ref-age-ms': 7,
    })
    await harness.write(records(1, 1))
    expect([await harness.idsOf(), await harness.idsOf('db.t', 'audit')]).toEqual([[], [0, 1]])
    expect(harness.catalog.metadataOf('db.t').refs['audit']?.['max-ref-age-ms']).toBe(7)
  })
})

describe('maintenance', () => {
  const eager = {
    [`${props}commit.manifest.min-count-to-merge`]: '3',
    [`${props}history.expire.max-snapshot-age-ms`]: '0',
  }

  it('merges manifests with their sequence numbers, and deletes exactly what is unreferenced', async () => {
    const harness = new Harness(eager)
    const { catalog } = harness
    for (const id of ids(9)) await harness.write([{ id }])
    const { snapshots } = catalog.metadataOf('db.t')
    expect(snapshots).toHaveLength(1)
    const manifests = await catalog.manifestsOf(snapshots[0])
    expect(manifests.length).toBeLessThanOrEqual(3)
    const entries = manifests.flatMap(({ entries, sequence_number: inherited }) =>
      entries.map((entry) => [
        entry.data_file.lower_bounds[0]?.value.readBigInt64LE(),
        entry.sequence_number ?? inherited,
      ]),
    )
    expect(entries.sort()).toEqual(ids(9).map((id) => [BigInt(id), BigInt(id + 1)]))
    expect(manifests.at(-1)?.min_sequence_number).toBe(1n)
    expect(catalog.objects.size).toBe(1 + manifests.length + 9)
  })

  it('keeps the files of an attempt that may still be applied', async () => {
    const harness = new Harness()
    const faults = ['delay', 'forget'] as const
    let attempts = 0
    harness.catalog.onCommit = async () => faults[attempts++]
    harness.produce(records(1))
    await (await harness.start()).poll()
    harness.catalog.deliverDelayed()
    expect(await harness.idsOf()).toEqual([0])
  })

  it("keeps another connector's snapshot, its files, and the snapshots that follow it", async () => {
    const harness = new Harness(eager)
    harness.produce([{ id: 0 }], 1)
    await (await harness.start([1], 'other')).poll()
    for (const id of ids(6, 1)) await harness.write([{ id }])
    const { snapshots } = harness.catalog.metadataOf('db.t')
    const writers = snapshots.map(({ summary }) => summary?.['naru.connector'])
    expect(writers).toEqual(['other', ...Array(6).fill('sink')])
    expect(await harness.catalog.manifestsOf(snapshots[0])).toHaveLength(1)
  })

  it.each([{ [`${props}gc.enabled`]: 'false' }, { 'naru.iceberg.expire-snapshots': 'false' }])(
    'expires nothing with %o',
    async (config) => {
      const harness = new Harness({ ...eager, ...config })
      for (const id of ids(3)) await harness.write([{ id }])
      expect(harness.catalog.metadataOf('db.t').snapshots).toHaveLength(3)
    },
  )
})

describe('routing', () => {
  const dynamic = {
    'iceberg.tables': '',
    'iceberg.tables.dynamic-enabled': 'true',
    'iceberg.tables.route-field': 'meta.to',
  }
  const to = (table: string | null, id = 0) => ({ id, meta: { to: table } })

  it('accounts for every record that reaches no table', async () => {
    const harness = new Harness(dynamic)
    await harness.write([to('DB.T'), to(null), to('../../x')])
    expect([...harness.catalog.tables.keys()]).toEqual(['db.t'])
    expect(harness.dropped).toEqual(['it is routed to no table'])
    expect(messages(harness)).toEqual([
      'The route field meta.to must have the form NAMESPACE.TABLE',
    ])
  })

  it('closes tables when too many are open, and continues in them later', async () => {
    const harness = new Harness({ ...dynamic, 'iceberg.control.commit.interval-ms': '1000000' })
    harness.produce([...ids(257).map((id) => to(`db.t${id}`, id)), to('db.t0', 257)])
    const task = await harness.start()
    await task.poll()
    expect(await harness.idsOf('db.t0')).toEqual([0])
    await task.close()
    expect(await harness.idsOf('db.t0')).toEqual([0, 257])
  })

  it('reads back only the tables that have received records', async () => {
    const harness = new Harness({
      'iceberg.tables': 'db.a,db.b',
      'iceberg.tables.route-field': 'meta.to',
      'iceberg.table.db.a.route-regex': 'a',
      'iceberg.table.db.b.route-regex': 'b',
    })
    await harness.write([to('a'), to('b')])
    const task = await harness.start([0])
    await task.poll()
    harness.clock.timeMs += 10_000
    await task.poll()
    const load = vi.spyOn(harness.catalog, 'load')
    harness.produce([to('a', 1)])
    await task.poll()
    harness.clock.timeMs += 10_000
    await task.poll()
    expect(new Set(load.mock.calls.flat())).toEqual(new Set(['db.a']))
  })

  it('fails for a missing table, or rejects the record that names one', async () => {
    const existing = { 'iceberg.tables.auto-create-enabled': 'false' }
    await expect(new Harness(existing).start()).rejects.toThrow('The table db.t does not exist')
    const harness = new Harness({ ...dynamic, ...existing })
    await harness.write([to('db.x')])
    expect(messages(harness)).toEqual(['The table db.x does not exist'])
  })
})

it('makes a required column optional when its field is removed from the schema', async () => {
  const harness = new Harness({ 'iceberg.tables.evolve-schema-enabled': 'true' })
  for (const row of [{ id: 1, old: 1 }, { id: 2 }] as Record<string, number>[]) {
    const fields = Object.keys(row).map((name) => ({ name, schema: { type: 'int32' } as const }))
    await harness.write([row], { type: 'struct', fields })
  }
  expect(await harness.idsOf()).toEqual([1, 2])
  expect(describeColumns(harness)).toEqual(['1 id int!', '2 old int'])
})
