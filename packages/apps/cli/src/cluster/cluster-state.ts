import { type Client, NaruError, type QuorumView } from '@naru/client'
import type { ClusterState } from './health-checks.ts'

export async function fetchClusterState(client: Client): Promise<ClusterState> {
  const quorum = await fetchQuorum(client)
  const cluster = await client.admin.cluster.describe()
  const topics = await client.admin.listTopics()
  return { quorum, cluster, topics, nowMs: Date.now() }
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
    if (error.code !== 'NARU_BROKER' && error.code !== 'NARU_TIMEOUT') throw error
    const isLeaderless = error.kafka?.name === 'REQUEST_TIMED_OUT'
    const reason = isLeaderless ? 'no leader' : `no response from the leader: ${error.message}`
    return { reason, isFailure: true }
  }
}
