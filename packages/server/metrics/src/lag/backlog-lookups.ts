/**
 * Gathers what the lag metrics need from partition leaders. A *position* is a group's offset in a
 * partition. Its *backlog* is the high watermark, and the timestamp of the next unread batch.
 * Looking up that timestamp costs the leader a read, so it is reused until the position moves.
 */
import type { NodeId, TopicId } from '@naru/model'
import { type Backlog, type BacklogQuery, noRecords, unknown } from './backlog-protocol.ts'

/** A group id may have 32 KiB, and every series of the group would repeat it. */
export const maxGroupIdLength = 255

/** The timestamp that a leader has reported for an offset. */
interface Lookup {
  readonly offset: bigint
  readonly timestamp: bigint
  /** The number of the measurement that made it. */
  readonly round: number
}

export interface Position<B extends Backlog> {
  /** Identifies the group and the partition across measurements. */
  readonly key: string
  readonly topicId: TopicId
  readonly partition: number
  readonly leader: NodeId
  readonly offset: bigint
  lookup?: Lookup | undefined
  /** Undefined if the leader has not responded. */
  backlog?: B
}

type Describe<B> = (leader: NodeId, queries: BacklogQuery[]) => Promise<readonly B[] | undefined>

export class BacklogLookups<B extends Backlog> {
  readonly #describe: Describe<B>
  /** The lookups of the last measurement. A stalled group therefore costs one read in total. */
  #lookups = new Map<string, Lookup | undefined>()
  #round = 0

  constructor(describe: Describe<B>) {
    this.#describe = describe
  }

  /** Sets `backlog` and `lookup`, with one request to each leader. Calls must not overlap. */
  async measure(positions: readonly Position<B>[]): Promise<void> {
    this.#round++
    for (const position of positions) position.lookup = this.#lookups.get(position.key)
    const byLeader = Map.groupBy(positions, ({ leader }) => leader)
    byLeader.delete(-1)
    await Promise.all([...byLeader].map(([leader, own]) => this.#query(leader, own)))
    this.#lookups = new Map(positions.map(({ key, lookup }) => [key, lookup]))
  }

  async #query(leader: NodeId, positions: Position<B>[]): Promise<void> {
    // A leader reads a limited amount per request, so the least recently updated positions go
    // first.
    positions.sort((a, b) => (a.lookup?.round ?? 0) - (b.lookup?.round ?? 0))
    const queries = positions.map(({ topicId, partition, offset, lookup }) => {
      const isKnown = lookup?.offset === offset && lookup.timestamp !== noRecords
      return { topicId, partition, offset: isKnown ? unknown : offset }
    })
    const backlogs = await this.#describe(leader, queries)
    for (const [index, position] of positions.entries()) {
      const backlog = backlogs?.[index]
      if (backlog === undefined || backlog.highWatermark === unknown) continue
      const { timestamp } = backlog
      position.backlog = backlog
      if (timestamp !== unknown)
        position.lookup = { offset: position.offset, timestamp, round: this.#round }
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
