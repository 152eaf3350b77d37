/**
 * Combines what the *writers* of an input topic have published (output-progress.ts) into the limits
 * that the reader's time follows (partition-clock.ts). A writer is an upstream application.
 */
import { closure } from '../topology/graph.ts'
import type { SourceTiming } from '../topology/source-plan.ts'
import { type Publication, publicationsIn, topicIdOf } from './output-progress.ts'
import type { UpstreamApplication, WriterProgress, WritersOf } from './ports.ts'

/** The committed offsets of applications, by their IDs. */
export type Commits = ReadonlyMap<
  string,
  readonly { topic: string; partition: number; offset: bigint; metadata: string | null }[]
>

const streamsOf = (writer: UpstreamApplication) => writer.streamTopics ?? writer.inputTopics

/** The applications whose output reaches a topic, directly or through each other. */
export function applicationsBefore(
  writersOf: WritersOf,
  topic: string,
  inputsOf = (writer: UpstreamApplication) => writer.inputTopics,
): UpstreamApplication[] {
  const topics = closure([topic], (name) => writersOf(name).flatMap(inputsOf))
  return [...topics].flatMap(writersOf)
}

/** Whether the records of a topic come from several streams, and can pass one that is silent. */
export const combinesStreams = (writersOf: WritersOf, topic: string) =>
  applicationsBefore(writersOf, topic, streamsOf).some((it) => new Set(streamsOf(it)).size > 1)

/**
 * The publication of the slowest task of an application, with the highest `latestTime` of any.
 * Undefined until every task has published.
 *
 * An offset of a topic that the application no longer reads keeps its last metadata. That promise
 * still holds, but a later one of the same task, or of another set of tasks, supersedes it.
 */
function slowestOf(all: readonly Publication[]): Publication | undefined {
  const ascending = all.toSorted((a, b) => (a.time ?? Infinity) - (b.time ?? Infinity) || 0)
  const slowest = new Set<Publication>()
  for (const [taskCount, publications] of Map.groupBy(ascending, (it) => it.taskCount)) {
    const current = new Set(new Map(publications.map((it) => [it.task, it])).values())
    if (current.size === taskCount)
      slowest.add(publications.find((it) => current.has(it)) as Publication)
  }
  const found = ascending.findLast((it) => slowest.has(it))
  const latestTime = all.reduce((time, it) => Math.max(time, it.latestTime), -1)
  return found && { ...found, latestTime }
}

/** A task that has not published may write anything, so it allows no time at all. */
const unpublished = { time: -1, delayMs: Infinity, latestTime: -1, slowestInput: '' }

/** @param source How the reader takes event time from the topic. */
export function writerProgressOf(
  writersOf: WritersOf,
  commits: Commits,
  topic: string,
  source: Pick<SourceTiming, 'hasExtractor' | 'delayMs'>,
): WriterProgress {
  const progress = {
    time: Infinity,
    isAdoptable: true,
    heldTime: Infinity,
    latestTime: -1,
    slowestTopic: undefined as string | undefined,
  }
  // The time of a writer without a watermark is unknown, but the writers before it still hold back
  // its records. This loop therefore adds their topics.
  const topics = new Set([topic])
  for (const name of topics) {
    const writers = writersOf(name)
    for (const writer of writers) {
      const committed = commits.get(writer.applicationId) ?? []
      const publications = committed.flatMap((at) => publicationsIn(at.metadata ?? '', name))
      const { time, delayMs, latestTime, slowestInput } = slowestOf(publications) ?? unpublished
      const sharesTime = name === topic && (!source.hasExtractor || writer.sharesTime === true)
      progress.isAdoptable &&= sharesTime && time !== undefined
      if (time === undefined) {
        for (const input of streamsOf(writer)) topics.add(input)
        continue
      }
      // The reader's operators subtract the delay that its source declares, so only the rest of the
      // writer's delay is subtracted here.
      const reached = Math.max(-1, time - Math.max(0, delayMs - source.delayMs))
      if (delayMs > 0) progress.heldTime = Math.min(progress.heldTime, reached)
      progress.latestTime = Math.max(progress.latestTime, latestTime, time)
      const isLimit = sharesTime || delayMs > 0 || combinesStreams(writersOf, name)
      if (!isLimit || reached >= progress.time) continue
      progress.time = reached
      progress.slowestTopic =
        writer.inputTopics.find((input) => topicIdOf(input) === slowestInput) ??
        (writers.length > 1 && streamsOf(writer).length === 1 ? streamsOf(writer)[0] : undefined)
    }
  }
  // The last writer may have been removed while its commits were being fetched.
  progress.isAdoptable &&= progress.time < Infinity
  return progress
}
