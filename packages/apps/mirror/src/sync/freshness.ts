/**
 * Tracks how old the target's records and group offsets are, which is what a failover would lose.
 * The times are updated by each pass of the periodic synchronization (synchronizer.ts).
 */
import { min } from '@naru/base'
import type { TopicPartition } from '@naru/client'
import type { Comparison } from '../comparison/comparison.ts'
import { type GroupComparison, syncTimesOf } from '../comparison/group-comparison.ts'
import { known } from '../comparison/result.ts'
import type { TopicComparison } from '../comparison/topic-comparison.ts'
import type { OffsetTimes } from '../store.ts'

/** Offsets that the source had at some time. An unknown one is undefined. */
interface Goal {
  readonly atMs: number
  readonly offsets: readonly (TopicPartition & { readonly offset: bigint | undefined })[]
}

type Topics = ReadonlyMap<string, TopicComparison>

/** The most groups whose times are stored singly. The rest share the oldest of their times. */
const maxBehind = 1000

/** The key of the goal that holds the ends of all logs. The other keys are group ids. */
const logEnds = Symbol('logEnds')

/**
 * A busy mirror may always lag by a second, so that no pass finds the source's current offsets
 * copied. If only such a pass counted, the age would grow forever. A pass therefore keeps those
 * offsets as a goal, and the pass that finds the goal copied reports the goal's time.
 */
export class Freshness {
  readonly #goals = new Map<string | symbol, Goal>()

  /** The times after a pass, which has left the target's offsets of `unfinished` groups behind. */
  next(
    previous: OffsetTimes | undefined,
    comparison: Pick<Comparison, 'readAtMs' | 'topics' | 'groups'>,
    unfinished: ReadonlySet<string> | 'all',
  ): OffsetTimes {
    const { readAtMs: atMs, groups } = comparison
    const active = comparison.topics.filter(({ phase }) => phase === 'active')
    const topics = new Map(active.map((topic) => [topic.topic, topic]))
    const ends = active.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, sourceEnd: offset }) => ({ topic, partition, offset })),
    )
    const reachedAtMs = this.#advance(logEnds, { atMs, offsets: ends }, topics)
    const copiedAtMs = reachedAtMs ?? previous?.copiedAtMs ?? atMs
    if (unfinished === 'all') return { syncedAtMs: null, behind: [], ...previous, copiedAtMs }

    const keys = new Set([logEnds, ...groups.map(({ groupId }) => groupId)])
    for (const key of this.#goals.keys()) if (!keys.has(key)) this.#goals.delete(key)
    const previousTimeOf = syncTimesOf(previous)
    const timeOf = ({ groupId, source, untranslated }: GroupComparison) => {
      if (unfinished.has(groupId) || untranslated.length > 0) return previousTimeOf(groupId)
      const offsets = known(known(source)?.offsets) ?? []
      return this.#advance(groupId, { atMs, offsets }, topics) ?? previousTimeOf(groupId)
    }
    const behind = groups
      .map((group) => ({ group, timeMs: timeOf(group) }))
      .filter(({ timeMs }) => timeMs !== atMs)
      .sort((a, b) => (a.timeMs ?? 0) - (b.timeMs ?? 0))
    const oldest = behind.find(({ group, timeMs }) => timeMs !== null && !runsOnTarget(group))
    return {
      syncedAtMs: (behind[maxBehind] ?? { timeMs: atMs }).timeMs,
      behind: behind.slice(0, maxBehind).map(({ group, timeMs }) => [group.groupId, timeMs]),
      oldestAtMs: oldest?.timeMs ?? atMs,
      copiedAtMs,
    }
  }

  /** Returns the time of `current` if it is copied, or else that of a copied earlier goal. */
  #advance(key: string | symbol, current: Goal, topics: Topics): number | undefined {
    if (isCopied(current, topics)) {
      this.#goals.delete(key)
      return current.atMs
    }
    const earlier = this.#goals.get(key)
    if (earlier !== undefined && !isCopied(earlier, topics)) return undefined
    if (current.offsets.every(({ offset }) => offset !== undefined)) this.#goals.set(key, current)
    return earlier?.atMs
  }
}

export function runsOnTarget({ target }: GroupComparison): boolean {
  return (known(known(target)?.members)?.length ?? 0) > 0
}

function isCopied({ offsets }: Goal, topics: Topics): boolean {
  return offsets.every(({ topic, partition, offset }) => {
    const compared = topics.get(topic)?.partitions[partition]
    if (compared === undefined) return true
    const { position, sourceEnd } = compared
    if (position === undefined || offset === undefined) return false
    // A group may commit an offset beyond the end of the log.
    return position >= min(offset, sourceEnd ?? offset)
  })
}
