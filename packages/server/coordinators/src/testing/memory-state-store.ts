import { SerialQueue } from '@naru/async'
import { type Clock, TimeSlicer } from '@naru/base'
import type { CheckpointStorage } from '../checkpoints/checkpoint.ts'
import {
  checkExpected,
  type KeyRange,
  type StateStore,
  type StoreChange,
  type StoreEntry,
} from '../checkpoints/state-store.ts'

/** Small, so that every scan has several pages. */
const entriesPerPage = 3

/** A StateStore in a map, which a test can keep across restarts. */
export class MemoryStateStore implements StateStore {
  readonly entries: Map<string, Buffer>
  readonly #wait: (operation: 'read' | 'write') => Promise<void>

  /** `wait` runs before and after each operation. It may delay or reject it. */
  constructor(
    entries = new Map<string, Buffer>(),
    wait: (operation: 'read' | 'write') => Promise<void> = async () => {},
  ) {
    this.entries = entries
    this.#wait = wait
  }

  async getMany(keys: readonly string[]): Promise<(Buffer | undefined)[]> {
    await this.#wait('read')
    const values = keys.map((key) => this.entries.get(key))
    await this.#wait('read')
    return values
  }

  async *scan({ gte, lt, reverse }: KeyRange): AsyncGenerator<readonly StoreEntry[]> {
    const entries = [...this.entries]
      .filter(([key]) => key >= gte && key < lt)
      .sort(([a], [b]) => (a < b === (reverse ?? false) ? 1 : -1))
    for (let from = 0; from < entries.length; from += entriesPerPage) {
      await this.#wait('read')
      yield entries.slice(from, from + entriesPerPage)
    }
  }

  async write(changes: readonly StoreChange[], expected?: StoreChange): Promise<void> {
    await this.#wait('write')
    if (expected !== undefined) checkExpected(expected, this.entries.get(expected[0]))
    for (const [key, value] of changes) {
      if (value === undefined) this.entries.delete(key)
      else this.entries.set(key, Buffer.from(value))
    }
    await this.#wait('write')
  }

  async [Symbol.asyncDispose](): Promise<void> {}
}

export function memoryStorage(clock: Clock, store = new MemoryStateStore()): CheckpointStorage {
  return { store, writes: new SerialQueue(), slicer: new TimeSlicer(clock), hasSpace: () => true }
}
