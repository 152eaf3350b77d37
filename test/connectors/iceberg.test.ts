import { join } from 'node:path'
import type { RawConfig } from '@naru/connect-api'
import { SinkDriver } from '@naru/connect-api/testing'
import { connectors } from '@naru/connector-iceberg'
import type { DataSchema, Value } from '@naru/data'
import { noVersions, tableVersionHeader, type Versions } from '@naru/relational'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { ConnectCluster, longTimeouts } from './connect-cluster.ts'
import { checkSinkContract } from './contract.ts'
import { type Lake, type Peer, startLake } from './lake.ts'
import { createPostgresDatabase } from './relational/test-database.ts'
import { fromMaven } from './servers/install.ts'
import { startPostgres } from './servers/postgres.ts'
import { smallJvm } from './servers/server.ts'

const [icebergSink] = connectors
const resources = new AsyncDisposableStack()
const createProps = 'iceberg.tables.auto-create-props.'

let lake: Lake
let config: RawConfig
let pyiceberg: Peer
let jars: string

beforeAll(async () => {
  lake = resources.use(await startLake())
  config = lake.config
  pyiceberg = lake.pyiceberg
  jars = await fromMaven(
    ...['core', 'data', 'parquet', 'aws', 'aws-bundle'].map(
      (name) => `org.apache.iceberg:iceberg-${name}:1.9.2`,
    ),
    'org.apache.parquet:parquet-avro:1.15.2',
    ...['api', 'runtime'].map((name) => `org.apache.hadoop:hadoop-client-${name}:3.4.1`),
  )
})

afterAll(() => resources.disposeAsync())

function startJava(): Peer {
  const source = join(import.meta.dirname, 'IcebergPeer.java')
  return lake.startPeer('java', [...smallJvm, '-cp', `${jars}/*`, source])
}

/** Commits each value as a snapshot of its own. */
async function write(table: string, values: readonly Value[], more: RawConfig = {}): Promise<void> {
  await using sink = new SinkDriver(icebergSink, {
    ...config,
    'iceberg.tables': table,
    'iceberg.control.commit.interval-ms': '0',
    ...more,
  })
  // Each driver's offsets start at 0, so it needs a topic of its own.
  const topic = `topic-${++topicCount}`
  for (const value of values) await sink.put([{ topic, value: { schema: null, value } }])
}
let topicCount = 0

interface SnapshotInfo {
  readonly sequence: number
  readonly connector: string | null
  readonly filesPerManifest: readonly number[]
}

const snapshotsOf = (table: string): Promise<SnapshotInfo[]> => pyiceberg('history', table)

/** Each commit adds a snapshot and a manifest, so there are fewer only after expiry and a merge. */
function isMaintained(lineage: readonly SnapshotInfo[]): boolean {
  const { sequence = 0, filesPerManifest = [] } = lineage.at(-1) ?? {}
  return lineage.length < sequence && filesPerManifest.length < sequence
}

const byId = (a: { id: number }, b: { id: number }) => a.id - b.id
const idsOf = ({ rows }: { rows: { id: number }[] }) => rows.sort(byId).map(({ id }) => id)
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

it('PyIceberg reads every record once after faults, while it commits to the same table', async () => {
  const table = 'db.contract'
  let attempts = 0
  let isReady = false
  await checkSinkContract({
    guarantee: 'exactly-once',
    config: {
      ...config,
      'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
      'tasks.max': '2',
      'iceberg.tables': table,
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.default-partition-by': 'truncate(id, 100)',
      'iceberg.control.commit.interval-ms': '700',
      [`${createProps}commit.manifest.min-count-to-merge`]: '4',
      [`${createProps}history.expire.max-snapshot-age-ms`]: '1000',
      [`${createProps}history.expire.min-snapshots-to-keep`]: '3',
    },
    server: lake.server,
    async read() {
      const ids = idsOf(await pyiceberg('scan', table))
      // PyIceberg's rows have negative ids. A commit may lose against the sink's.
      if (ids.length > 0 && (++attempts % 3 === 1 || ids[0] === 0))
        await pyiceberg('append', table, [{ id: Math.min(ids[0] as number, 0) - 1, text: 'other' }])
      // The faults wait for a table with both writers, several partitions, a merge and an expiry.
      isReady ||= Number(ids[0]) < 0 && ids.includes(300) && isMaintained(await snapshotsOf(table))
      return isReady ? ids.filter((id) => id >= 0) : []
    },
  })
  const all = await pyiceberg('scan', table)
  const ids = idsOf(all)
  expect(ids[0]).toBeLessThan(0)
  expect(ids).toEqual(range(ids[0] as number, (ids.at(-1) as number) + 1))
  const filtered = await pyiceberg('scan', table, 'id >= 95 and id < 105')
  expect(idsOf(filtered)).toEqual(range(95, 105))
  expect(filtered.files).toBeLessThan(all.files)
  const foreign = (await snapshotsOf(table)).filter(({ connector }) => connector === null)
  expect(foreign, "PyIceberg's snapshots remain").toHaveLength(-Number(ids[0]))
})

it('PyIceberg reads every type exactly, and prunes by the bounds and partitions', async () => {
  const table = 'db.types'
  const uuid = 'f79c3e09-677c-4bbd-a479-3f349cb785e7'
  const list = { type: 'list', 'element-id': 101, element: 'long', 'element-required': false }
  const map = { type: 'map', 'key-id': 102, key: 'int', 'value-id': 103, value: 'string' }
  /** The type of each column, two values, and how Python prints them if that differs. */
  const columns: Record<string, [unknown, Value, Value, unknown?, unknown?]> = {
    id: ['int', 1, 2],
    flag: ['boolean', true, false],
    big: ['long', -(2n ** 63n), 2n ** 63n - 1n],
    single: ['float', -0.5, 1.5],
    real: ['double', -1e-300, 0.1],
    cents: ['decimal(9, 2)', '-1.28', '9999999.99'],
    micros: ['decimal(18, 6)', '-0.000001', '12.500000'],
    huge: ['decimal(38, 0)', `-${'9'.repeat(38)}`, '128'],
    day: ['date', '1969-12-31', '2024-02-29'],
    time: ['time', '00:00:00.000001', '23:59:59.999999'],
    local: ['timestamp', '1969-12-31 23:59:59.999999', '2024-01-01 00:00:00'],
    instant: ['timestamptz', '1969-12-31 23:00:00+00:00', '2024-06-30 23:59:59.999999+00:00'],
    text: ['string', '\uffff', '😀 und mehr'],
    bytes: ['binary', Buffer.of(0, 0xff), Buffer.of(0x80), '00ff', '80'],
    fixed: ['fixed[2]', Buffer.of(0, 1), Buffer.of(0xff, 0), '0001', 'ff00'],
    uuid: ['uuid', uuid, uuid.replace('f', '0')],
    list: [list, [1, null], []],
    map: [{ ...map, 'value-required': false }, { 7: null }, {}, [[7, null]], []],
  }
  const entries = Object.entries(columns)
  const fields = entries.map(([name, [type]], index) => ({
    id: index + 1,
    name,
    type,
    required: false,
  }))
  await pyiceberg('create', table, fields)
  const transforms = {
    big: 'bucket[5]',
    cents: 'truncate[50]',
    huge: 'identity',
    day: 'month',
    local: 'hour',
    instant: 'day',
    text: 'truncate[1]',
    bytes: 'bucket[3]',
    flag: 'identity',
  }
  for (const field of Object.entries(transforms)) await pyiceberg('partition_by', table, ...field)
  const rowOf = (pick: (column: (typeof entries)[number][1]) => unknown) =>
    Object.fromEntries(entries.map(([name, column]) => [name, pick(column)])) as Value
  await write(table, [rowOf((each) => each[1]), rowOf((each) => each[2]), { id: 3 }])
  expect((await pyiceberg('scan', table)).rows.sort(byId)).toEqual([
    rowOf((each) => each[3] ?? each[1]),
    rowOf((each) => each[4] ?? each[2]),
    { ...Object(rowOf(() => null)), id: 3 },
  ])
  const primitives = fields.filter(({ type }) => typeof type === 'string').map(({ name }) => name)
  expect(await pyiceberg('check_pruning', table, primitives)).toEqual([])
})

it('creates a table for schemaless records, partitioned by time, and evolves it', async () => {
  const table = 'fresh.events'
  const values = [
    { id: 1, at: '2024-01-01T23:30:00-02:00', user: { name: 'a' } },
    { id: 2, at: '2024-01-01T10:00:00Z', user: { 'e-mail': 'b' }, items: [{ n: 1.5 }, null] },
  ]
  await write(table, values, {
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.tables.default-partition-by': 'day(at)',
  })
  expect(await pyiceberg('scan', table, "at >= '2024-01-02T00:00:00+00:00'")).toEqual({
    files: 1,
    rows: [
      { id: 1, at: '2024-01-02 01:30:00+00:00', user: { name: 'a', 'e-mail': null }, items: null },
    ],
  })
  expect((await pyiceberg('scan', table, 'id = 2')).rows).toMatchObject([
    { user: { name: null, 'e-mail': 'b' }, items: [{ n: 1.5 }, null] },
  ])
})

it("keeps another engine's imported files, deletes and specs through merges and promotion", async () => {
  const table = 'db.shared'
  const put = (ids: number[], more = {}) =>
    write(
      table,
      ids.map((id) => ({ id, ...more })),
      { 'iceberg.tables.evolve-schema-enabled': 'true' },
    )
  const fields = [
    { id: 1, name: 'id', type: 'long', required: false },
    { id: 2, name: 'n', type: 'int', required: false },
  ]
  await pyiceberg('create', table, fields, { 'commit.manifest.min-count-to-merge': '2' })
  await pyiceberg('add_file', table, [{ id: 0 }])
  await put([1, 2])
  await pyiceberg('delete_first_row', table, 'id = 2')
  await put([3, 4])
  await pyiceberg('partition_by', table, 'n', 'identity')
  await put([5, 6, 7], { n: 1 })
  await put([8, 9, 10], { n: 2 ** 40, added: 'x' })
  expect(idsOf(await pyiceberg('scan', table))).toEqual([0, 1, 3, 4, 5, 6, 7, 8, 9, 10])
  expect(idsOf(await pyiceberg('scan', table, 'n = 1'))).toEqual([5, 6, 7])
  expect((await snapshotsOf(table)).at(-1)?.filesPerManifest).toContain(3)
  await pyiceberg('delete', table, 'id = 8')
  await put([11, 12], { n: 2 ** 40 })
  expect(idsOf(await pyiceberg('scan', table, 'id > 7'))).toEqual([9, 10, 11, 12])
})

/** Changes a table in every way. All peers read each step, and the first compacts it. */
async function checkCopy(table: string, peers: readonly [Peer, ...Peer[]]) {
  const sink = resources.use(
    new SinkDriver(icebergSink, {
      ...config,
      'iceberg.tables': table,
      'iceberg.tables.upsert-mode-enabled': 'true',
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
      'iceberg.tables.default-partition-by': '__proto__,region',
      'iceberg.control.commit.interval-ms': '0',
    }),
  )
  const [int, string] = [{ type: 'int32' }, { type: 'string' }] as const
  const columns: Record<string, DataSchema> = {
    id: int,
    // Other engines keep this name in their files.
    ['__proto__']: int,
    region: string,
    tags: { type: 'array', items: string },
  }
  const version = { server: 'p', table: 't', ...noVersions, version: 1 }
  const model = new Map<number, Record<string, Value>>()
  /** A number deletes its row. A row that lacks `tags` has them as unchanged TOAST values. */
  async function change(...changes: (number | ({ id: number } & Record<string, Value>))[]) {
    const fields = Object.entries(columns).map(([name, schema]) => ({ name, schema }))
    const records = changes.map((given) => {
      const row = typeof given === 'number' ? given : { ['__proto__']: given.id % 2, ...given }
      const id = typeof row === 'number' ? row : row.id
      const key = { schema: null, value: { id } }
      const headers = [tableVersionHeader(version)]
      if (typeof row !== 'number' && !('tags' in row))
        headers.push({ key: '__naru.unavailable', schema: string, value: '["tags"]' })
      if (typeof row === 'number') model.delete(id)
      else model.set(id, { ...model.get(id), ...row })
      const toast = { tags: ['__debezium_unavailable_value'] }
      const schema = { type: 'struct', fields } as const
      const value = typeof row === 'number' ? null : { ...toast, ...row }
      return { topic: table, key, value: { schema: value && schema, value }, headers }
    })
    await sink.put(records)
    const expected = [...model].sort(([a], [b]) => a - b).map(([, row]) => row)
    for (const peer of peers) expect((await peer('scan', table)).rows.sort(byId)).toEqual(expected)
  }
  const rowOf = (id: number) => ({ id, region: `r${id % 2}`, tags: [`t${id}`] })
  await change(...range(0, 20).map(rowOf))
  await change(0, { id: 1, region: 'moved' })
  await change(2, { id: 3, region: 'r1' })
  await peers[0]('maintain', table)
  await change(4, { id: 5, region: 'r0' })
  version.version++
  columns['added'] = { ...int, default: 7 }
  for (const row of model.values()) row['added'] = 7
  await change({ id: 6, region: 'r0', added: 8 })
  version.version++
  delete columns['added']
  for (const row of model.values()) delete row['added']
  await change(7, rowOf(8))
  version.cleared = ++version.version
  model.clear()
  await change(...range(10, 30).map(rowOf))
  await change(10)
  return change
}

it('PyIceberg reads a copy after upserts, deletes, DDL and its own compaction', async () => {
  await checkCopy('db.copy', [pyiceberg])
})

it('other engines read the old rows and columns of a copy until a reload is complete', async () => {
  const table = 'db.reloaded'
  await using sink = new SinkDriver(icebergSink, {
    ...config,
    'iceberg.tables': table,
    'iceberg.tables.upsert-mode-enabled': 'true',
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.control.commit.interval-ms': '0',
  })
  const recordOf = (versions: Partial<Versions>, row: Record<string, number>) => {
    const fields = Object.keys(row).map((name) => ({ name, schema: { type: 'int32' } as const }))
    return {
      key: { schema: null, value: { id: row['id'] ?? null } },
      value: { schema: { type: 'struct', fields } as const, value: row },
      headers: [tableVersionHeader({ server: 'p', table: 't', ...noVersions, ...versions })],
    }
  }
  const peers = [pyiceberg, startJava()]
  const expectRows = async (rows: readonly object[]) => {
    for (const peer of peers) expect((await peer('scan', table)).rows.sort(byId)).toEqual(rows)
  }
  let rows = [1, 2, 3].map((id): Record<string, number> => ({ id, a: id }))
  await sink.put(rows.map((row) => recordOf({ version: 1 }, row)))
  for (const load of [10, 20]) {
    const versions = { version: load + 1, reloaded: load, replaced: load, loaded: load }
    const next = rows.slice(1).map(({ id = 0 }) => ({ id, [`c${load}`]: id }))
    const [before] = await sink.commit()
    await sink.put(next.map((row) => recordOf(versions, row)))
    await expectRows(rows)
    await eventually('the end of the reload', async () => {
      await sink.put()
      return (await sink.commit())[0]?.offset !== before?.offset || undefined
    })
    await expectRows(next)
    rows = next
  }
})

it('a copy that was dropped gets a reload', async () => {
  await using postgres = await startPostgres()
  await using source = await createPostgresDatabase(postgres.connection)
  await using cluster = await ConnectCluster.start({ settings: longTimeouts })
  await source.sql('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0), (1)')
  await cluster.put('source', {
    ...source.dialect.sourceConfig,
    'connector.class': 'PostgresSource',
  })
  await cluster.put('lake', {
    ...config,
    'connector.class': 'IcebergSink',
    topics: source.topic('t'),
    'iceberg.tables': 'db.dropped',
    'iceberg.tables.upsert-mode-enabled': 'true',
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.control.commit.interval-ms': '0',
  })
  await eventually('the commit of the snapshot', async () => {
    const [committed] = await cluster.client.admin.groups.offsets('connect-lake')
    return committed?.offset === 2n || undefined
  })
  const url = `${lake.server.catalogUrl}/v1/lake/namespaces/db/tables/dropped`
  expect(await fetch(url, { method: 'DELETE' })).toMatchObject({ ok: true })
  await source.sql('INSERT INTO t VALUES (2)')
  await expect
    .poll(async () => idsOf(await pyiceberg('scan', 'db.dropped')), {
      timeout: 60_000,
      interval: 500,
    })
    .toEqual([0, 1, 2])
})

it("Iceberg's Java library reads a copy, and its compaction cannot undo a delete", async () => {
  const table = 'db.java'
  const java = startJava()
  const change = await checkCopy(table, [java, pyiceberg])
  await java('start_compaction', table)
  await change(11)
  expect(await java('commit_compaction', table)).toBe(false)
  await java('start_compaction', table)
  await change({ id: 99, region: 'r0', tags: [] })
  expect(await java('commit_compaction', table)).toBe(true)
  await change(12, { id: 13, region: 'r0' })
  // Each engine compacts and expires the files in which a commit has just found its rows.
  for (const [index, peer] of [java, pyiceberg].entries()) {
    lake.overtakeCommit(() => peer('maintain', table))
    await change(14 + index, { id: 16 + index, region: 'moved' })
    const writers = (await snapshotsOf(table)).map(({ connector }) => connector !== null)
    expect(writers, "the engine's snapshot, and then the sink's").toEqual([false, true])
  }
})
