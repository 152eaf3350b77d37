import type { Logger } from '@naru/base'
import { type Demotion, formatCause, type TimelineEvent } from '@naru/metadata'

/** Partitions named in one log line. A failover may change thousands. */
const maxExamples = 5

type IsrEvent = Extract<TimelineEvent, { type: 'isrShrunk' | 'isrExpanded' }>

/** Logs the fencings, demotions, elections and ISR changes of one metadata entry, with causes. */
export function logClusterEvents(logger: Logger, events: readonly TimelineEvent[]): void {
  const byCause = new Map<string, { elected: number; offline: number; examples: string[] }>()
  for (const event of events) {
    const cause = formatCause(event.cause)
    if (event.type === 'brokerFenced') logger.info('broker-fenced', { broker: event.nodeId, cause })
    else if (event.type === 'brokerUnfenced')
      logger.info('broker-unfenced', { broker: event.nodeId })
    else if (event.type === 'brokerDemoted') logger.warn('broker-demoted', demotionFields(event))
    else if (event.type === 'brokerReinstated')
      logger.info('broker-reinstated', demotionFields(event))
    else if (event.type === 'leaderElected' && event.leader !== event.previous) {
      const { topic, partition, previous, leader } = event
      const summary = byCause.get(cause) ?? { elected: 0, offline: 0, examples: [] }
      byCause.set(cause, summary)
      summary[leader < 0 ? 'offline' : 'elected']++
      if (summary.examples.length < maxExamples)
        summary.examples.push(`${topic}:${partition} ${nameOf(previous)}->${nameOf(leader)}`)
    }
  }
  for (const [cause, summary] of byCause)
    logger.info('partition-leaders-changed', { cause, ...summary })
  logIsrChanges(logger, events.filter(isIsrEvent))
}

function logIsrChanges(logger: Logger, events: readonly IsrEvent[]): void {
  for (const [cause, changes] of Map.groupBy(events, (event) => event.cause)) {
    const shrunk = changes.filter(({ type }) => type === 'isrShrunk').length
    // A change that replaces a member has two consecutive events.
    const byPartition = Map.groupBy(
      changes.slice(0, 2 * maxExamples),
      ({ topic, partition }) => `${topic}:${partition}`,
    )
    logger.info('partition-isr-changed', {
      cause: formatCause(cause),
      shrunk,
      expanded: changes.length - shrunk,
      examples: [...byPartition]
        .slice(0, maxExamples)
        .map(([name, own]) => `${name} ${formatIsrChange(own)}`),
    })
  }
}

function isIsrEvent(event: TimelineEvent): event is IsrEvent {
  return event.type === 'isrShrunk' || event.type === 'isrExpanded'
}

/** Describes the events of one partition, as in `[1,2,3]->[1,2]`. */
function formatIsrChange(events: readonly IsrEvent[]): string {
  const after = new Set(events.at(-1)?.isr)
  let before = after
  for (const { type, nodes } of events.toReversed())
    before = type === 'isrShrunk' ? before.union(new Set(nodes)) : before.difference(new Set(nodes))
  return [before, after].map((isr) => `[${[...isr].sort((a, b) => a - b)}]`).join('->')
}

function demotionFields({ nodeId, reason, path }: Demotion & { readonly nodeId: number }) {
  return { broker: nodeId, reason, ...(path !== '' && { directory: path }) }
}

function nameOf(leader: number): string {
  return leader < 0 ? 'none' : String(leader)
}
