import { endOffsetOf } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { partitionText } from '../partition-views.ts'
import { type Cursor, type Fetched, type FetchOptions, fetchAll } from './fetches.ts'
import { type ReadBudget, unlimitedBudget } from './read-budget.ts'

/** A cursor, and its offset when the answer will be read. */
type Place = readonly [cursor: Cursor, offset: bigint]

/** A request under way, or its answer until `next` takes it. */
interface Asked {
  readonly places: readonly Place[]
  readonly answered: Promise<Answered>
}

interface Answered {
  readonly broker: number
  readonly found: readonly (readonly [Place, Fetched])[]
  readonly memory: Disposable
}

/** After an answer of this size there are probably more records. */
const aheadBytesMin = 256 << 10
/** How long a broker waits for records after it had some. */
const waitMsMin = 500

export interface FetcherOptions extends Omit<FetchOptions, 'connections' | 'waitMs'> {
  /** A broker without records waits twice as long each time, up to this. */
  readonly waitMsMax?: number
  readonly budget?: ReadBudget | undefined
}

/**
 * Reads from several brokers at once, so that one without records does not hold up the others. Fetches ahead from a broker that has many
 * records: a slow reader keeps two answers of each broker in memory.
 */
export class Fetcher {
  readonly #cluster: Cluster
  readonly #options: FetcherOptions & Pick<FetchOptions, 'connections'>
  /** How long to wait at each broker that had no records the last time. */
  readonly #waits = new Map<number, number>()
  readonly #asked = new Map<number, Asked>()
  readonly #budget: ReadBudget
  /** Of the response that the caller is reading. */
  #memory: Disposable | undefined

  constructor(cluster: Cluster, options: FetcherOptions) {
    this.#cluster = cluster
    this.#budget = options.budget ?? unlimitedBudget
    this.#options = { ...options, connections: cluster.dedicatedConnections() }
  }

  /**
   * The answer of the first broker that has one; without records after a while. The caller has read the previous answer and moved the
   * cursors.
   */
  async next(cursors: readonly Cursor[]): Promise<readonly Fetched[]> {
    this.#memory?.[Symbol.dispose]()
    const waiting = new Set(
      [...this.#asked.values()].flatMap(({ places }) => places.map(([cursor]) => cursor)),
    )
    const idle = cursors.filter((cursor) => !waiting.has(cursor))
    const brokers = await Promise.all(idle.map((cursor) => this.#brokerOf(cursor)))
    for (const [broker, indexes] of Map.groupBy(idle.keys(), (index) => brokers[index] as number)) {
      if (this.#asked.has(broker)) continue
      const wanted = indexes.map((index) => idle[index] as Cursor)
      this.#ask(
        broker,
        wanted.map((cursor) => [cursor, cursor.offset]),
      )
    }
    const answers = [...this.#asked.values()].map(({ answered }) => answered)
    const { broker, found, memory } = await Promise.race(answers)
    this.#memory = memory
    this.#asked.delete(broker)
    // Records that were fetched ahead are dropped when the cursor has gone elsewhere.
    const fetched = found.flatMap(([[cursor, offset], [, records, aborted]]): Fetched[] =>
      cursor.offset === offset ? [[cursor, records, aborted]] : [],
    )
    this.#noteWait(broker, fetched)
    this.#askAhead(broker, fetched)
    return fetched
  }

  close(): Promise<void> {
    this.#memory?.[Symbol.dispose]()
    for (const { answered } of this.#asked.values()) {
      answered.then(
        ({ memory }) => memory[Symbol.dispose](),
        () => {},
      )
    }
    return this.#options.connections.close()
  }

  #noteWait(broker: number, fetched: readonly Fetched[]): void {
    const { waitMsMax = waitMsMin } = this.#options
    const waitedMs = this.#waits.get(broker) ?? waitMsMin
    const isQuiet = fetched.every(([, { length }]) => length === 0)
    if (isQuiet) this.#waits.set(broker, Math.min(2 * waitedMs, waitMsMax))
    else this.#waits.delete(broker)
  }

  #askAhead(broker: number, fetched: readonly Fetched[]): void {
    if (sizeOf(fetched) < aheadBytesMin || !this.#budget.allowsPrefetch) return
    const places = fetched.flatMap(([cursor, records]): Place[] => {
      const next = endOffsetOf(records) ?? cursor.offset
      return cursor.end === undefined || next < cursor.end ? [[cursor, next]] : []
    })
    if (places.length > 0) this.#ask(broker, places)
  }

  #ask(broker: number, places: readonly Place[]): void {
    const { onOutOfRange } = this.#options
    const asked = new Map(places.map((place) => [{ ...place[0], offset: place[1] }, place]))
    const placeOf = (cursor: Cursor) => asked.get(cursor) as Place
    const options = {
      ...this.#options,
      waitMs: this.#waits.get(broker) ?? waitMsMin,
      ...(onOutOfRange && { onOutOfRange: (cursor: Cursor) => onOutOfRange(placeOf(cursor)[0]) }),
    }
    const fetch = () => fetchAll(this.#cluster, [...asked.keys()], options)
    const answered = this.#budget.fetch(fetch, sizeOf).then(
      (response): Answered => ({
        broker,
        memory: response,
        found: response.value.map((fetched) => [placeOf(fetched[0]), fetched]),
      }),
      (error: unknown) => {
        this.#asked.delete(broker)
        throw error
      },
    )
    // Who has stopped reading does not hear of it.
    answered.catch(() => {})
    this.#asked.set(broker, { places, answered })
  }

  /** -1 where nobody leads. */
  async #brokerOf(cursor: Cursor): Promise<number> {
    const { partitions } = await this.#cluster.topic(cursor.topic)
    const found = partitions.find(({ partition }) => partition === cursor.partition)
    return this.#options.replicas.of(partitionText(cursor)) ?? found?.leader ?? -1
  }
}

function sizeOf(fetched: readonly Fetched[]): number {
  return fetched.reduce((sum, [, { length }]) => sum + length, 0)
}
