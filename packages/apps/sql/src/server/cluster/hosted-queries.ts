/**
 * Runs persistent queries on a query thread. The main thread controls each through a `QueryRunner`
 * (query-runner.ts), which calls these functions and receives the query's status.
 */
import { addAbortListener } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { backoffMs, sleep } from '@naru/base'
import type { KafkaStreams, StreamsState, TaskStatus } from '@naru/streams'
import type { PersistentQuery } from '../../catalog/catalog.ts'
import type { Upstream } from '../../catalog/upstream.ts'
import { type CompiledQuery, compilePersistentQuery } from '../../engine/compile-query.ts'
import { lateTopicKey, namedLateTopicOf } from '../../engine/side-topics.ts'
import { topicOfSkip } from '../../topology/skips.ts'
import { storedProperties } from '../config.ts'
import { mergeReports, type Report, type Reporter } from '../query-report.ts'
import type { Call } from '../threads/channel.ts'
import type { Executor } from '../threads/executor.ts'
import { createLateTopic, lateTopicOf } from './late-topics.ts'
import { PauseGate, type PauseState, pauseStateOf } from './pause-gate.ts'
import { type QuerySummary, type Summarizer, summarizerOf } from './query-summary.ts'
import { type Application, createStreams, silenceWarning } from './streams.ts'

export interface RunningQuery extends CompiledQuery {
  readonly streams: KafkaStreams
  readonly gate: PauseGate
  readonly reporter: Reporter
  readonly summarize: Summarizer
}

interface Launch {
  readonly query: PersistentQuery
  readonly application: Application
  readonly upstream: Upstream
}

export interface QueryStatus {
  readonly state: StreamsState
  readonly tasks: readonly TaskStatus[]
  /** The progress of this server's tasks. */
  readonly progress?: QuerySummary
  /** Why the query makes no progress, while it keeps recovering. */
  readonly stall?: string | undefined
  /** Asks the main thread to apply all commands before it acknowledges. See `PauseGate`. */
  readonly needsCatchUp?: boolean
}

/** The interval between two reports grows while the status stays the same. */
const statusInterval = { initialMs: 250, maxMs: 1000 }

/** By application id. Each thread has its own instance of this module. */
export const hostedQueries = new Map<string, RunningQuery>()

/** By application id, also of push queries. */
const upstreams = new Map<string, Upstream>()

/** Registers an application's `Upstream`, so that `setUpstream` can update it until disposal. */
export function followUpstream(applicationId: string, initial: Upstream) {
  upstreams.set(applicationId, initial)
  return {
    applicationsOf: (name: string) =>
      upstreams.get(applicationId)?.find(({ topic }) => topic === name)?.applications ?? [],
    has: (name: string) =>
      upstreams.get(applicationId)?.some((it) => it.topic === name && it.applications.length > 0) ??
      false,
    [Symbol.dispose]: () => void upstreams.delete(applicationId),
  }
}

/** Runs until the call is canceled, and emits the query's status meanwhile. */
export async function runPersistent(
  { context, runtime }: Executor,
  { query, application, upstream }: Launch,
  { signal, emit }: Call<QueryStatus>,
): Promise<void> {
  const environment = runtime(query.id, query.properties)
  const { reporter } = environment
  using inputs = followUpstream(application.applicationId, upstream)
  const compiled = compilePersistentQuery(
    { ...query, skips: await currentSkips(context, query) },
    { ...environment, combinesLateRows: !namedLateTopicOf(query) },
  )
  await createLateTopic(context, query)
  const lateTopic = lateTopicOf(context.config, query)
  const properties = {
    ...storedProperties(context.config, query.properties),
    [lateTopicKey]: lateTopic ?? '',
  }
  const streams = createStreams(
    context,
    {
      ...application,
      isShared: true,
      upstream: inputs.applicationsOf,
      report: () => reporter.report,
    },
    compiled,
    properties,
  )
  const gate = new PauseGate(streams, pauseStateOf(query))
  const summarize = summarizerOf(
    { root: compiled.root, sources: query.sources, lateTopic },
    streams,
    inputs.has,
  )
  hostedQueries.set(application.applicationId, { ...compiled, streams, gate, reporter, summarize })
  const failures: unknown[] = []
  let changed = new AbortController()
  const fail = (error: unknown) => {
    failures.push(error)
    changed.abort(null)
  }
  streams.on('error', fail).on('state', () => changed.abort(null))
  streams.on('expiredOutput', (message) =>
    environment.log({ stage: 'warning', message, position: undefined }),
  )
  streams.on('silentSource', (source) => environment.log(silenceWarning(source, query.sources)))
  streams.start().catch(fail)
  using _listener = addAbortListener(signal, () => void streams.close())
  let previous: QueryStatus | undefined
  let repeats = 0
  try {
    while (failures.length === 0 && streams.state !== 'closed') {
      changed = new AbortController()
      const { state, tasks } = streams
      const progress = summarize(tasks, reporter.report)
      const status = { state, tasks, progress, stall: stallOf(streams) }
      const open = gate.beginCatchUp()
      await emit({ ...status, needsCatchUp: open !== undefined })
      if (!signal.aborted) open?.()
      repeats = isDeepStrictEqual(status, previous) ? repeats + 1 : 0
      previous = status
      await sleep(context.clock, backoffMs(statusInterval, repeats), changed.signal)
    }
  } finally {
    hostedQueries.delete(application.applicationId)
  }
  if (failures.length > 0) throw failures[0]
}

/** Leaves out the skips whose topics have been created again. */
async function currentSkips({ client }: Executor['context'], { skips = [] }: PersistentQuery) {
  const topicIds = new Map<string | undefined, string | undefined>()
  for (const topic of new Set(skips.map(({ id }) => topicOfSkip(id) as string)))
    topicIds.set(topic, (await client.admin.findTopic(topic))?.topicId)
  return skips.filter(({ id, topicId }) => !topicId || topicId === topicIds.get(topicOfSkip(id)))
}

function stallOf({ stall }: KafkaStreams): string | undefined {
  if (stall === undefined) return undefined
  const reason = stall.cause instanceof Error ? stall.cause.message : String(stall.cause)
  return `The query has restarted ${stall.recoveries} times without progress: ${reason}`
}

/** The progress of the tasks of all servers. */
export async function gatherProgress(
  _executor: Executor,
  { applicationId }: { readonly applicationId: string },
): Promise<QuerySummary | undefined> {
  const query = hostedQueries.get(applicationId)
  if (query === undefined) return undefined
  const { streams, reporter, summarize } = query
  const [tasks, reports] = await Promise.all([streams.allTasks(), streams.peerReports<Report>()])
  return summarize(tasks, mergeReports([...reports, reporter.report]))
}

export function setUpstream(
  _executor: Executor,
  { applicationId, upstream }: { readonly applicationId: string; readonly upstream: Upstream },
): void {
  if (upstreams.has(applicationId)) upstreams.set(applicationId, upstream)
}

export function setPaused(
  _executor: Executor,
  { applicationId, pause }: { readonly applicationId: string; readonly pause: PauseState },
): void {
  hostedQueries.get(applicationId)?.gate.setPaused(pause)
}
