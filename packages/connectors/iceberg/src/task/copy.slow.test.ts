import { RetriableError } from '@naru/connect-api'
import { type DataSchema, Decimal, type Value } from '@naru/data'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { MissingFileError } from '../commit/table.ts'
import { CopyHarness } from '../testing/copy-harness.ts'
import { commitFaults } from '../testing/memory-catalog.ts'

type Task = Awaited<ReturnType<CopyHarness['start']>>
type SourceRow = Record<string, Value>

const types = {
  int32: { type: 'int32' },
  int64: { type: 'int64' },
  decimal: { type: 'decimal', scale: 0 },
  string: { type: 'string' },
} as const
const widened = { int32: 'int64', int64: 'decimal' } as const

const typedValue = (type: string, number: number): Value =>
  ({ int64: BigInt(number), decimal: new Decimal(number), string: `${number}` })[type] ?? number

/** A table and its source connector, as TABLE-VERSIONS.md describes them. */
class Source {
  rows: SourceRow[] = []
  /** The ids of the rows that have been deleted or truncated at some time. */
  readonly removed = new Set<unknown>()
  columns: Record<string, DataSchema> = { id: { type: 'int32' }, alt: { type: 'int32' } }
  #key = 'id'
  #version = { version: 1, cleared: 0, rewritten: 0, reloaded: 0, replaced: 0, loaded: 0 }
  /** The rows that the current reload has yet to send. */
  #unsent: SourceRow[] = []
  #names = new Set<string>()
  readonly #harness: CopyHarness
  readonly #below: (limit: number) => number

  constructor(harness: CopyHarness, below: (limit: number) => number) {
    this.#harness = harness
    this.#below = below
  }

  step(): void {
    if (this.#below(7) === 0) this.#alter()
    else this.#change()
    this.reload(this.#below(3))
  }

  reload(count: number): void {
    for (const row of this.#unsent.splice(0, count))
      if (this.rows.includes(row)) this.#emit('r', row)
    const { version, reloaded, loaded } = this.#version
    if (this.#unsent.length > 0 || loaded === reloaded) return
    Object.assign(this.#version, { version: version + 1, loaded: reloaded })
    this.#emit(this.rows.length > 0 ? 'r' : 'd', this.rows[0] ?? { id: 99, alt: 99 })
  }

  #change(): void {
    const id = this.#below(12)
    const old = this.rows.find((row) => row['id'] === id)
    if (old !== undefined && this.#below(3) === 0) {
      this.removed.add(id)
      this.rows = this.rows.filter((row) => row !== old)
      // Compaction of the topic may leave only the tombstone.
      if (this.#below(2) === 0) this.#emit('d', old)
      this.#emit(null, old)
      return
    }
    const row = old ?? { id, alt: 101 + id }
    const omitted: Record<string, undefined> = {}
    for (const name of this.#others) {
      const { type } = this.columns[name] as DataSchema
      if (old !== undefined && this.#below(3) === 0) omitted[name] = undefined
      else row[name] = this.#below(5) === 0 ? null : typedValue(type, this.#below(1000))
    }
    if (old === undefined) this.rows.push(row)
    this.#emit(old === undefined ? 'c' : 'u', { ...row, ...omitted })
  }

  #alter(): void {
    const name = `c${this.#below(4)}`
    const column = this.columns[name]
    const action = this.#below(8)
    const version = this.#version.version + 1
    const raise = (...names: string[]) =>
      Object.assign(this.#version, { version }, ...names.map((each) => ({ [each]: version })))
    const retype = (type: keyof typeof types) => {
      this.columns[name] = { ...types[type], optional: true }
      for (const row of this.rows)
        row[name] = row[name] === null ? null : typedValue(type, Number(row[name]))
    }
    raise()
    if (action === 0) {
      for (const row of this.rows) this.removed.add(row['id'])
      this.rows = []
      raise('cleared')
    } else if (action === 1) {
      this.#key = this.#key === 'id' ? 'alt' : 'id'
      raise('replaced', 'rewritten', 'reloaded')
    } else if (column === undefined) {
      const initial = this.#below(3) === 0 ? null : this.#below(1000)
      this.columns[name] = { type: 'int32', optional: true, default: initial }
      for (const row of this.rows) row[name] = initial
      if (this.#names.has(name)) raise('rewritten', 'reloaded')
      this.#names.add(name)
    } else if (action <= 3) {
      delete this.columns[name]
      for (const row of this.rows) delete row[name]
    } else if (action <= 5 && (column.type === 'int32' || column.type === 'int64')) {
      const type = widened[column.type]
      const initial = column.default == null ? null : typedValue(type, Number(column.default))
      retype(type)
      this.columns[name] = { ...types[type], optional: true, default: initial }
    } else {
      retype(column.type === 'string' ? 'int32' : 'string')
      raise('rewritten', 'reloaded')
    }
    if (this.#version.reloaded === version) this.#unsent = [...this.rows]
    if (this.rows.length === 0) raise('cleared')
    if (this.#version.cleared === version) this.#emit('t', {})
    else this.#emit('r', this.rows[0] as SourceRow)
  }

  get #others(): string[] {
    return Object.keys(this.columns).slice(2)
  }

  #emit(op: Parameters<CopyHarness['emit']>[1], row: Record<string, Value | undefined>): void {
    const origin = { columns: this.columns, key: [this.#key], version: this.#version }
    this.#harness.emit(origin, op, row, Number(row[this.#key] ?? this.#below(3)) % 3)
  }
}

/** Returns a check that no row has left the table unless it has left the source. */
function readerOf(harness: CopyHarness, source: Source): () => Promise<void> {
  let seen: unknown[] = []
  return async () => {
    if (!harness.catalog.tables.has('db.t')) return
    const ids = (await harness.rows()).map(({ id }) => id)
    expect(seen.filter((id) => !ids.includes(id) && !source.removed.has(id))).toEqual([])
    seen = ids
  }
}

/**
 * Tasks crash, lag and become zombies, while commits fail and another engine maintains the table.
 */
async function simulate(seed: number): Promise<void> {
  const harness = new CopyHarness(
    {
      'iceberg.control.commit.interval-ms': '1000',
      'iceberg.tables.default-partition-by': seed % 2 === 0 ? '' : 'bucket(id, 2)',
      'iceberg.tables.auto-create-props.commit.manifest.min-count-to-merge': '3',
      'iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms': '3000',
    },
    seed,
  )
  const { catalog, clock, random } = harness
  harness.logs.push([])
  harness.committed.push(0n)
  const below = (limit: number) => random.uint32() % limit
  const source = new Source(harness, below)
  let tasks: Task[] = []
  const attempt = (task: Task | undefined, action: () => Promise<unknown>) =>
    action().catch((error) => {
      if (!(error instanceof RetriableError || (!task && error instanceof MissingFileError)))
        throw error
      tasks = tasks.filter((other) => other !== task)
    })
  const busy = new Set<Task>()
  const pollOne = async () => {
    const task = tasks[below(tasks.length || 1)]
    if (task === undefined || busy.has(task)) return
    busy.add(task)
    await attempt(task, () => task.poll(1 + below(4)))
    busy.delete(task)
  }
  const maintain = async () => {
    if (!catalog.tables.get('db.t')?.refs['main']) return
    await attempt(undefined, () => harness.compact())
    const { snapshots, refs } = catalog.metadataOf('db.t')
    const heads = Object.values(refs).map((it) => it['snapshot-id'])
    const ids = snapshots.map((it) => it['snapshot-id']).filter((id) => !heads.includes(id))
    const update = { action: 'remove-snapshots', 'snapshot-ids': ids } as const
    if (below(2) === 0) catalog.apply('db.t', { requirements: [], updates: [update] })
  }
  catalog.storeFails = () => below(300) === 0
  catalog.onCommit = async () => {
    if (below(3) === 0) catalog.deliverDelayed()
    if (below(4) === 0) await pollOne()
    if (below(15) === 0) await maintain()
    return commitFaults[below(6 * commitFaults.length)]
  }
  const checkReader = readerOf(harness, source)
  for (let step = 0; step < 100; step++) {
    source.step()
    clock.timeMs += below(700)
    const task = tasks[below(tasks.length || 1)]
    const action = below(12)
    if (task === undefined || action <= 1) {
      const partitions = [[0], [1], [2], [0, 1], [0, 1, 2]][below(5)]
      await attempt(undefined, async () => tasks.push(await harness.start(partitions)))
    } else if (action === 2) {
      tasks = tasks.filter((other) => other !== task)
      if (below(2) === 0) await attempt(task, task.close)
    } else if (action <= 5) await attempt(task, task.commitOffsets)
    await pollOne()
    await attempt(undefined, checkReader)
  }
  source.reload(Infinity)
  catalog.storeFails = () => false
  catalog.onCommit = async () => undefined
  await harness.drain()
  catalog.deliverDelayed()
  expect(harness.errors).toEqual([])
  // A value shows its type, except that a decimal is stored as a bigint.
  const stored = (row: SourceRow) =>
    Object.fromEntries(
      Object.entries(row).map(([name, it]) => [name, it instanceof Decimal ? BigInt(`${it}`) : it]),
    )
  const expected = source.rows.toSorted((a, b) => Number(a['id']) - Number(b['id'])).map(stored)
  expect(await harness.rows()).toEqual(expected)
  for (const snapshot of catalog.metadataOf('db.t').snapshots) await catalog.manifestsOf(snapshot)
}

it('a copy equals its source, despite DDL, zombies, lost responses and a compactor', async () => {
  const numRuns = process.env['NARU_EXTENDED'] === '1' ? 25 : 4
  await fc.assert(fc.property(fc.nat(), simulate), { numRuns, endOnFailure: true })
})
