/**
 * The offsets that a table stores, and the decision whether an append may still commit.
 *
 * Each topic has one table property, which survives the expiry of snapshots. The property changes
 * only together with the branch, so a commit that asserts the branch's snapshot also asserts the
 * offsets. A recreated topic starts again at 0, and therefore the key has the topic's id. A second
 * property, of the same form, has the history of the cluster to which each offset belongs.
 */
import { ConnectError } from '@naru/connect-api'
import type { Properties } from '../spec/metadata.ts'

export interface SourcePartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  /**
   * Changes when the Naru cluster is restored from a backup, after which the same offsets can refer
   * to other records. See docs/internals/RESTORED-POSITIONS.md.
   */
  readonly history: number
}

/** The records of one partition that an append covers. */
export interface OffsetRange {
  readonly source: SourcePartition
  /** The offset that the table stored when the writer started these files, if it had one. */
  readonly from: bigint | undefined
  /** The offset after the last record. */
  readonly to: bigint
}

/**
 * - `pending`: the table has none of the records.
 * - `applied`: the table has all of them, from an earlier attempt or from another task.
 * - `fenced`: another task has committed other records of the partitions.
 */
export type AppendState = 'pending' | 'applied' | 'fenced'

export class TableOffsets {
  readonly #connector: string

  constructor(connector: string) {
    this.#connector = connector
  }

  /** The offset of the first record that the table does not have, if it has any. */
  read(properties: Properties, source: SourcePartition): bigint | undefined {
    return parse(properties, this.#keyOf('offsets', source)).get(source.partition)
  }

  /** The history of that offset. Undefined if an older release of the sink has stored it. */
  readHistory(properties: Properties, source: SourcePartition): number | undefined {
    const history = parse(properties, this.#keyOf('history', source)).get(source.partition)
    return history === undefined ? undefined : Number(history)
  }

  stateOf(properties: Properties, ranges: readonly OffsetRange[]): AppendState {
    const stored = ranges.map(({ source }) => this.read(properties, source))
    if (ranges.every(({ from }, index) => stored[index] === from)) return 'pending'
    return ranges.every(({ to }, index) => stored[index] === to) ? 'applied' : 'fenced'
  }

  /** The properties to set. They keep the offsets of other tasks' partitions. */
  advance(properties: Properties, ranges: readonly OffsetRange[]): Properties {
    const changed = new Map<string, { topic: string; values: Map<number, bigint> }>()
    const set = (key: string, { topic, partition }: SourcePartition, value: bigint) => {
      const values = changed.get(key)?.values ?? parse(properties, key)
      changed.set(key, { topic, values: values.set(partition, value) })
    }
    for (const { source, to } of ranges) {
      set(this.#keyOf('offsets', source), source, to)
      set(this.#keyOf('history', source), source, BigInt(source.history))
    }
    return Object.fromEntries(
      changed.entries().map(([key, { topic, values }]) => {
        const entries = [...values].sort(([a], [b]) => a - b).map((entry) => entry.join('='))
        return [key, `${topic}:${entries.join(',')}`]
      }),
    )
  }

  #keyOf(kind: 'offsets' | 'history', { topicId }: SourcePartition): string {
    return `naru.${kind}.${this.#connector}.${topicId}`
  }
}

function parse(properties: Properties, key: string): Map<number, bigint> {
  const text = properties[key]
  const entries = text?.slice(text.indexOf(':') + 1).split(',') ?? []
  return new Map(
    entries.map((entry) => {
      const [, partition, offset] = /^(\d+)=(\d+)$/.exec(entry) ?? []
      if (offset !== undefined) return [Number(partition), BigInt(offset)]
      throw new ConnectError(
        `The table property ${key} must have the form TOPIC:0=12,1=34, got ${text}`,
      )
    }),
  )
}
