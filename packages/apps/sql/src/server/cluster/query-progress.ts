/** How far a query has got in event time, and what keeps it from getting further. */
import type { TaskStatus } from '@naru/streams'
import { defaultGraceMs } from '@naru/streams/internal'
import type { Source } from '../../catalog/source.ts'

export interface QuerySource extends Pick<Source, 'name' | 'kind' | 'topic' | 'watermarkLagMs'> {
  /** Whether it is only looked up, so that the time of its rows is not that of the query. */
  readonly isLookup: boolean
  /** Whether another query writes its topic. */
  readonly hasUpstream: boolean
}

export interface Explanation {
  readonly cause: 'backlog' | 'failover' | 'silence' | 'table' | 'stream' | 'upstream'
  /** The cause in plain words. */
  readonly reason: string
}

export interface QueryProgress {
  /** In epoch milliseconds. Null without event time, or while an input has no time yet. */
  readonly watermark: number | null
  /** The slowest input. Null if no task follows event time. */
  readonly heldBackBy:
    | (Explanation & { readonly source: string; readonly partition: number })
    | null
  /** The number of tasks that are not known to be running, which the fields above do not cover. */
  readonly missingTasks: number
}

type Input = TaskStatus['inputs'][number]

/** @param taskCount How many tasks the query has on all servers. */
export function progressOf(
  tasks: readonly TaskStatus[],
  taskCount: number,
  sources: readonly QuerySource[],
): QueryProgress {
  // Two servers can both report a task that is moving between them.
  const running = new Map(tasks.filter(({ state }) => state === 'running').map((it) => [it.id, it]))
  const missingTasks = Math.max(0, taskCount - running.size)
  const slowest = slowestOf(
    [...running.values()].flatMap(({ inputs }) => inputs),
    sources,
  )
  if (slowest === undefined) return { watermark: null, heldBackBy: null, missingTasks }
  const { input, source } = slowest
  const { watermarkLagMs = defaultGraceMs } = source
  return {
    watermark: input.time === undefined ? null : input.time - watermarkLagMs,
    heldBackBy: {
      source: source.name,
      partition: input.partition,
      ...explain(input, source, sources),
    },
    missingTasks,
  }
}

/**
 * A repartition topic gets its time from the sources, always a little after them. Unless it has a
 * backlog of its own, naming it would hide the source that is the cause.
 */
function slowestOf(inputs: readonly Input[], sources: readonly QuerySource[]) {
  const candidates = inputs.flatMap((input) => {
    const source = sources.find((it) => !it.isLookup && input.sourceTopics.includes(it.topic))
    if (source === undefined) return []
    const isRepartition = input.topic !== source.topic
    const isOnlyFollowing = isRepartition && !(input.lag && Number.isFinite(input.time))
    return isOnlyFollowing ? [] : { input, source, isRepartition }
  })
  // The last two sort keys break ties, so that every server names the same input.
  return candidates.sort(
    (a, b) =>
      (a.input.time ?? -1) - (b.input.time ?? -1) ||
      +a.isRepartition - +b.isRepartition ||
      (b.input.lag ?? 0) - (a.input.lag ?? 0) ||
      sources.indexOf(a.source) - sources.indexOf(b.source) ||
      a.input.partition - b.input.partition,
  )[0]
}

function explain(input: Input, source: QuerySource, sources: readonly QuerySource[]): Explanation {
  if (input.formerLeader !== undefined) {
    const reason = `waiting for producers that may still be writing to broker ${input.formerLeader}`
    return { cause: 'failover', reason }
  }
  const awaited = sources.find((it) => it !== source && input.awaitedTopics.includes(it.topic))
  if (awaited?.hasUpstream) return waitingForUpstream(awaited)
  if (awaited !== undefined) {
    const cause = awaited.kind === 'TABLE' ? 'table' : 'stream'
    return { cause, reason: `waiting for the ${cause} ${awaited.name}` }
  }
  if (input.lag === undefined) return { cause: 'backlog', reason: 'not fetched yet' }
  if (input.lag > 0) {
    const place = input.topic === source.topic ? '' : ' after repartitioning'
    return { cause: 'backlog', reason: `backlog of ${input.lag}${place}` }
  }
  if (source.hasUpstream) return waitingForUpstream(source, input.slowestUpstreamTopic)
  if (input.isCatchingUp)
    return { cause: 'silence', reason: 'no newer rows, following the other partitions' }
  return { cause: 'silence', reason: input.time === undefined ? 'no rows yet' : 'no newer rows' }
}

function waitingForUpstream({ name }: QuerySource, topic?: string): Explanation {
  const awaited = topic === undefined ? 'the query that writes' : `the topic ${topic}, which feeds`
  return { cause: 'upstream', reason: `waiting for ${awaited} ${name}` }
}
