/** Cluster health checks, each with a status and a one-line detail. */
import { pluralize } from '@naru/base'
import {
  type ClusterView,
  formatPartition,
  isUnderReplicated,
  type QuorumView,
  replicationFactorOf,
  type StorageStatus,
  type TopicView,
} from '@naru/client'
import { describeDemotion } from '@naru/model'
import { groupOutages } from './outages.ts'
import { impairedText, quorumRows, votersText } from './quorum-rows.ts'

export interface HealthCheck {
  readonly check:
    | 'quorum'
    | 'brokers'
    | 'offline-partitions'
    | 'under-replicated-partitions'
    | 'replication-factor'
    | 'tiered-storage'
    | 'queue-retention'
    | 'paced-producers'
  /**
   * `unknown` means that the check could not be evaluated, which is not a failure. A `warning`
   * needs attention, but leaves the cluster healthy.
   */
  readonly status: 'ok' | 'warning' | 'failing' | 'unknown'
  readonly detail: string
  /** Replaces a `detail` that may be too long for a headline. */
  readonly summary?: string
}

/** Why a part of the cluster's state is missing. */
interface Unavailable {
  readonly reason: string
  /** False if the reason says nothing about the cluster's health. */
  readonly isFailure: boolean
  /** The user may not describe the cluster. */
  readonly isDenied?: boolean
}

export interface ClusterState {
  readonly cluster: ClusterView
  readonly topics: readonly TopicView[]
  /** The quorum state, or the reason it is unavailable. */
  readonly quorum: QuorumView | Unavailable
  /** Likewise for tiered storage. Absent unless the cluster uses it. */
  readonly storage?: Pick<StorageStatus, 'partitions' | 'problems'> | Unavailable
  /** The voters that have registered as neither a broker nor a dedicated controller. */
  readonly unregisteredVoters?: readonly number[]
  readonly nowMs: number
}

/** Maximum number of partitions or topics listed by name in a detail. */
const maxListed = 3

const heldText =
  'the cluster serves no records until it has taken its store over; see docs/guides/BACKUPS.md'

export function healthChecks(state: ClusterState): HealthCheck[] {
  const quorum = quorumCheck(state)
  const others = [brokersCheck(state), offlineCheck(state), underReplicatedCheck(state)]
  const known = hasController(state) ? others : others.map(asLastKnown)
  const storage = storageChecks(state)
  // A restored cluster is held until it has taken its object store over, and replicates nothing
  // meanwhile. The storage check reports that cause, so it precedes the checks that fail from it.
  const ordered = state.cluster.isHeld ? [...storage, ...known] : [...known, ...storage]
  const { retentionWarnings, pacingWarnings } = state.cluster
  return [
    quorum,
    ...ordered,
    ...singleReplicaChecks(state),
    ...warningChecks('queue-retention', retentionWarnings),
    ...warningChecks('paced-producers', pacingWarnings),
  ]
}

/**
 * Names the topics that one disk failure would lose, although another machine could hold a copy.
 * Topics keep their replication factor when a cluster grows. This is only a warning, because a
 * single replica can be deliberate.
 */
function singleReplicaChecks({ cluster, topics }: ClusterState): HealthCheck[] {
  const machines = new Set(cluster.brokers.map(({ hostId, nodeId }) => hostId ?? nodeId))
  const names = topics
    .filter(({ partitions }) => partitions.some((entry) => replicationFactorOf(entry) === 1))
    .map(({ name }) => name)
  if (machines.size < 2 || names.length === 0) return []
  const summary = `${pluralize(names.length, 'topic')} with a single replica (${listed(names.sort())})`
  const detail = `${summary}; add replicas with naru topic set-replicas`
  return [{ check: 'replication-factor', status: 'warning', detail, summary }]
}

/**
 * Reports the brokers' warnings. These must not fail the check: one job that is delayed for a
 * month, for example, would block every rolling restart.
 */
function warningChecks(
  check: HealthCheck['check'],
  warnings: readonly string[] = [],
): HealthCheck[] {
  if (warnings.length === 0) return []
  const [first, ...others] = warnings
  const more = others.length > 0 ? ` (and ${pluralize(others.length, 'similar warning')})` : ''
  const detail = warnings.join('; ')
  return [{ check, status: 'warning', detail, summary: `${first}${more}` }]
}

function storageChecks({ cluster, storage }: ClusterState): HealthCheck[] {
  const check = 'tiered-storage'
  if (storage === undefined) return []
  if ('reason' in storage) {
    const detail = cluster.isHeld ? `${heldText}; ${storage.reason}` : storage.reason
    return [{ check, status: storage.isFailure || cluster.isHeld ? 'failing' : 'unknown', detail }]
  }
  const { partitions, problems } = storage
  if (problems.length > 0) return [{ check, status: 'failing', detail: problems.join('; ') }]
  return [
    { check, status: 'ok', detail: `0 of ${pluralize(partitions.length, 'remote log')} failing` },
  ]
}

function hasController({ quorum }: ClusterState): boolean {
  return 'reason' in quorum ? !quorum.isFailure : quorum.leader >= 0
}

/** Without a controller, failed brokers are not fenced, so the metadata may be stale. */
function asLastKnown({ check, status, detail }: HealthCheck): HealthCheck {
  return {
    check,
    status: status === 'ok' ? 'unknown' : status,
    detail: `${detail} (last known state)`,
  }
}

/** A cluster is known to be healthy only if every check has been evaluated. */
export function overallStatus(checks: readonly HealthCheck[]): 'ok' | 'failing' | 'unknown' {
  const has = (status: HealthCheck['status']) => checks.some((check) => check.status === status)
  if (has('failing')) return 'failing'
  return has('unknown') ? 'unknown' : 'ok'
}

const headlines = { ok: 'Healthy', failing: 'Unhealthy', unknown: 'Unknown (no fault found)' }

/** One-line summary, such as `Healthy: …`, with the checks that decide it and any warnings. */
export function healthSummary(checks: readonly HealthCheck[]): string {
  const overall = overallStatus(checks)
  const details = checks
    .filter(({ status }) => status === overall || status === 'warning')
    .map(({ detail, summary }) => summary ?? detail)
  return `${headlines[overall]}: ${details.join('; ')}`
}

function quorumCheck(state: ClusterState): HealthCheck {
  const { cluster, quorum, unregisteredVoters = [], nowMs } = state
  const check = 'quorum'
  if ('reason' in quorum) {
    return { check, status: quorum.isFailure ? 'failing' : 'unknown', detail: quorum.reason }
  }
  const { leader, leaderEpoch: term } = quorum
  if (leader < 0) return { check, status: 'failing', detail: `no leader in term ${term}` }
  const fenced = cluster.brokers.filter(({ isFenced }) => isFenced).map(({ nodeId }) => nodeId)
  const rows = quorumRows(quorum, nowMs).map((row) => {
    // A killed broker is fenced before the quorum reports it as lagging.
    return row.role === 'voter' && fenced.includes(row.id) ? { ...row, isCaughtUp: false } : row
  })
  const hasLaggingVoter = rows.some(({ role, isCaughtUp }) => role !== 'observer' && !isCaughtUp)
  const detail = `leader ${leader}, ${votersText(rows)}`
  const impaired = impairedText(quorum)
  if (impaired !== undefined) return { check, status: 'failing', detail: `${detail}, ${impaired}` }
  if (hasLaggingVoter) return { check, status: 'failing', detail }
  if (unregisteredVoters.length === 0) return { check, status: 'ok', detail }
  const ids = unregisteredVoters.join(', ')
  return { check, status: 'failing', detail: `${detail} (not registered yet: ${ids})` }
}

function brokersCheck({ cluster, topics }: ClusterState): HealthCheck {
  const alive = cluster.brokers.filter(({ isFenced }) => !isFenced).map(({ nodeId }) => nodeId)
  const known = new Set(cluster.brokers.map(({ nodeId }) => nodeId))
  // Older clusters omit fenced brokers, which then appear only in replica assignments.
  const replicaIds = topics.flatMap(({ partitions }) =>
    partitions.flatMap(({ replicas }) => replicas),
  )
  for (const nodeId of replicaIds) known.add(nodeId)
  const missing = [...known].filter((nodeId) => !alive.includes(nodeId)).sort((a, b) => a - b)
  const count = `${alive.length} of ${pluralize(known.size, 'broker')} alive`
  const faults = brokerFaults(cluster)
  if (missing.length + faults.length === 0) return { check: 'brokers', status: 'ok', detail: count }
  const { hostIds, nodeIds } = groupOutages(cluster.brokers, missing)
  const down = [...hostIds.map((hostId) => `host ${hostId}`), ...nodeIds].join(', ')
  const liveness = missing.length === 0 ? count : `${count} (down: ${down})`
  return { check: 'brokers', status: 'failing', detail: [liveness, ...faults].join('; ') }
}

/**
 * Describes the brokers whose leaderships were moved away (demotions), and the measured faults for
 * which no broker has been demoted (symptoms).
 */
export function brokerFaults({ brokers, symptoms = [] }: ClusterView): string[] {
  const demoted = brokers.flatMap(({ nodeId, demotions = [] }) =>
    demotions.map((demotion) => describeDemotion(nodeId, demotion)),
  )
  return [...demoted, ...symptoms]
}

function offlineCheck({ topics }: ClusterState): HealthCheck {
  const offline = partitionsOf(topics).filter(({ leader }) => leader < 0)
  return partitionsCheck('offline-partitions', offline, { topics, label: 'offline' })
}

function underReplicatedCheck({ cluster, quorum, topics }: ClusterState): HealthCheck {
  const underReplicated = partitionsOf(topics).filter(isUnderReplicated)
  const label = 'under-replicated'
  const check = partitionsCheck('under-replicated-partitions', underReplicated, { topics, label })
  const demoted = cluster.brokers
    .filter(({ isFenced, demotions }) => !isFenced && demotions !== undefined)
    .map(({ nodeId }) => nodeId)
    .filter((id) =>
      underReplicated.some(({ replicas, isr }) => replicas.includes(id) && !isr.includes(id)),
    )
  const isAlive = (id: number) =>
    cluster.brokers.some(({ nodeId, isFenced }) => nodeId === id && !isFenced)
  // Reassignments are not listed while the controller does not respond, or for a user who may not
  // describe the cluster. Without that list, a replica that is being added looks like one that
  // lags, so the result is unknown.
  const mayBeMoving =
    'reason' in quorum &&
    (quorum.isFailure || quorum.isDenied === true) &&
    underReplicated.every(({ replicas }) => replicas.every(isAlive))
  if (check.status === 'failing' && demoted.length === 0 && mayBeMoving)
    return { ...check, status: 'unknown', detail: `${check.detail}, or being reassigned` }
  if (demoted.length === 0) return check
  const cause = `demoted broker${demoted.length === 1 ? '' : 's'} ${demoted.join(', ')}`
  return { ...check, detail: `${check.detail}, without ${cause}` }
}

function partitionsOf(topics: readonly TopicView[]) {
  return topics.flatMap(({ name, partitions }) => {
    return partitions.map((entry) => {
      return { ...entry, name: formatPartition({ topic: name, partition: entry.partition }) }
    })
  })
}

function partitionsCheck(
  check: HealthCheck['check'],
  affected: readonly { readonly name: string }[],
  { topics, label }: { topics: readonly TopicView[]; label: string },
): HealthCheck {
  const total = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
  const count = `${affected.length} of ${pluralize(total, 'partition')} ${label}`
  if (affected.length === 0) return { check, status: 'ok', detail: count }
  const names = affected.map(({ name }) => name)
  return { check, status: 'failing', detail: `${count} (${listed(names)})` }
}

function listed(names: readonly string[]): string {
  const more = names.length > maxListed ? ` and ${names.length - maxListed} more` : ''
  return names.slice(0, maxListed).join(', ') + more
}
