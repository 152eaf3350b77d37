import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { afterLoad, nextState, type TableChange } from '../capture/table-state.ts'
import {
  noVersions,
  tableVersionHeader,
  tableVersionOf,
  type Versions,
} from '../capture/table-version.ts'
import { advanceCopy, type CopyVersions, endingLoad, isObsolete } from './protocol.ts'

const copying = { keepsCopies: true, truncates: true }
const policy = { nowMs: 0, mayClear: true, mayReload: true }
const ids = [0, 1, 2, 3, 4]
const partitions = [0, 1, 2]

interface Event {
  readonly op: 'write' | 'delete' | 'none'
  readonly id: number
  readonly value: number | undefined
  readonly versions: Versions
}

/** A table, and the topic that its source writes. */
class Source {
  readonly logs: Event[][] = partitions.map(() => [])
  readonly rows = new Map<number, number>()
  /** The rows that have existed throughout. */
  readonly lasting = new Set(ids)
  state = nextState('t', undefined, {}, policy)
  #unread: number[] = []
  #serial = 0
  /** A change of the key's schema moves keys to other partitions. */
  #shift = 0

  write(id: number): void {
    this.rows.set(id, ++this.#serial)
    this.#emit('write', id)
  }

  delete(id: number): void {
    this.#remove(id)
    this.#emit('delete', id)
  }

  truncate(id: number): void {
    for (const each of ids) this.#remove(each)
    this.#change('truncated')
    this.#emit('none', id)
  }

  lose(id: number): void {
    this.#remove(id)
    this.#change('removed')
  }

  swap(id: number): void {
    this.rows.set(id, ++this.#serial)
    this.#shift++
    this.#change('replaced')
  }

  rewrite(): void {
    for (const id of this.rows.keys()) this.rows.set(id, ++this.#serial)
    this.#change('incomplete')
  }

  /** Loses the progress of a load. */
  restart(): void {
    this.#unread = [...this.rows.keys()]
  }

  read(count: number): void {
    for (let left = count + 1; left > 0 && this.state.due !== undefined; left--) {
      const id = this.#unread.pop()
      if (this.state.due.rows === 'one') {
        const [first] = this.rows.keys()
        this.#emit(first === undefined ? 'none' : 'write', first ?? 0)
        this.state = { ...this.state, due: undefined }
      } else if (id === undefined) this.state = afterLoad(this.state, 0)
      else if (this.rows.has(id)) this.#emit('write', id)
    }
  }

  #remove(id: number): void {
    this.rows.delete(id)
    this.lasting.delete(id)
  }

  #change(rows: NonNullable<TableChange['rows']>): void {
    this.state = nextState('t', this.state, { rows }, policy)
    this.restart()
  }

  #emit(op: Event['op'], id: number): void {
    const versions = tableVersionOf([tableVersionHeader({ ...this.state, server: 'p' })])!
    const event = { op, id, value: this.rows.get(id), versions }
    this.logs[(id + this.#shift) % partitions.length]!.push(event)
  }
}

interface Task {
  position: number
  committed: number
  /** The position that the other tasks know of. */
  published: number
  /** By load. */
  readonly waits: Map<number, { offset: number; readonly ends: readonly number[] }>
}

/** A task for each partition, and a target that keeps either marks or a draft. */
class Sink {
  rows = new Map<number, number | undefined>()
  copy: CopyVersions = noVersions
  #seen: Sink['rows'] | undefined
  readonly #logs: readonly Event[][]
  readonly #drafts: boolean
  readonly #tasks = partitions.map(
    (): Task => ({ position: 0, committed: 0, published: 0, waits: new Map() }),
  )

  constructor(logs: readonly Event[][], drafts: boolean) {
    this.#logs = logs
    this.#drafts = drafts
  }

  /** Returns false at the end of the partition. */
  deliver(partition: number): boolean {
    const task = this.#tasks[partition]!
    const event = this.#logs[partition]![task.position]
    if (event === undefined) return false
    this.#apply(event)
    const load = endingLoad(this.copy)
    const offset = task.position++
    const ends = this.#logs.map(({ length }) => length)
    if (load !== undefined) task.waits.set(load, { ends, ...task.waits.get(load), offset })
    return true
  }

  commit(partition: number): void {
    const task = this.#tasks[partition]!
    task.published = task.position
    for (const [load, { ends }] of task.waits) {
      if (this.#tasks.some(({ published }, at) => published < ends[at]!)) continue
      if (endingLoad(this.copy) === load) this.#complete()
      task.waits.delete(load)
    }
    task.committed = Math.min(task.position, ...task.waits.values().map(({ offset }) => offset))
  }

  crash(partition: number): void {
    const task = this.#tasks[partition]!
    task.position = task.committed
    task.waits.clear()
  }

  #apply({ op, id, value, versions }: Event): void {
    const hasRows = this.rows.size > 0 || this.#seen !== undefined
    const step = advanceCopy(this.copy, versions, hasRows ? 'own' : 'none', copying)
    this.copy = step.versions
    if (step.clears) this.rows.clear()
    if (step.resetsSeen) this.#seen = new Map()
    if (this.#drafts && this.copy.load) this.#seen ??= new Map(this.rows)
    if (op === 'none' || isObsolete(this.copy, versions.version, op, copying)) return
    for (const table of this.#drafts ? [this.#seen ?? this.rows] : [this.#seen, this.rows]) {
      if (op === 'write') table?.set(id, value)
      else table?.delete(id)
    }
  }

  #complete(): void {
    if (this.#drafts) this.rows = this.#seen!
    else if (this.copy.load?.sweeps) {
      this.rows = new Map([...this.rows].filter(([id]) => this.#seen?.has(id)))
    }
    this.#seen = undefined
    this.copy = { ...this.copy, load: undefined }
  }
}

const weighted = <const Name>(weight: number, ...names: Name[]) => ({
  weight,
  arbitrary: fc.constantFrom(...names),
})
const action = fc.oneof(
  weighted(1, 'truncate'),
  weighted(16, 'write', 'delete', 'lose', 'swap', 'rewrite', 'restart'),
  weighted(14, 'read'),
  weighted(60, 'deliver', 'drain', 'commit'),
  weighted(6, 'crash'),
)

it.each(['marks', 'a draft'])(
  'a copy with %s has every lasting row after each step, and ends equal to its source',
  async (method) => {
    const scenario = fc.array(fc.tuple(action, fc.nat(14)), { maxLength: 120, size: 'max' })
    const property = fc.property(scenario, (steps) => {
      const source = new Source()
      const sink = new Sink(source.logs, method === 'a draft')
      for (const id of ids) source.write(id)
      for (const partition of partitions) while (sink.deliver(partition)) {}
      const check = () => {
        const lost = [...source.lasting].filter((id) => !sink.rows.has(id))
        if (lost.length > 0) expect.fail(`The copy lacks ${lost}`)
      }
      const end = (['read', 'drain', 'commit', 'commit'] as const).flatMap((name) =>
        partitions.map((partition) => [name, 12 + partition] as const),
      )
      for (const [name, number] of [...steps, ...end]) {
        const partition = number % partitions.length
        if (name === 'drain') while (sink.deliver(partition)) check()
        else if (name === 'deliver' || name === 'commit' || name === 'crash') sink[name](partition)
        else source[name](number % ids.length)
        check()
      }
      expect([sink.rows, sink.copy.load]).toEqual([source.rows, undefined])
      expect(source.state.cleared > 0).toBe(steps.some(([name]) => name === 'truncate'))
    })
    await fc.assert(property, { numRuns: 1000 })
  },
)

describe('a load that may lack rows', () => {
  const copy = { ...noVersions, version: 1 }
  const event = { ...noVersions, version: 2, rewritten: 2, reloaded: 2, replaced: 2 }

  it.each(['shared', 'undated', 'unclaimed'] as const)('does not sweep %s rows', (rows) => {
    const step = { obstacle: rows, clears: false, versions: { load: { sweeps: false } } }
    expect(advanceCopy(copy, event, rows, copying)).toMatchObject(step)
  })

  it('does not sweep a copy that ignores truncations', () => {
    const { versions } = advanceCopy(copy, event, 'own', { ...copying, truncates: false })
    expect(versions.load).toEqual({ sweeps: false })
  })

  it("ends without a sweep if the source's offsets are reset", () => {
    const loading = advanceCopy(copy, event, 'own', copying).versions
    const { versions } = advanceCopy(loading, { ...noVersions, version: 9 }, 'own', copying)
    expect([endingLoad(versions), versions.load]).toEqual([2, { sweeps: false }])
  })
})
