import { type Clock, sleep } from '@naru/base'
import { type ClusterEvent, NaruError } from '@naru/client'
import { type ClusterState, eventCause, eventSubject, eventText } from '@naru/monitoring'
import type { Caller } from '@naru/service-kit'
import type { Timeline, TimelineFrame } from '../api-types.ts'
import type { Monitor } from '../cluster/monitor.ts'
import type { BrokerExit, Supervisor } from '../context.ts'
import { isUserTopic } from '../internal-names.ts'
import { failoversOf } from './failovers.ts'
import { plannedEvents } from './planned-stops.ts'
import { countsOf, phasesOf, type TimedEvent } from './tracks.ts'

const maxEventAgeMs = 24 * 3_600_000
const maxEvents = 50_000
const maxListedEvents = 500
const frameIntervalMs = 200

export function buildTimeline(
  { cluster, topics }: Pick<ClusterState, 'cluster' | 'topics'>,
  events: readonly ClusterEvent[],
  exits: readonly BrokerExit[],
): Omit<Timeline, 'nowMs' | 'running'> {
  const timed = events.filter((event): event is TimedEvent => event.timestampMs !== undefined)
  const planned = plannedEvents(events)
  const counts = countsOf(
    cluster.brokers.map(({ nodeId }) => nodeId),
    topics.filter(({ name }) => isUserTopic(name)),
    timed,
  )
  const tracks = cluster.brokers.map((broker) => ({
    nodeId: broker.nodeId,
    phases: phasesOf(broker, timed, exits, planned),
    counts: counts.get(broker.nodeId) ?? [],
  }))
  return {
    tracks,
    controllers: controllersOf(cluster.controller, timed, exits),
    failovers: failoversOf(timed, exits, tracks, planned),
    events: events
      .filter(isListed)
      .slice(-maxListedEvents)
      .reverse()
      .map((event) => ({
        atMs: event.timestampMs,
        type: event.type,
        subject: eventSubject(event),
        text: eventText(event),
        cause: eventCause(event),
        isPlanned: planned.has(event),
      })),
  }
}

/** A term ends when its leader exits, because no election follows if that loses the quorum. */
function controllersOf(
  current: number,
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
): Timeline['controllers'] {
  const elected = events.flatMap((event) =>
    event.type === 'quorumLeaderElected' ? [{ atMs: event.timestampMs, nodeId: event.nodeId }] : [],
  )
  const terms = elected.length > 0 ? elected : [{ atMs: 0, nodeId: current }]
  const vacancies = exits
    .filter(({ atMs, nodeId }) => terms.findLast((term) => term.atMs <= atMs)?.nodeId === nodeId)
    .map(({ atMs }) => ({ atMs, nodeId: -1 }))
  return [...terms, ...vacancies].sort((a, b) => a.atMs - b.atMs)
}

/** An unclean election may have lost records, which matters in an internal topic too. */
function isListed(event: ClusterEvent): boolean {
  return !('topic' in event) || isUserTopic(event.topic) || event.type === 'uncleanElection'
}

interface Sources {
  readonly caller: Caller
  readonly monitor: Monitor
  readonly supervisor: Supervisor | undefined
  readonly clock: Clock
}

/** An empty timeline would claim that nothing has happened. */
async function hasEvents({ client }: Caller, signal: AbortSignal): Promise<boolean> {
  try {
    await Array.fromAsync(client.admin.cluster.events({ maxAgeMs: 1, signal }))
    return true
  } catch (error) {
    if (NaruError.is(error, 'NARU_UNSUPPORTED')) return false
    throw error
  }
}

/** Yields the whole timeline whenever it changes. */
export async function* watchTimeline(
  { caller, monitor, supervisor, clock }: Sources,
  signal: AbortSignal,
): AsyncGenerator<TimelineFrame> {
  if (!(await hasEvents(caller, signal))) return yield 'unavailable'
  const events: ClusterEvent[] = []
  let received = 0
  let failure: unknown
  const read = async () => {
    const request = { maxAgeMs: maxEventAgeMs, follow: true, signal }
    for await (const event of caller.client.admin.cluster.events(request)) {
      received++
      if (events.push(event) > maxEvents) events.splice(0, maxEvents / 10)
    }
  }
  read().catch((error: unknown) => {
    failure = error
  })
  // Sampling stalls while the quorum has no leader, which is when the timeline matters most.
  let { sample } = await monitor.observe()
  let version: string | undefined
  while (!signal.aborted) {
    await sleep(clock, frameIntervalMs, signal)
    if (failure !== undefined) throw failure
    await caller.requireCluster('DESCRIBE')
    sample = monitor.latest?.sample ?? sample
    const status = await supervisor?.status()
    const current = [
      received,
      status?.running,
      sample.topics.length,
      sample.cluster.brokers.length,
    ].join()
    if (current === version) continue
    version = current
    monitor.observe().catch(() => {})
    const timeline = buildTimeline(sample, events, status?.exits ?? [])
    yield { ...timeline, nowMs: clock.now(), running: status?.running }
  }
}
