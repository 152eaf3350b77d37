import type { ConnectRecord, SourcePosition } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type CaptureContext, captureKeys } from '../capture/capture-config.ts'
import { CapturedTable } from '../capture/captured-table.ts'
import { primitiveTypes } from '../capture/column-types.ts'
import { changeEventOf } from '../capture/envelope.ts'
import { TableVersions } from '../capture/table-versions.ts'
import { unavailableFields } from '../capture/unavailable.ts'
import type { ChunkSession } from './chunk-session.ts'
import { IncrementalSnapshots } from './incremental-snapshots.ts'

/** `large` is the column that the log omits while it does not change. */
type Item = { id: number; version: number; large: number }
type Rows = ReadonlyMap<number, Item>

const ids = 12
const write = fc.record({
  op: fc.constantFrom('put', 'put', 'touch', 'touch', 'touch', 'delete', 'move'),
  id: fc.nat(ids - 1),
  target: fc.nat(ids - 1),
})
/** How far the log, the visible rows and the reader move between two calls of the source. */
const tick = fc.record({
  writes: fc.array(write, { maxLength: 2 }),
  shown: fc.nat(3),
  delivered: fc.nat(4),
  restarts: fc.integer({ min: 0, max: 15 }).map((value) => value === 15),
})
type Tick = typeof tick extends fc.Arbitrary<infer Value> ? Value : never

function contextOf(chunkSize: number): CaptureContext {
  const raw = { 'topic.prefix': 'p', 'incremental.snapshot.chunk.size': String(chunkSize) }
  let now = 0
  const setTimer = (_: number, wake: () => void) => {
    queueMicrotask(wake)
    return { cancel() {} }
  }
  return {
    config: parseConfig(captureKeys, raw).config,
    clock: { now: () => 0, monotonic: () => (now += 200), setTimer },
    logger: { info() {}, warn() {} },
    reportTable() {},
    signal: new AbortController().signal,
  } as unknown as CaptureContext
}

/** A database whose log can be ahead of its visible rows, and whose reader lags either. */
class Model {
  /** The rows after each prefix of the log. */
  readonly states: Rows[]
  readonly #log: ConnectRecord[][] = []
  readonly #ticks: Tick[]
  readonly table: CapturedTable<string>
  #visible = 0
  delivered = 0
  last: Tick | undefined

  constructor(context: CaptureContext, ticks: readonly Tick[], primaryKey = ['id']) {
    this.#ticks = [...ticks]
    const items = Array.from({ length: ids - 2 }, (_, id) => ({ id, version: 0, large: 0 }))
    this.states = [new Map(items.map((item) => [item.id, item]))]
    const column = (name: string) => ({ name, type: primitiveTypes.int32, optional: false })
    this.table = new CapturedTable(context, {
      name: 's.t',
      columns: ['id', 'version', 'large'].map(column),
      primaryKey,
      sourceSchema: { type: 'struct', fields: [] },
    })
  }

  get isDrained(): boolean {
    return this.#ticks.length === 0 && this.delivered === this.#log.length
  }

  nextBatch(): ConnectRecord[] {
    this.#tick()
    const entries = this.#log.slice(this.delivered).slice(0, this.last?.delivered)
    this.delivered += entries.length
    return entries.flat()
  }

  session(): ChunkSession<string> {
    const later = async <T>(read: () => T) => {
      this.#tick()
      return read()
    }
    const columns = new Map(['id', 'version', 'large'].map((name) => [name, name]))
    const key = [{ name: 'id', text: 'id', literal: String, parse: String }]
    return {
      comparesRows: true,
      quote: String,
      listTables: async () => [{ name: 's.t', capturedAs: 's.t' }],
      findInvisible: () => later(() => (this.delivered > this.#visible ? ['commit'] : [])),
      begin: async () => ({ table: this.table, source: {}, from: 't', where: '', columns, key }),
      query: (sql) => later(() => this.#select(sql)),
      async *stream() {},
      rollback: async () => {},
      watermark: async () => {
        const end = await later(() => this.#visible)
        return async () => this.delivered >= end
      },
    }
  }

  #select(sql: string): string[][] {
    const items = [...(this.states[this.#visible] as Rows).values()].sort((a, b) => a.id - b.id)
    if (sql.includes('DESC')) return items.slice(-1).map(({ id }) => [String(id)])
    const keys = / IN \((.*)\)/.exec(sql)?.[1]
    const rowOf = ({ id, version, large }: Item) => [id, version, large, id].map(String)
    if (keys !== undefined) return items.filter(({ id }) => keys.includes(`(${id})`)).map(rowOf)
    const [after, end, limit] = [/> \((\d+)/, /<= \((\d+)/, /LIMIT (\d+)/].map((pattern) =>
      Number(pattern.exec(sql)?.[1] ?? -1),
    ) as [number, number, number]
    const selected = items.filter(({ id }) => id > after && id <= end).slice(0, limit)
    return selected.map(rowOf)
  }

  #tick(): void {
    this.last = this.#ticks.shift()
    for (const each of this.last?.writes ?? []) this.#write(each)
    this.#visible = Math.min(this.#log.length, this.#visible + (this.last?.shown ?? Infinity))
  }

  #write({ op, id, target }: Tick['writes'][number]): void {
    const rows = new Map(this.states.at(-1))
    const old = rows.get(id)
    const version = this.states.length
    const records: ConnectRecord[] = []
    const rowOf = (item: Item) => [item.id, item.version, item.large].map(String)
    if (old !== undefined && op === 'delete') {
      rows.delete(id)
      this.table.change(records, 'd', [String(id)], null, {})
    } else if (old !== undefined && op === 'touch') {
      rows.set(id, { ...old, version })
      this.table.change(records, 'u', null, [String(id), String(version), undefined], {})
    } else {
      const moves = old !== undefined && op === 'move' && !rows.has(target)
      const item = { id: moves ? target : id, version, large: version }
      rows.delete(id)
      rows.set(item.id, item)
      this.table.change(records, old ? 'u' : 'c', moves ? [String(id)] : null, rowOf(item), {})
    }
    this.#log.push(records)
    this.states.push(rows)
  }
}

const ticks = fc.array(tick, { maxLength: 60, size: 'max' })

/** Applies all records to `copy`, through restarts. Returns the ids of the rows that were read. */
async function replicate(
  context: CaptureContext,
  model: Model,
  start: SourcePosition,
  copy: Map<number, object>,
): Promise<number[]> {
  let offset = start
  const isDone = () =>
    model.isDrained &&
    offset['snapshot_requests'] === undefined &&
    offset['resent'] === context.resendRequest?.()?.id
  async function* log() {
    for (;;) yield model.nextBatch()
  }
  const versions = new TableVersions(context)
  versions.update('s.t', { shape: model.table.shape })
  const read: number[] = []
  const apply = (record: ConnectRecord) => {
    const { id } = record.key.value as Item
    const { op, after = null, source } = changeEventOf(record) ?? {}
    if (source?.['snapshot'] === 'incremental') {
      expect(after).toEqual(model.states[model.delivered]?.get(id) ?? null)
    }
    if (op === 'r') read.push(id)
    const omitted = unavailableFields(record.headers)
    const known = Object.entries(after ?? {}).filter(([name]) => !omitted.includes(name))
    if (after === null) copy.delete(id)
    else copy.set(id, { ...copy.get(id), ...Object.fromEntries(known) })
  }
  while (!isDone()) {
    const source = { open: async () => model.session(), explain: (error: unknown) => error }
    const snapshots = new IncrementalSnapshots(context, source, offset, versions)
    for await (const records of snapshots.merge(log())) {
      records.forEach(apply)
      offset = snapshots.offset
      if (isDone() || model.last?.restarts) break
    }
  }
  return read
}

it('emits each row at most once, as of its place in the log, and leaves an equal copy', async () => {
  const property = fc.property(ticks, fc.integer({ min: 1, max: 6 }), async (all, size) => {
    const context = contextOf(size)
    const model = new Model(context, all)
    const request = { id: 'a', tables: ['s.t'], conditions: [], stopped: [] }
    const offset = { snapshot_requests: JSON.stringify({ requests: [request] }) }
    const copy = new Map<number, object>()
    const read = await replicate(context, model, offset, copy)
    expect(copy).toEqual(model.states.at(-1))
    expect(read).toEqual([...new Set(read)])
  })
  await fc.assert(property, { numRuns: 500 })
})

it('resends requested keys, and deletes only those that have no row at that place', async () => {
  const damage = fc.uniqueArray(fc.nat(ids + 1), { minLength: 1 })
  const property = fc.property(ticks, damage, async (all, damaged) => {
    const keys = [...damaged, 'not a number', 2 ** 40].map((id) => [String(id)])
    const context = { ...contextOf(1), resendRequest: () => ({ id: 'a', table: 's.t', keys }) }
    const model = new Model(context, all)
    const copy = new Map<number, object>(model.states[0])
    for (const id of damaged) copy.set(id, { id, version: -1, large: -1 })
    const read = await replicate(context, model, {}, copy)
    expect(copy).toEqual(model.states.at(-1))
    expect(damaged).toEqual(expect.arrayContaining(read))
  })
  await fc.assert(property, { numRuns: 300 })
})

it('postpones a reload until the log reaches the removal of the primary key', async () => {
  const context = contextOf(1)
  const versions = new TableVersions(context)
  versions.update('s.t', { shape: new Model(context, []).table.shape, rows: 'replaced' })
  const session = new Model(context, [], []).session()
  const source = { open: async () => session, explain: (error: unknown) => error }
  async function* log() {
    for (let batch = 0; batch < 100; batch++) yield []
  }
  await Array.fromAsync(new IncrementalSnapshots(context, source, {}, versions).merge(log()))
  expect(versions.stateOf('s.t')?.due?.rows).toBe('all')
})
