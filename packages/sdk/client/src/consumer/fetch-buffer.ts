/** Fetch responses that are not yet consumed. */
import type { AbortedTransaction } from './aborted-transactions.ts'
import { type Cursor, isReadable } from './assignment.ts'

/** The record batches of one partition in one response. */
export interface CompletedFetch {
  readonly cursor: Cursor
  readonly bytes: Buffer
  readonly aborted: readonly AbortedTransaction[]
}

interface BufferedResponse {
  readonly source: object
  readonly fetches: Set<CompletedFetch>
  readonly bytes: number
  readonly memory: Disposable
}

export class FetchBuffer {
  /** In arrival order, and therefore in offset order for each partition. */
  readonly #responses = new Set<BufferedResponse>()

  /** Disposes of `memory` once all the fetches are removed. */
  add(source: object, fetches: readonly CompletedFetch[], memory: Disposable): void {
    const bytes = fetches.reduce((sum, fetch) => sum + fetch.bytes.length, 0)
    if (fetches.length === 0) memory[Symbol.dispose]()
    else this.#responses.add({ source, fetches: new Set(fetches), bytes, memory })
  }

  /** The oldest fetch of a partition that is not paused. */
  first(): CompletedFetch | undefined {
    for (const { fetches } of this.#responses)
      for (const fetch of fetches) if (isReadable(fetch.cursor)) return fetch
    return undefined
  }

  of(cursor: Cursor): CompletedFetch[] {
    return [...this.#responses].flatMap(({ fetches }) =>
      [...fetches].filter((fetch) => fetch.cursor === cursor),
    )
  }

  /** The sizes of the responses from `source`, except those that only paused partitions retain. */
  sizesFrom(source: object): number[] {
    return [...this.#responses]
      .filter((response) => response.source === source)
      .filter(hasReadable)
      .map(({ bytes }) => bytes)
  }

  /** Returns whether its response no longer counts in `sizesFrom`. */
  remove(fetch: CompletedFetch): boolean {
    for (const response of this.#responses) {
      if (!response.fetches.delete(fetch)) continue
      if (response.fetches.size > 0) return !hasReadable(response)
      this.#responses.delete(response)
      response.memory[Symbol.dispose]()
    }
    return true
  }

  clear(): void {
    for (const { memory } of this.#responses) memory[Symbol.dispose]()
    this.#responses.clear()
  }
}

function hasReadable({ fetches }: BufferedResponse): boolean {
  return fetches.values().some(({ cursor }) => isReadable(cursor))
}
