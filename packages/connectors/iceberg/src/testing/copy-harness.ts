/** A harness in upsert mode, with the events of a change data capture source. */
import { silentLogger } from '@naru/base'
import type { ConnectHeader, RawConfig } from '@naru/connect-api'
import { configure } from '@naru/connect-api/testing'
import { type DataSchema, nullData, type Value } from '@naru/data'
import { noVersions, type TableVersion, tableVersionHeader } from '@naru/relational'
import { SnapshotWriter } from '../commit/snapshot-writer.ts'
import { Table } from '../commit/table.ts'
import { writeRows } from '../copy/file-output.ts'
import { icebergSink } from '../iceberg-sink.ts'
import { FileLister } from '../read/live-files.ts'
import { scanTable } from '../read/scan.ts'
import { currentSchema, defaultSpec, headOf, type TableChange } from '../spec/metadata.ts'
import type { Row } from '../spec/partitioning.ts'
import { Layout } from '../task/layout.ts'
import { Harness } from './harness.ts'

export type Columns = Readonly<Record<string, DataSchema>>

/** The state of a source table at an event. */
export interface Origin {
  readonly columns: Columns
  readonly key?: readonly string[]
  /** Without it, the event has no headers, as those of Debezium. */
  readonly version?: Partial<TableVersion>
}

const structOf = (columns: Columns, names = Object.keys(columns)): DataSchema => ({
  type: 'struct',
  fields: names.map((name) => ({ name, schema: columns[name] as DataSchema })),
})

function asReplace({ requirements, updates }: TableChange): TableChange {
  const relabeled = updates.map((each) => {
    if (each.action !== 'add-snapshot') return each
    const summary = { ...each.snapshot.summary, operation: 'replace' }
    return { ...each, snapshot: { ...each.snapshot, summary } }
  })
  return { requirements, updates: relabeled }
}

export class CopyHarness extends Harness {
  constructor(config: RawConfig = {}, seed = 1) {
    const copying = {
      'iceberg.tables.upsert-mode-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
    }
    super({ ...copying, ...config }, seed)
  }

  /** Sends an envelope, or a tombstone for the `op` null. An undefined value is unavailable. */
  emit(
    { columns, key = ['id'], version }: Origin,
    op: 'c' | 'u' | 'r' | 'd' | 't' | null,
    row: Readonly<Record<string, Value | undefined>> = {},
    partition = 0,
  ): void {
    const unknown = Object.keys(row).filter((name) => row[name] === undefined)
    const pick = (names: readonly string[]) =>
      Object.fromEntries(names.map((name) => [name, row[name] ?? null]))
    const image = { ...structOf(columns), optional: true }
    const values = pick(Object.keys(columns))
    const [before, after] = [op === 'd' ? values : null, op === 'd' || op === 't' ? null : values]
    const text = { type: 'string' } as const
    const schema = structOf({ before: image, after: image, source: text, op: text })
    const headers: ConnectHeader[] = []
    const zero = {
      server: 'p',
      table: 'public.t',
      ...noVersions,
    }
    if (version !== undefined) headers.push(tableVersionHeader({ ...zero, ...version }))
    if (unknown.length > 0)
      headers.push({ key: '__naru.unavailable', schema: text, value: JSON.stringify(unknown) })
    const record = {
      key: op === 't' ? nullData : { schema: structOf(columns, [...key]), value: pick(key) },
      value: op === null ? nullData : { schema, value: { before, after, source: 'db', op } },
      headers,
    }
    this.send(record, partition)
  }

  /** Writes what the partitions have with a task of their own, and lets it expire snapshots. */
  async drain(partitions?: number[]): Promise<void> {
    const task = await this.start(partitions)
    await task.poll()
    await task.close()
    this.clock.timeMs += 10_000
    await task.poll(0)
    await task.commitOffsets()
  }

  /** The table as another engine has it. */
  get table(): Table {
    const { catalog, clock, random } = this
    const { signal } = new AbortController()
    const context = { catalog, clock, random, signal, connectorName: 'other', logger: silentLogger }
    return new Table('db.t', catalog.metadataOf('db.t'), context)
  }

  async rows(): Promise<Row[]> {
    const rows = (await Array.fromAsync(scanTable(this.table, 'main'))).flat()
    return rows.sort((a, b) => Number(a['id']) - Number(b['id']))
  }

  /** Rewrites all data files, unless the table changes meanwhile. It leaves the delete files. */
  async compact(): Promise<void> {
    const { table } = this
    const { metadata } = table
    const config = configure(icebergSink, {
      'iceberg.catalog.uri': 'http://c',
      'iceberg.tables': 'db.t',
    })
    const schema = currentSchema(metadata)
    const layout = new Layout({ schema, spec: defaultSpec(metadata), properties: {} }, config)
    const { data: removed } = await new FileLister(table).list(headOf(metadata, 'main'), [])
    const files = await writeRows(table, layout, config, scanTable(table, 'main'))
    const added = [{ format: layout.manifestFormat, files }]
    const draft = {
      schemaId: schema['schema-id'],
      added,
      removed,
      properties: {},
      finish: asReplace,
    }
    await new SnapshotWriter(table, 'main').attempt(metadata, draft)
  }

  setProperty(name: string, value: string): void {
    const update = { action: 'set-properties', updates: { [name]: value } } as const
    this.catalog.apply('db.t', { requirements: [], updates: [update] })
  }
}
