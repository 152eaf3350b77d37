/**
 * Client operations on one topic and their results, as JSON lines in completion order. Times are
 * Unix milliseconds from a single clock. A record's value is `CLIENT:NUMBER`: its producer and its
 * zero-based sequence number within the partition.
 */
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'

export type OperationLine = Send | Leave | Assign | Poll | Commit | Committed | Healed | Note

/** A send of `count` consecutive records. */
export interface Send {
  readonly kind: 'send'
  readonly client: string
  /** Whether the records must be stored at most once and in sequence order. */
  readonly isIdempotent: boolean
  readonly partition: number
  /** The sequence number of the first record. */
  readonly first: number
  readonly count: number
  readonly beginMs: number
  readonly endMs: number
  /** `rejected`: definitely not stored. `unknown`: possibly stored. */
  readonly result: 'acknowledged' | 'rejected' | 'unknown'
  /** The base offset of an acknowledged send; -1 if the response had none. */
  readonly offset?: number
}

/** The client has stopped producing to a partition. */
export interface Leave {
  readonly kind: 'leave'
  readonly client: string
  readonly partition: number
  readonly atMs: number
}

/**
 * A new assignment. A standalone consumer restarts from the beginning of each partition. A group
 * member consumes only these partitions, from the committed offsets.
 */
export interface Assign {
  readonly kind: 'assign'
  readonly client: string
  readonly group?: string
  readonly partitions: readonly number[]
  readonly atMs: number
}

/** The records of one partition returned by one poll. */
export interface Poll {
  readonly kind: 'poll'
  readonly client: string
  /** Absent for a standalone consumer. */
  readonly group?: string
  readonly partition: number
  readonly endMs: number
  /** Absent if the client does not expose the high watermark. */
  readonly highWatermark?: number
  readonly records: readonly (readonly [offset: number, value: string])[]
}

/** A member is about to send an offset commit. */
export interface Commit {
  readonly kind: 'commit'
  readonly client: string
  readonly group: string
  readonly partition: number
  readonly offset: number
  readonly atMs: number
}

/** A committed offset, confirmed by an OffsetCommit or OffsetFetch response. */
export interface Committed {
  readonly kind: 'committed'
  readonly client: string
  readonly group: string
  readonly partition: number
  readonly offset: number
  readonly beginMs: number
  readonly endMs: number
}

/** All faults are healed, producers have stopped, and consumers have had time to catch up. */
export interface Healed {
  readonly kind: 'healed'
  readonly atMs: number
}

/** A human-readable annotation, such as an injected fault. The checker ignores it. */
export interface Note {
  readonly kind: 'note'
  readonly atMs: number
  readonly text: string
}

export function recordValue(client: string, number: number): string {
  return `${client}:${number}`
}

export async function* readOperationLog(file: string): AsyncGenerator<OperationLine> {
  for await (const line of createInterface({ input: createReadStream(file) })) {
    if (line !== '') yield JSON.parse(line) as OperationLine
  }
}
