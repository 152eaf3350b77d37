import { type Client, NaruError, type QuorumView } from '@naru/client'
import { systemClock } from '@naru/platform'
import type { ClusterSample } from './cluster-snapshot.ts'
import type { ClusterState } from './health-checks.ts'

export async function fetchClusterState(
  client: Client,
  clock = systemClock,
): Promise<ClusterState> {
  const quorum = await fetchQuorum(client)
  const cluster = await client.admin.cluster.describe()
  const listed = await client.admin.listTopics()
  // Without a controller, listing the reassignments would only time out.
  const isControllerDown = 'reason' in quorum && quorum.isFailure
  const topics = isControllerDown ? listed : await client.admin.partitions.withAdding(listed)
  return { quorum, cluster, topics, nowMs: clock.now() }
}

export async function sampleCluster(client: Client, clock = systemClock): Promise<ClusterSample> {
  const [state, progress] = await Promise.all([
    fetchClusterState(client, clock),
    client.admin.partitions.progress().catch(emptyOnClientError),
  ])
  const unreachable = await client.admin.cluster.unreachableBrokers(state.cluster)
  return { ...state, progress, unreachable }
}

/** Rates are unavailable on a cluster without gRPC. */
function emptyOnClientError(error: unknown): [] {
  if (!NaruError.is(error)) throw error
  return []
}

/** An unresponsive quorum is a health check result, not a command error. */
async function fetchQuorum({ admin }: Client): Promise<ClusterState['quorum']> {
  try {
    return (await admin.cluster.quorum()) satisfies QuorumView
  } catch (error) {
    if (!NaruError.is(error)) throw error
    const isUnsupported =
      error.code === 'NARU_UNSUPPORTED' || error.kafka?.name === 'UNSUPPORTED_VERSION'
    if (isUnsupported) return { reason: 'DescribeQuorum is not supported', isFailure: false }
    if (error.kafka?.name === 'CLUSTER_AUTHORIZATION_FAILED')
      return { reason: 'not authorized to describe the quorum', isFailure: false }
    if (error.code !== 'NARU_BROKER' && error.code !== 'NARU_TIMEOUT') throw error
    const isLeaderless = error.kafka?.name === 'REQUEST_TIMED_OUT'
    const reason = isLeaderless ? 'no leader' : `no response from the leader: ${error.message}`
    return { reason, isFailure: true }
  }
}
