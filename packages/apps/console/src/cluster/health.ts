import { capitalize, pluralize } from '@naru/base'
import { isUnderReplicated } from '@naru/client'
import { brokerFaults, type ClusterState, groupOutages, healthChecks } from '@naru/monitoring'
import { type Broker, type Cluster, isRunning } from '../api-types.ts'

const conjunction = new Intl.ListFormat('en-GB')

/** Restates the checks of `naru cluster health` as one sentence, with the cause first. */
export function healthOf(
  state: ClusterState,
  brokers: readonly Pick<Broker, 'nodeId' | 'state'>[],
): Pick<Cluster, 'health' | 'summary'> {
  const { quorum, topics } = state
  // The other checks would describe outdated metadata.
  if ('reason' in quorum ? quorum.isFailure : quorum.leader < 0) {
    const reason = 'reason' in quorum ? quorum.reason : 'no leader'
    const summary = `The quorum is unavailable (${reason}), so failed leaders cannot be replaced.`
    return { health: 'critical', summary }
  }
  const partitions = topics.flatMap((topic) => topic.partitions)
  const total = pluralize(partitions.length, 'partition')
  const checks = healthChecks(state)
  const failing = checks.filter(({ status }) => status === 'failing')
  if (failing.length === 0) {
    const alive = `${pluralize(brokers.length, 'broker')} alive`
    const unknown = checks.filter(({ status }) => status === 'unknown').map(({ detail }) => detail)
    if (unknown.length === 0)
      return { health: 'healthy', summary: `${alive}, ${total}, every replica in sync.` }
    const summary = `No fault found: ${alive}, ${total} online. ${capitalize(unknown.join('; '))}.`
    return { health: 'unknown', summary }
  }
  const down = brokers.filter((broker) => !isRunning(broker)).map(({ nodeId }) => nodeId)
  const { hostIds, nodeIds } = groupOutages(state.cluster.brokers, down)
  const offline = partitions.filter(({ leader }) => leader < 0).length
  const lagging = partitions.filter(
    (partition) => partition.leader >= 0 && isUnderReplicated(partition),
  ).length
  const verb = (count: number) => (count === 1 ? 'is' : 'are')
  const outage = (kind: string, names: readonly string[]) =>
    names.length > 0 &&
    `${kind}${names.length === 1 ? '' : 's'} ${conjunction.format(names)} ${verb(names.length)} down`
  const problems = [
    outage('Host', hostIds),
    outage('Broker', nodeIds.map(String)),
    ...brokerFaults(state.cluster).map(capitalize),
    offline > 0 && `${offline} of ${total} ${verb(offline)} offline`,
    lagging > 0 && `${lagging} of ${total} ${verb(lagging)} under-replicated`,
    ...failing.flatMap(({ check, detail }) =>
      check === 'tiered-storage' ? [`Tiered storage is failing: ${detail}`] : [],
    ),
  ].filter((problem) => problem !== false)
  return {
    health: offline > 0 ? 'critical' : 'degraded',
    summary: `${problems.join('; ') || 'A voter of the quorum has not caught up'}.`,
  }
}
