/**
 * Stores the *set* of values (*members*) that the DISTINCT aggregates of each group have seen. Each
 * member is a store entry of its own, so adding one does not rewrite the whole set.
 *
 * A set is *due* for deletion when its group can get no more rows. The same store has a queue of
 * the sets by due time. A *sweep* deletes a bounded number of entries from the front of that queue,
 * so a large set never blocks the task. Keys are `m<set id> <member>` and `q<due time><set id>`.
 */
import type { KeyValueStore } from '@naru/streams'
import { sortKeyEncoder } from '../formats/sort-key.ts'
import { DOUBLE } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import { rowStore } from './row-stores.ts'
import type { OperatorTask } from './runtime.ts'

/** Stands for a set in the state of its group. Its members are deleted from `dueAt` on. */
export type SetReference = readonly [id: number, size: number, dueAt: number]

/** The entries swept per new member. This exceeds what a member adds, so deletion keeps up. */
const entriesPerMember = 4
/** New members drive the sweeps, so a timer must continue them while the input pauses. */
const idleSweep = { type: 'wallClock', intervalMs: 5000 } as const
const entriesPerIdleSweep = 5000
/** Holds the last id, and the time up to which sets may have been deleted. */
const headerKey = ''

const encodeTime = sortKeyEncoder(DOUBLE, { isDescending: false, nullsFirst: false })
const queueKey = (dueAt: number, id: number | '') => `q${encodeTime(dueAt)}${id}`
const prefixOf = (id: number) => `m${id} `

/**
 * @param lifetimeMs How long after a row its group can get further ones. With Infinity, a set stays
 *   until it is released. Undefined if no set is ever deleted, other than member by member.
 */
export function distinctSetsOf(name: string, lifetimeMs?: number) {
  const isOrdered = lifetimeMs !== undefined
  const store = rowStore(`${name}-distinct`, [DOUBLE, DOUBLE], { isOrdered })
  const open = (task: OperatorTask) => {
    const sets = new DistinctSets(task.getStore(store), lifetimeMs)
    if (isOrdered) task.schedule(idleSweep, () => sets.sweep(task.watermark, entriesPerIdleSweep))
    return sets
  }
  return { store, open }
}

export class DistinctSets {
  readonly #store: KeyValueStore<string, Row>
  readonly #lifetimeMs: number | undefined
  /** The time of the current row. */
  #timestamp = 0
  /** The time by which the aggregation closes its windows. */
  #now = 0

  constructor(store: KeyValueStore<string, Row>, lifetimeMs: number | undefined) {
    this.#store = store
    this.#lifetimeMs = lifetimeMs
  }

  /** A windowed aggregation calls this before each row. */
  begin(timestamp: number, now: number): void {
    this.#timestamp = timestamp
    this.#now = now
  }

  /**
   * Creates the set of the current row's group, or postpones its deletion as far as the row
   * requires. `others` are the sets of the sessions that are being merged into the group.
   */
  retain(own: SetReference | undefined, others: readonly SetReference[]): SetReference {
    const [lastId, sweptUntil] = this.#header()
    if ([own, ...others].some((set) => set !== undefined && set[2] <= sweptUntil))
      throw new Error('The row extends a session whose distinct values have expired')
    const [id, size, dueAt] = own ?? [lastId + 1, 0, -1]
    if (own === undefined) this.#store.put(headerKey, [id, sweptUntil])
    const lifetimeMs = this.#lifetimeMs ?? Infinity
    const neededUntil = Math.max(this.#timestamp + lifetimeMs, ...others.map((set) => set[2]))
    if (neededUntil <= dueAt || lifetimeMs === Infinity) return own ?? [id, size, Infinity]
    // Twice the lifetime, so that the queue entry need not move again for each row.
    const later = Math.max(neededUntil, this.#timestamp + 2 * lifetimeMs)
    if (own !== undefined) this.#store.delete(queueKey(dueAt, id))
    this.#store.put(queueKey(later, id), [id])
    return [id, size, later]
  }

  /** Adds an occurrence of `member`. Returns whether it is the first. */
  add(id: number, member: string, isCounted: boolean): boolean {
    const key = prefixOf(id) + member
    const count = (this.#store.get(key)?.[0] ?? 0) as number
    if (count === 0 || isCounted) this.#store.put(key, [count + 1])
    if (count === 0 && this.#lifetimeMs !== undefined) this.sweep(this.#now, entriesPerMember)
    return count === 0
  }

  /** Removes a counted occurrence of `member`. Returns whether it was the last. */
  remove(id: number, member: string): boolean {
    const key = prefixOf(id) + member
    const count = (this.#store.get(key)?.[0] as number) - 1
    this.#store.put(key, count === 0 ? null : [count])
    return count === 0
  }

  membersOf(id: number): Iterable<string> {
    const prefix = prefixOf(id)
    return this.#store.prefixScan(prefix).map(({ key }) => key.slice(prefix.length))
  }

  /** Makes the set of an expired group due for deletion at once. */
  release([id]: SetReference): void {
    this.#store.put(queueKey(-1, id), [id])
  }

  /** Deletes up to `maxEntries` of the sets due before `time`. Default: that of the last sweep. */
  sweep(time: number | undefined, maxEntries: number): void {
    const now = time ?? this.#header()[1] + 1
    const store = this.#store
    let entries = 0
    for (const { key: queued, value } of store.range('q', queueKey(Math.max(0, now), ''))) {
      const [lastId, sweptUntil] = this.#header()
      if (now - 1 > sweptUntil) store.put(headerKey, [lastId, now - 1])
      for (const { key } of store.prefixScan(prefixOf(value[0] as number))) {
        if (entries++ >= maxEntries) return
        store.delete(key)
      }
      store.delete(queued)
      if (++entries >= maxEntries) return
    }
  }

  #header() {
    return (this.#store.get(headerKey) ?? [0, -1]) as [lastId: number, sweptUntil: number]
  }
}
