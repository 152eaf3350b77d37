/** What the user learns about a query that runs as a Streams application. */
import type { KafkaStreams, TaskStatus } from '@naru/streams'
import type { Source } from '../../catalog/source.ts'
import type { Step } from '../../plan/steps.ts'
import { timedSourcesOf, waitsForWatermark } from '../../plan/watermarks.ts'
import { countsOf, type Notice, noticesOf, type Report, type RowCounts } from '../query-report.ts'
import { progressOf, type QueryProgress } from './query-progress.ts'

export interface QuerySummary extends QueryProgress, RowCounts {
  readonly notices: readonly Notice[]
}

export type Summarizer = (tasks: readonly TaskStatus[], report: Report) => QuerySummary

interface Summarized {
  readonly root: Step
  readonly sources: readonly Source[]
  readonly lateTopic?: string | undefined
}

/** @param hasUpstream Whether another query writes a topic. */
export function summarizerOf(
  { root, sources, lateTopic }: Summarized,
  streams: Pick<KafkaStreams, 'taskCount'>,
  hasUpstream: (topic: string) => boolean,
): Summarizer {
  const timed = timedSourcesOf(root)
  const holdsResults = waitsForWatermark(root)
  return (tasks, report) => {
    const inputs = sources.map((source) => ({
      ...source,
      isLookup: !timed.includes(source.name),
      hasUpstream: hasUpstream(source.topic),
    }))
    const progress = progressOf(tasks, streams.taskCount, inputs)
    const message = describeWait(progress, holdsResults) ?? describeBacklog(tasks)
    const wait = message === undefined ? [] : [{ subject: 'wait', message, isHint: true }]
    const notices = noticesOf(report).map((notice) =>
      lateTopic && notice.subject === 'lateRecords'
        ? { ...notice, message: `${notice.message}. Late rows are kept in the topic ${lateTopic}` }
        : notice,
    )
    return { ...progress, ...countsOf(report), notices: [...notices, ...wait] }
  }
}

function describeBacklog(tasks: readonly TaskStatus[]): string | undefined {
  const lag = tasks.reduce((sum, { state, lag = 0 }) => sum + (state === 'running' ? lag : 0), 0)
  return lag > 0 ? `The query has a backlog of ${lag}` : undefined
}

/** Undefined unless the query is not running yet, or event time holds back its results. */
function describeWait(
  { watermark, heldBackBy, missingTasks }: QueryProgress,
  holdsResults: boolean,
): string | undefined {
  if (missingTasks > 0) return 'The query is starting, or restoring its state'
  if (heldBackBy === null) return undefined
  const { source, partition, cause, reason } = heldBackBy
  const input = `${source} partition ${partition}: ${reason}`
  // The other causes stop only event time. A query before this one has a notice of its own.
  const holdsRows = ['backlog', 'table', 'stream'].includes(cause)
  if (!holdsResults) return holdsRows ? `The query is held back by ${input}` : undefined
  if (watermark === null) return `Results wait for the first watermark, held back by ${input}`
  const time = new Date(watermark).toJSON() ?? watermark
  const remedy =
    cause === 'silence' ? '. To let the clock advance it, set naru.query.idle.watermark.lag.ms' : ''
  return `Results appear when the watermark passes them. It is at ${time}, held back by ${input}${remedy}`
}
