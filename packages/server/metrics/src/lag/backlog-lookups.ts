/**
 * Gathers what the lag metrics need from partition leaders. A *position* is a group's offset in a
 * partition. Its *backlog* is the bounds of the log, and the timestamp of the next unread batch.
 * Looking up that timestamp costs the leader a read, so it is reused until the position moves.
 */
import { max } from '@naru/base'
import type { NodeId, TopicId } from '@naru/model'
import type { BrokerOperations } from '@naru/rpc/operations'
import {
  type BoundedBacklog,
  boundedBacklogOperation,
  noRecords,
  unknown,
} from './backlog-protocol.ts'

/** A group id may have 32 KiB, and every series of the group would repeat it. */
export const maxGroupIdLength = 255

/** The timestamp that a leader has reported for an offset. */
interface Lookup {
  readonly offset: bigint
  readonly timestamp: bigint
  /** The number of the measurement that made it. */
  readonly round: number
}

export interface Position {
  /** Identifies the group and the partition across measurements. */
  readonly key: string
  readonly topicId: TopicId
  readonly partition: number
  readonly leader: NodeId
  readonly offset: bigint
  lookup?: Lookup | undefined
  /** Undefined if the leader has not responded. */
  backlog?: BoundedBacklog
}

export class BacklogLookups {
  readonly #operations: Pick<BrokerOperations, 'call'>
  /** The lookups of the last measurement. A stalled group therefore costs one read in total. */
  #lookups = new Map<string, Lookup | undefined>()
  /** From the last measurement, so that the timestamp of a deleted record is looked up again. */
  #logStarts = new Map<string, bigint | undefined>()
  #round = 0

  constructor(operations: Pick<BrokerOperations, 'call'>) {
    this.#operations = operations
  }

  /** Sets `backlog` and `lookup`, with one request to each leader. Calls must not overlap. */
  async measure(positions: readonly Position[]): Promise<void> {
    this.#round++
    for (const position of positions) position.lookup = this.#lookups.get(position.key)
    const byLeader = Map.groupBy(positions, ({ leader }) => leader)
    byLeader.delete(-1)
    await Promise.all([...byLeader].map(([leader, own]) => this.#query(leader, own)))
    this.#lookups = new Map(positions.map(({ key, lookup }) => [key, lookup]))
    this.#logStarts = new Map(positions.map(({ key, backlog }) => [key, backlog?.logStartOffset]))
  }

  async #query(leader: NodeId, positions: Position[]): Promise<void> {
    // A leader reads a limited amount per request, so the least recently updated positions go
    // first.
    positions.sort((a, b) => (a.lookup?.round ?? 0) - (b.lookup?.round ?? 0))
    const queries = positions.map(({ key, topicId, partition, offset, lookup }) => {
      const next = max(offset, this.#logStarts.get(key) ?? 0n)
      const isKnown = lookup?.offset === next && lookup.timestamp !== noRecords
      return { topicId, partition, offset: isKnown ? unknown : offset }
    })
    const backlogs = (await this.#operations.call(leader, boundedBacklogOperation, { queries }))
      ?.backlogs
    for (const [index, position] of positions.entries()) {
      const backlog = backlogs?.[index]
      if (backlog === undefined || backlog.highWatermark === unknown) continue
      const { timestamp, logStartOffset } = backlog
      const offset = max(position.offset, logStartOffset)
      position.backlog = backlog
      if (timestamp !== unknown) position.lookup = { offset, timestamp, round: this.#round }
      // Unlike an old timestamp, an old `noRecords` would hide a lag that has built up since.
      else if (position.lookup?.timestamp === noRecords) position.lookup = undefined
    }
  }
}

/** The age of the first batch at a position, or undefined if it is unknown. */
export function ageSeconds(lag: bigint, lookup: Lookup | undefined, nowMs: number) {
  const timestamp = lag === 0n ? noRecords : (lookup?.timestamp ?? unknown)
  if (timestamp === noRecords) return 0
  return timestamp < 0n ? undefined : Math.max(0, nowMs - Number(timestamp)) / 1_000
}
