import { ConnectError } from '@naru/connect-api'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { noVersions, type TableVersion } from '../capture/table-version.ts'
import { admit, type CopyState, columnOf, isReady, type Origin, transition } from './copy-state.ts'
import type { Cell, RowChange } from './row-change.ts'
import type { Policy } from './sink-config.ts'

type Row = Record<string, unknown>
type Type = 'int32' | 'string'
type Event = RowChange & Origin

const copying: Policy = { keepsCopies: true, truncates: true, creates: true, evolves: true }
const initial: TableVersion = { ...noVersions, server: 'p', table: 's.t', version: 1 }

/** A table and its events. Key columns hold the row's id, and an added column starts as null. */
class Source {
  readonly partitions: Event[][] = [[], [], []]
  readonly rows = new Map<number, Row>()
  readonly columns = new Map<string, Type>([['c0', 'int32']])
  key = 'k0'
  #state = initial
  #serial = 0
  /** The rows that a reload has yet to send. */
  #unread: number[] = []

  write(id: number): void {
    const values = [...this.columns].map(([name, type]) => [name, `${type} ${++this.#serial}`])
    this.rows.set(id, Object.fromEntries(values))
    this.#emit('write', id)
  }

  delete(id: number, isTombstone: boolean): void {
    this.rows.delete(id)
    this.#emit('delete', id, isTombstone)
  }

  /** Returns false at the end of the reload. */
  read(): boolean {
    const id = this.#unread.pop()
    if (id !== undefined && this.rows.has(id)) this.#emit('write', id)
    return id !== undefined
  }

  alter(kind: 'truncate' | 'add' | 'drop' | 'retype' | 'rekey', id: number): void {
    const version = this.#state.version + 1
    const column = [...this.columns.keys()][id % this.columns.size] ?? ''
    if (kind === 'truncate') this.rows.clear()
    if (kind === 'add') this.columns.set(`c${version}`, 'int32')
    if (kind === 'drop') this.columns.delete(column)
    if (kind === 'rekey') this.key = `k${version}`
    if (kind === 'retype' && column !== '') {
      this.columns.set(column, this.columns.get(column) === 'int32' ? 'string' : 'int32')
      for (const row of this.rows.values()) row[column] = `${this.columns.get(column)} ${version}`
    }
    const reloads = kind === 'retype' || kind === 'rekey'
    if (reloads) this.#unread = [...this.rows.keys()]
    this.#state = {
      ...this.#state,
      version,
      ...(kind === 'truncate' && { cleared: version }),
      ...(kind === 'rekey' && { replaced: version }),
      ...(reloads && { rewritten: version, reloaded: version }),
    }
    this.#emit(kind === 'truncate' ? 'truncate' : this.rows.has(id) ? 'write' : 'delete', id)
  }

  #emit(op: RowChange['op'], id: number, isTombstone = false): void {
    const fields = [...this.columns].map(([name, type]) =>
      cell(name, type, this.rows.get(id)?.[name] ?? null),
    )
    this.partitions[id % this.partitions.length]?.push({
      op,
      key: op === 'truncate' ? [] : [cell(this.key, 'int32', id)],
      cells: op === 'write' ? fields : [],
      fields: isTombstone || op === 'truncate' ? undefined : fields,
      version: this.#state,
      isCaptured: true,
      originalTopic: 'topic',
    })
  }
}

function cell(name: string, type: Type, value: unknown): Cell {
  return { name, schema: { type }, value: value as string, isUnavailable: false }
}

/** A copy or its draft, which rejects what a database would. Locks make each batch atomic. */
class Copy {
  readonly rows = new Map<unknown, Row>()
  readonly columns = new Map<string, string | undefined>()
  readonly #policy: Policy
  #states: CopyState[] = []

  constructor(policy = copying) {
    this.#policy = policy
  }

  put(...batch: Event[]): this {
    for (const event of batch) {
      if (!isReady(this.#states, event, event, this.#policy)) this.#advance(event)
    }
    for (const event of batch) {
      const change = admit(this.#states, event, event, this.#policy)
      if (typeof change === 'string' || change.op === 'truncate') continue
      for (const { name, schema } of change.version ? [...change.key, ...change.cells] : []) {
        if (this.#policy.keepsCopies) expect(this.columns.get(name)).toBe(schema?.type)
      }
      const id = change.key[0]?.value
      const values = Object.fromEntries(change.cells.map(({ name, value }) => [name, value]))
      if (change.op === 'delete') this.rows.delete(id)
      else this.rows.set(id, { ...this.rows.get(id), ...values })
    }
    return this
  }

  #advance(event: Event): void {
    const facts = { policy: this.#policy, hasRows: this.rows.size > 0 }
    const { state, ...step } = transition(this.#states, event, event, facts)
    if (step.clears || step.resetsSeen) this.rows.clear()
    if (step.oldKey) expect([step.oldKey.isEmpty, this.rows.size]).toEqual([true, 0])
    for (const name of [...step.dropped, ...step.retyped]) {
      this.columns.delete(name)
      for (const row of this.rows.values()) row[name] = null
    }
    for (const { name } of [...state.key.fields, ...state.columns.fields]) {
      if (!this.columns.has(name)) this.columns.set(name, columnOf(state, name)?.type?.kind)
    }
    const others = this.#states.filter((it) => it.topic !== state.topic || it.table !== state.table)
    this.#states = [...others, JSON.parse(JSON.stringify(state))]
    expect(isReady(this.#states, event, event, this.#policy)).toBe(true)
  }
}

function write(id: number, state: Partial<TableVersion> | undefined, rest: Partial<Event> = {}) {
  const cells = rest.cells ?? [cell('a', 'int32', id)]
  const version = state && { ...initial, ...state }
  const origin = { originalTopic: 'topic', isCaptured: true, version }
  return {
    op: 'write',
    key: [cell('id', 'int32', id)],
    cells,
    fields: cells,
    ...origin,
    ...rest,
  } as const
}

const truncation = { op: 'truncate', key: [], cells: [] } as const
const idsOf = (copy: Copy) => [...copy.rows.keys()]

describe('a copy', () => {
  it('equals its source for any order of partitions, batch ends and redeliveries', async () => {
    const rowOps = ['write', 'write', 'write', 'read', 'delete', 'tombstone'] as const
    const op = fc.constantFrom(...rowOps, 'truncate', 'add', 'drop', 'retype', 'rekey')
    const scenario = fc.array(fc.tuple(op, fc.nat(5)), { maxLength: 30, size: 'max' })
    const delivery = fc.record({ partition: fc.nat(2), size: fc.nat(4), rewind: fc.nat(12) })
    const property = fc.property(
      scenario,
      fc.array(delivery, { maxLength: 30, size: 'max' }),
      (ops, deliveries) => {
        const source = new Source()
        source.write(0)
        for (const [kind, id] of ops) {
          if (kind === 'write') source.write(id)
          else if (kind === 'read') source.read()
          else if (kind === 'delete' || kind === 'tombstone')
            source.delete(id, kind === 'tombstone')
          else source.alter(kind, id)
        }
        while (source.read()) {}
        const copy = new Copy()
        const offsets = [0, 0, 0]
        const rest = [0, 1, 2].map((partition) => ({ partition, size: Infinity, rewind: 0 }))
        for (const { partition, size, rewind } of [...deliveries, ...rest]) {
          const start = Math.max((offsets[partition] ?? 0) - Math.max(rewind - 9, 0), 0)
          const batch = source.partitions[partition]?.slice(start, start + size) ?? []
          copy.put(...batch)
          offsets[partition] = start + batch.length
        }
        const names = [...source.columns.keys()]
        const valuesOf = (rows: Map<unknown, Row>) =>
          new Map([...rows].map(([id, row]) => [id, names.map((name) => row[name] ?? null)]))
        expect(valuesOf(copy.rows)).toEqual(valuesOf(source.rows))
        // After a truncation, the columns follow with the next row.
        if (source.rows.size === 0) return
        const withoutKeys = [...copy.columns].filter(([name]) => name.startsWith('c'))
        expect(new Map(withoutKeys)).toEqual(source.columns)
      },
    )
    await fc.assert(property, { numRuns: 500 })
  })

  it('stops at a rewrite without a reload, whichever partition comes first', () => {
    const [old, rewritten] = [write(1, {}), write(2, { version: 2, rewritten: 2 })]
    expect(() => new Copy().put(old).put(rewritten)).toThrow('did not read them again')
    expect(() => new Copy().put(rewritten).put(old)).toThrow(ConnectError)
    expect(idsOf(new Copy().put(rewritten).put(write(3, { version: 3, rewritten: 2 })))).toEqual([
      2, 3,
    ])
  })

  it.each([
    ['source table', write(1, { table: 's.other' })],
    ['server', write(1, { server: 'other' })],
    ['topic', write(1, {}, { originalTopic: 'other' })],
    ['topic without versions', write(1, undefined, { originalTopic: 'other' })],
  ])('does not clear the rows or drop the columns of another %s', (_, other) => {
    const copy = new Copy().put(other, write(2, {})).put(write(3, { version: 2 }, { cells: [] }))
    expect(copy.columns.has('a')).toBe(true)
    expect(() => copy.put(write(4, { version: 3, cleared: 3 }))).toThrow('also has the rows of')
    expect(() => copy.put(write(4, undefined, truncation))).toThrow('also has the rows of')
  })

  it('accepts the records of another server after a truncation', () => {
    const copy = new Copy().put(write(1, { version: 9, cleared: 9 }), write(2, { server: 'b' }))
    expect(idsOf(copy)).toEqual([1, 2])
  })

  it('follows a source under a new prefix once the state of the old one is deleted', () => {
    const step = (states: CopyState[], event: Event) =>
      transition(states, event, event, { policy: copying, hasRows: states.length > 0 })
    const old = step([], write(1, {})).state
    const current = step([old], write(1, { server: 'new' })).state
    const event = write(0, { server: 'new', version: 2, cleared: 2 }, truncation)
    expect(() => step([old, current], event)).toThrow('the rows of p:s.t in topic')
    expect(step([current], event).clears).toBe(true)
  })

  it('clears the rows from before its first state only if truncate.enabled is set', () => {
    const step = (states: CopyState[], event: Event, policy = copying) =>
      transition(states, event, event, { policy, hasRows: true })
    const upgraded = step([], write(1, {})).state
    const event = write(0, { version: 2, cleared: 2 }, truncation)
    expect(() => step([upgraded], event)).toThrow('rows from before the sink kept table versions')
    const { clears, state } = step([upgraded], event, { ...copying, truncatesEarlierRows: true })
    expect(clears).toBe(true)
    expect(step([state], write(0, { version: 3, cleared: 3 }, truncation)).clears).toBe(true)
  })

  it('clears rows of unknown age only at the truncation itself', () => {
    const state = { version: 2, cleared: 2 }
    const copy = new Copy().put(write(1, undefined))
    expect(() => copy.put(write(2, state))).toThrow('rows of unknown age')
    expect(idsOf(copy.put(write(0, state, truncation), write(2, state)))).toEqual([2])
  })

  it('omits a record without a version only if it is older than the truncation', () => {
    const copy = new Copy().put(write(1, { version: 100, cleared: 100 }))
    copy.put(
      ...[99, 100, undefined].map((timestamp, at) => write(at + 2, undefined, { timestamp })),
    )
    expect(idsOf(copy)).toEqual([1, 3, 4])
  })

  it('keeps its rows and accepts earlier ones if truncations are disabled', () => {
    const copy = new Copy({ ...copying, truncates: false }).put(write(1, {}))
    expect(idsOf(copy.put(write(2, { version: 2, cleared: 2 }), write(3, {})))).toEqual([1, 2, 3])
  })

  it('that keeps no copies omits only the records before a truncation', () => {
    const copy = new Copy({ ...copying, keepsCopies: false }).put(write(1, {}))
    const latest = write(2, { version: 4, cleared: 2, reloaded: 3, rewritten: 4 })
    expect(idsOf(copy.put(latest, write(3, {}), write(4, { version: 2, cleared: 2 })))).toEqual([
      2, 4,
    ])
  })

  it('applies a delete that was rewritten as a row, although a reload has overtaken it', () => {
    const cells = (value: string) => ({ cells: [cell('__deleted', 'string', value)] })
    const copy = new Copy().put(write(1, { version: 2, rewritten: 2, reloaded: 2 }, cells('false')))
    expect(idsOf(copy.put(write(2, {}, cells('true')), write(3, {}, cells('false'))))).toEqual([
      1, 2,
    ])
  })
})

it('retypes the column of an enum that becomes text, but not the reverse', () => {
  const text = cell('a', 'string', 'x')
  const label = { ...text, schema: { type: 'string', name: 'io.debezium.data.Enum' } } as const
  const retypedBy = (from: Cell, to: Cell) => {
    const facts = { policy: copying, hasRows: false }
    const first = write(1, {}, { cells: [from] })
    const second = write(1, { version: 2, rewritten: 2, reloaded: 2 }, { cells: [to] })
    return transition([transition([], first, first, facts).state], second, second, facts).retyped
  }
  expect(retypedBy(label, text)).toEqual(['a'])
  expect(retypedBy(text, label)).toEqual([])
})
