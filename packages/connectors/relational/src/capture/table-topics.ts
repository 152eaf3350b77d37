/**
 * Gives each table a topic of its own. A topic's name lacks most characters of a table's, and a
 * broker takes `.` and `_` for the same. Of the tables that would share a topic, the first keeps
 * Debezium's name for it, and the others get a hash appended, which their states store.
 */
import { createHash } from 'node:crypto'
import type { ConnectRecord } from '@naru/connect-api'
import { revisionOf } from './table-revision.ts'

const maxTopicLength = 249

export class TableTopics {
  readonly #topicOf: (table: string) => string
  /** By a topic's name as the broker compares it, the tables that have it without a hash. */
  readonly #holders = new Map<string, Set<string>>()
  /** By the topic that they would have had, the topics of the other tables. */
  readonly #moved = new Map<string, Map<string, string>>()

  /** `topicOf` returns a table's topic without a hash. */
  constructor(topicOf: (table: string) => string) {
    this.#topicOf = topicOf
  }

  /** Notes the topic of a table. Undefined is the one without a hash. */
  set(table: string, topic: string | undefined): void {
    if (topic === undefined) this.#holdersOf(table).add(table)
    else {
      this.#holdersOf(table).delete(table)
      this.#moved.getOrInsert(this.#topicOf(table), new Map()).set(table, topic)
    }
  }

  /** Whether another table has the topic that this one would get. */
  isContested(table: string): boolean {
    return this.#holdersOf(table)
      .values()
      .some((holder) => holder !== table)
  }

  /** Gives the table a topic with a hash, and returns that. */
  move(table: string): string {
    const hash = createHash('sha256').update(table).digest('hex').slice(0, 8)
    const topic = `${this.#topicOf(table).slice(0, maxTopicLength - 9)}-${hash}`
    this.set(table, topic)
    return topic
  }

  /** Undefined unless the table's topic has a hash. */
  movedTo(table: string): string | undefined {
    return this.#moved.get(this.#topicOf(table))?.get(table)
  }

  /** Sends the events of the tables with a hash to their topics. */
  route(records: ConnectRecord[]): ConnectRecord[] {
    if (this.#moved.size === 0) return records
    return records.map((record) => {
      const topic = this.#moved.get(record.topic)?.get(revisionOf(record)?.table ?? '')
      return topic === undefined ? record : { ...record, topic }
    })
  }

  #holdersOf(table: string): Set<string> {
    const normalized = this.#topicOf(table).replaceAll('.', '_')
    return this.#holders.getOrInsert(normalized, new Set())
  }
}

/** The order in which new tables choose their topics: those whose names need no change first. */
export function inTopicOrder(tables: Iterable<string>): string[] {
  const isChanged = (table: string) => Number(/[^\w.-]/.test(table))
  return [...new Set(tables)].sort((a, b) => isChanged(a) - isChanged(b))
}
