import { ConnectError, DataError } from '@naru/connect-api'
import { type DataSchema, Decimal, type Value } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { SnapshotWriter } from '../commit/snapshot-writer.ts'
import { manifestFormatOf } from '../read/live-files.ts'
import { type DataFile, fileContent } from '../spec/manifest.ts'
import { currentSchema, headOf } from '../spec/metadata.ts'
import { CopyHarness, type Origin } from '../testing/copy-harness.ts'

const int = { type: 'int32' } as const
const text = { type: 'string', optional: true } as const
const plain: Origin = { columns: { id: int, v: text } }
const first: Origin = { ...plain, version: { version: 1 } }
const schemaless = (value: Value) => ({ schema: null, value })

/** A table of version 1 with the rows 1 to `count`. */
async function filled(count: number, config = {}, origin = first): Promise<CopyHarness> {
  const harness = new CopyHarness(config)
  for (let id = 1; id <= count; id++) harness.emit(origin, 'c', { id, v: `v${id}` })
  await harness.drain()
  return harness
}

/** Expects a failure that no `errors.tolerance` skips, and that leaves the table as it was. */
async function expectStop(harness: CopyHarness, message: string): Promise<ConnectError> {
  const before = harness.catalog.metadataOf('db.t')
  const error = await harness.drain().catch((error) => error)
  expect(error).toBeInstanceOf(ConnectError)
  expect(error).not.toBeInstanceOf(DataError)
  expect(error.message).toContain(message)
  expect(harness.catalog.metadataOf('db.t')).toBe(before)
  return error
}

describe('rows', () => {
  it('are replaced and deleted by key, with one file of position deletes for a data file', async () => {
    const harness = await filled(6)
    harness.emit(first, 'u', { id: 1, v: 'new' })
    await harness.drain()
    harness.emit(first, 'd', { id: 2 })
    harness.emit(first, null, { id: 2 })
    await harness.drain()
    expect((await harness.rows()).map(({ v }) => v)).toEqual(['new', 'v3', 'v4', 'v5', 'v6'])
    const files = await harness.catalog.dataFilesOf('db.t')
    expect(files.filter(({ content }) => content !== fileContent.data)).toMatchObject([
      { content: 1, record_count: 2n, referenced_data_file: expect.any(String) },
    ])
    const metadata = harness.catalog.metadataOf('db.t')
    expect(currentSchema(metadata)['identifier-field-ids']).toEqual([1])
    expect(headOf(metadata, 'main')?.summary).toMatchObject({
      operation: 'overwrite',
      'total-delete-files': '1',
      'total-position-deletes': '2',
    })
  })

  it('have identifier fields in a table that a truncation has created', async () => {
    const harness = new CopyHarness()
    const origin = { ...plain, version: { version: 2, cleared: 2 } }
    harness.emit(origin, 't')
    await harness.drain()
    harness.emit(origin, 'c', { id: 1, v: 'a' })
    await harness.drain()
    expect(currentSchema(harness.catalog.metadataOf('db.t'))).toMatchObject({
      fields: [{ id: 1, name: 'id', required: true }, { required: false }],
      'identifier-field-ids': [1],
    })
    expect(await harness.rows()).toEqual([{ id: 1, v: 'a' }])
  })

  it('move to another partition, with their unavailable values of every type', async () => {
    const optional = (schema: DataSchema) => ({ ...schema, optional: true })
    const members = [{ name: 'a b', schema: text }]
    const struct = optional({ type: 'struct', fields: members })
    const toasted: Record<string, [DataSchema, Value]> = {
      text: [{ type: 'string' }, '\ufeffbom'],
      bytes: [{ type: 'bytes' }, Buffer.of(0, 255)],
      decimal: [{ type: 'decimal', scale: 2 }, new Decimal('-12345678901234567890.12')],
      micros: [{ type: 'int64', name: 'io.debezium.time.MicroTimestamp' }, -1n],
      ints: [{ type: 'array', items: optional(int) }, [1, null]],
      empty: [{ type: 'array', items: int }, []],
      nested: [
        { type: 'array', items: optional({ type: 'array', items: struct }) },
        [[{ 'a b': 'x' }, null, { 'a b': null }], null, []],
      ],
      map: [
        { type: 'map', keys: { type: 'string' }, values: struct },
        { k: { 'a b': 'y' }, n: null },
      ],
      absent: [struct, null],
    }
    const each = <Item>(pick: (pair: [DataSchema, Value]) => Item) =>
      Object.fromEntries(Object.entries(toasted).map(([name, pair]) => [name, pick(pair)]))
    const origin = { ...first, columns: { ...first.columns, ...each(([schema]) => schema) } }
    const harness = new CopyHarness({ 'iceberg.tables.default-partition-by': 'v' })
    harness.emit(origin, 'c', { id: 1, v: 'a', ...each(([, value]) => value) })
    await harness.drain()
    const [before] = await harness.rows()
    expect(before).toMatchObject({
      text: '\ufeffbom',
      decimal: -1234567890123456789012n,
      micros: -1n,
      ints: [1, null],
      empty: [],
      nested: [[{ a_x20b: 'x' }, null, { a_x20b: null }], null, []],
      map: [
        { key: 'k', value: { a_x20b: 'y' } },
        { key: 'n', value: null },
      ],
      absent: null,
    })
    harness.emit(origin, 'u', { id: 1, v: 'b', ...each(() => undefined) })
    harness.emit(origin, 'u', { id: 2, v: 'no such row', ...each(() => undefined) })
    await harness.drain()
    expect(await harness.rows()).toEqual([{ ...before, v: 'b' }])
    expect(await harness.catalog.dataFilesOf('db.t')).toMatchObject([{ partition: { v: 'b' } }])
  })

  it('are read exactly from a row group that takes several batches', async () => {
    const harness = new CopyHarness()
    const origin = { columns: { id: int, v: text, list: { type: 'array', items: int } } } as const
    const rowOf = (id: number) => ({
      id,
      v: `${id}`,
      list: Array(id % 7 === 0 ? 0 : 2000).fill(id),
    })
    const rows = Array.from({ length: 100 }, (_, id) => rowOf(id))
    for (const row of rows) harness.emit(origin, 'c', row)
    await harness.drain()
    harness.emit(origin, 'u', { id: 90, v: undefined, list: undefined })
    await harness.drain()
    expect(JSON.stringify(await harness.rows())).toBe(JSON.stringify(rows))
  })

  it("keep the values for Debezium's placeholder, which a changed key must not have", async () => {
    const harness = await filled(1, {}, plain)
    for (const id of [1, 2]) harness.emit(plain, 'u', { id, v: '__debezium_unavailable_value' })
    const headers = [{ key: '__debezium.oldkey', ...schemaless({ id: 1 }) }]
    Object.assign(harness.logs[0]?.at(-1) ?? {}, { headers })
    await harness.drain()
    expect(await harness.rows()).toEqual([{ id: 1, v: 'v1' }])
    expect(harness.errors).toMatchObject([{ message: expect.stringContaining('key has changed') }])
  })

  it('follow cdc-field and id-columns in flat records', async () => {
    const harness = new CopyHarness({
      'iceberg.tables.upsert-mode-enabled': 'false',
      'iceberg.tables.cdc-field': '_cdc.op',
      'iceberg.table.db.t.id-columns': 'id, region',
    })
    const row = (op: string, region: string, v = 0) => ({ id: 1, region, v, _cdc: { op } })
    harness.produce([row('D', 'c'), row('I', 'a'), row('I', 'b')])
    await harness.drain()
    harness.produce([row('U', 'a', 5), row('D', 'b'), row('true', 'a'), null])
    await harness.drain()
    expect(await harness.rows()).toMatchObject([{ region: 'a', v: 5n }])
    expect(harness.errors).toMatchObject([
      { message: 'The field _cdc.op must be I, C, R, U, D or T' },
    ])
    expect(harness.dropped).toEqual(['it is a tombstone without the key columns'])
  })

  it('are found again after a compaction that wins against the commit', async () => {
    const harness = await filled(5)
    harness.catalog.onCommit = async () => {
      harness.catalog.onCommit = async () => undefined
      await harness.compact()
      return undefined
    }
    harness.emit(first, 'd', { id: 3 })
    await harness.drain()
    expect((await harness.rows()).map(({ id }) => id)).toEqual([1, 2, 4, 5])
  })

  it('stay in a bounded number of files, without another engine', async () => {
    const expiry = { 'iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms': '1' }
    const harness = await filled(10, expiry)
    const task = await harness.start()
    for (let step = 0; step < 30; step++) {
      harness.emit(first, 'u', { id: 1 + (step % 7), v: `${step}` })
      harness.emit(first, 'c', { id: 100 + step })
      harness.clock.timeMs += 5000
      await task.poll()
    }
    harness.clock.timeMs += 5000
    await task.poll()
    expect(await harness.rows()).toHaveLength(40)
    const live = await harness.catalog.dataFilesOf('db.t')
    const stored = [...harness.catalog.objects.keys()].filter((path) => path.endsWith('.parquet'))
    expect(live.length).toBeLessThan(12)
    expect(stored.length).toBeLessThan(24)
  })

  it('are not written beside equality deletes', async () => {
    const harness = await filled(1)
    const { table } = harness
    const [file] = await harness.catalog.dataFilesOf('db.t')
    const files = [{ ...(file as DataFile), partition: [], content: fileContent.equalityDeletes }]
    const added = [{ format: manifestFormatOf(table.metadata, 0, 1), files }]
    const draft = { schemaId: 0, added, removed: [], properties: {} }
    await new SnapshotWriter(table, 'main').attempt(table.metadata, draft)
    harness.emit(first, 'd', { id: 1 })
    await expectStop(harness, 'has equality deletes')
  })
})

describe('table-wide changes', () => {
  const cleared: Origin = { ...plain, version: { version: 5, cleared: 5 } }

  it('a truncation spares newer rows, and removes those that another task has buffered', async () => {
    const harness = await filled(1, { 'iceberg.control.commit.interval-ms': '60000' })
    harness.emit(first, 'c', { id: 2 })
    const lagging = await harness.start([0])
    await lagging.poll()
    harness.emit(cleared, 't')
    harness.emit(cleared, 'c', { id: 3 }, 1)
    await harness.drain([1])
    await lagging.poll()
    await lagging.close()
    expect(await harness.rows()).toEqual([{ id: 3, v: null }])
  })

  it('a truncation may create the table, but does not decide its columns', async () => {
    const harness = new CopyHarness()
    harness.emit({ ...cleared, columns: { id: int, v: int, later: int } }, 't')
    harness.emit(first, 'c', { id: 1, v: 'obsolete' }, 1)
    harness.emit(cleared, 'c', { id: 2, v: 'text' }, 1)
    await harness.drain()
    expect(await harness.rows()).toEqual([{ id: 2, v: 'text' }])
  })

  it('an added column has its initial value in existing rows, and in those that arrive late', async () => {
    const harness = await filled(1)
    const parameters = { 'naru.initial.value': '7' }
    const columns = { id: int, n: { ...int, default: 9, parameters } }
    harness.emit({ columns, version: { version: 2 } }, 'c', { id: 3, n: 9 }, 1)
    await harness.drain()
    harness.emit(first, 'c', { id: 2, v: 'dropped' })
    await harness.drain()
    expect(await harness.rows()).toEqual([7, 7, 9].map((n, index) => ({ id: index + 1, n })))
  })

  it('records without versions add columns with their defaults, and drop none', async () => {
    const harness = await filled(1, {}, plain)
    harness.emit({ columns: { id: int, n: { ...int, default: 9 } } }, 'c', { id: 2, n: 1 })
    await harness.drain()
    expect(await harness.rows()).toEqual([
      { id: 1, v: 'v1', n: 9 },
      { id: 2, v: null, n: 1 },
    ])
  })

  it('a reload replaces a retyped key column, and the rows with it', async () => {
    const harness = await filled(2)
    const version = { version: 2, rewritten: 2, reloaded: 2, loaded: 2 }
    harness.emit({ columns: { id: { type: 'string' }, v: text }, version }, 'r', { id: '1' })
    await harness.drain()
    expect(await harness.rows()).toEqual([{ id: '1', v: null }])
  })

  it('rows that the source cannot reload stop the task, until an operator accepts that', async () => {
    const harness = await filled(1)
    harness.emit({ ...plain, version: { version: 2, rewritten: 2 } }, 'c', { id: 2 })
    const { hint } = await expectStop(harness, 'the source cannot reload them')
    expect(hint).toContain('naru.accepted-version=2')
    harness.setProperty('naru.accepted-version', '2')
    await harness.drain()
    expect(await harness.rows()).toHaveLength(2)
  })

  const next = { version: 2 }
  it.each<[string, Origin, object?]>([
    ['has changed from string to int', { columns: { id: int, v: int }, version: next }],
    [
      'unknown values in the new column n',
      {
        columns: {
          ...plain.columns,
          n: { ...int, parameters: { 'naru.initial.value': 'unknown' } },
        },
        version: next,
      },
    ],
    ['must be (id), got (v)', { ...first, key: ['v'] }],
    [
      'partitioned or sorted',
      { columns: { id: int }, version: next },
      { 'iceberg.tables.default-partition-by': 'v' },
    ],
    [
      'column v of db.t has changed',
      { columns: { id: int }, version: next },
      { 'iceberg.tables.evolve-schema-enabled': 'false' },
    ],
  ])('the task stops before any damage: %s', async (message, origin, config) => {
    const harness = await filled(1, config)
    harness.emit(origin, 'c', { id: 2, v: 2, n: 2 })
    await expectStop(harness, message)
  })

  it('a source table without a key stops the task', async () => {
    const harness = new CopyHarness()
    harness.emit({ ...first, key: [] }, 'c', { id: 1 })
    const error = await harness.drain().catch((error) => error)
    expect(error).not.toBeInstanceOf(DataError)
    expect(error.message).toContain('Cannot find the key of public.t')
  })

  it('a source table that has lost the column of its key stops the task', async () => {
    const harness = await filled(1)
    harness.emit({ columns: { v: int }, key: [], version: next }, 'c', { v: 1 })
    await expectStop(harness, 'Cannot find the key of public.t')
  })

  it('a truncation of one of several source tables stops the task', async () => {
    const harness = await filled(1)
    harness.emit({ ...plain, version: { table: 'public.shard', cleared: 1, version: 1 } }, 'c', {
      id: 2,
    })
    await harness.drain()
    expect(await harness.rows()).toHaveLength(2)
    harness.emit(cleared, 't')
    await expectStop(harness, 'other tables have rows in the same copy')
  })

  it.each([0, 1])(
    'a truncation under another prefix, after %i rows, stops until the old one is removed',
    async (count) => {
      const harness = await filled(1)
      if (count > 0)
        harness.emit({ ...plain, version: { server: 'new', version: 1 } }, 'c', { id: 2 })
      await harness.drain()
      const origin = { ...plain, version: { server: 'new', version: 2, cleared: 2 } }
      harness.emit(origin, 't')
      harness.emit(origin, 'c', { id: 3 })
      const { hint } = await expectStop(harness, 'in the same copy (p:public.t)')
      const property = 'naru.mirror.main'
      expect(hint).toContain(property)
      const state = JSON.parse(harness.catalog.metadataOf('db.t').properties[property] as string)
      const updates = { [property]: JSON.stringify({ ...state, sources: state.sources.slice(1) }) }
      harness.catalog.apply('db.t', {
        requirements: [],
        updates: [{ action: 'set-properties', updates }],
      })
      await harness.drain()
      expect(await harness.idsOf()).toEqual([3])
    },
  )

  it('a truncation without a version needs a single partition', async () => {
    const harness = await filled(1, {}, plain)
    harness.emit(plain, 'c', { id: 2 })
    harness.emit(plain, 't')
    harness.emit(plain, 'c', { id: 3 })
    await expectStop(harness, 'needs a topic with 1 partition')
    harness.logs.pop()
    await harness.drain()
    expect(await harness.rows()).toEqual([{ id: 3, v: null }])
  })

  it('a record without a version is obsolete only if it is older than the truncation', async () => {
    const harness = await filled(1, {}, cleared)
    for (const timestamp of [4, 6])
      harness.send({ key: schemaless({ id: timestamp }), value: schemaless({ v: 'x' }), timestamp })
    await harness.drain()
    expect((await harness.rows()).map(({ id }) => id)).toEqual([1, 6])
  })
})

describe('a reload', () => {
  const load = { rewritten: 5, reloaded: 5 }

  it.each<[string, Origin, (id: number) => Record<string, Value>]>([
    ['lost rows', { ...plain, version: { replaced: 5 } }, (id) => ({ id: id + 1, v: 'x' })],
    ['a renamed column', { columns: { id: int, w: text } }, (id) => ({ id, w: `v${id}` })],
    ['a retyped column', { columns: { id: int, v: int } }, (id) => ({ id, v: id })],
    ['a new key', { ...plain, key: ['v'], version: { replaced: 5 } }, (id) => ({ id, v: `${id}` })],
  ])(
    'for %s shows the old rows until every partition has delivered it',
    async (_, origin, rowOf) => {
      const harness = await filled(2)
      const before = await harness.rows()
      const version = { ...origin.version, ...load, version: 5 }
      harness.emit({ ...origin, version }, 'r', rowOf(2), 1)
      harness.emit({ ...origin, version: { ...version, version: 6, loaded: 5 } }, 'r', rowOf(1))
      await harness.drain([0])
      await harness.compact()
      expect(await harness.rows()).toEqual(before)
      // This task stops after its commit, so the next receives no record.
      await (await harness.start()).poll()
      expect(await harness.rows()).toEqual(before)
      await harness.drain()
      expect(await harness.rows()).toEqual([1, 2].map(rowOf))
      expect(Object.keys(harness.catalog.metadataOf('db.t').refs)).toEqual(['main'])
    },
  )

  it('does not undo the commit of another writer, until an operator accepts that', async () => {
    const harness = await filled(2)
    harness.emit({ ...plain, version: { ...load, version: 6, replaced: 5, loaded: 5 } }, 'd', {
      id: 9,
    })
    await (await harness.start()).poll()
    const { table } = harness
    const append = { schemaId: 0, added: [], removed: [], properties: {} }
    await new SnapshotWriter(table, 'main').attempt(table.metadata, append)
    await expectStop(harness, 'Another writer has changed db.t')
    harness.setProperty('naru.accepted-version', '5')
    await harness.drain()
    expect(await harness.rows()).toEqual([])
  })
})
