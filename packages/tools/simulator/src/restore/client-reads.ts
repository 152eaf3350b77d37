/** Reads through the Kafka protocol, and retries until the cluster responds. */
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { endOffsetOf, type StoredRecord } from '@naru/records'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { type FetchedPartition, fetchRequest } from '../replication/fetch-request.ts'
import { LeaderCache, type TopicIdPartition } from '../replication/leader-cache.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { readCommitted } from '../transactions/committed-consumer.ts'

const requestTimeoutMs = 900
const retryBackoffMs = 50

/** The committed offsets of the workload's group, by partition. */
export async function readPositions(cluster: ReplicationCluster) {
  const client = new CoordinatorClient(cluster, cluster.random.split(), 'g')
  const positions = await retry(
    cluster,
    () => new Promise<ReadonlyMap<number, bigint> | undefined>((done) => client.fetchOffsets(done)),
  )
  client.close()
  return positions
}

/** Reads as `read_committed`. `ends` has the high watermark and the last stable offset. */
export async function readAll(cluster: ReplicationCluster, name: TopicIdPartition) {
  const leader = new LeaderCache(cluster, cluster.random.split(), name)
  const fetch = (offset: bigint) =>
    new Promise<FetchedPartition | undefined>((resolve) => {
      const request = { ...fetchRequest(name, offset, { isolationLevel: 1 }), maxWaitMs: 20 }
      const { connection } = leader
      if (connection === undefined) return resolve(undefined)
      connection.send(apis.fetch, request, requestTimeoutMs, (response) => {
        const result = response?.responses[0]?.partitions[0]
        // A former leader still serves fetches, with a follower's high watermark (KIP-392).
        const topic = cluster.committedMetadata.image.topicsById.get(name.topicId)
        const isLeader = topic?.partitions[name.partition]?.leader === connection.node.id
        if (isLeader && result?.errorCode === kafkaErrors.NONE.code) return resolve(result)
        leader.invalidate()
        resolve(undefined)
      })
    })
  const records: StoredRecord[] = []
  for (let position = 0n; ;) {
    const result = await retry(cluster, () => fetch(position))
    const bytes = result.records ?? Buffer.alloc(0)
    records.push(...readCommitted(bytes, result).filter(({ offset }) => offset >= position))
    position = endOffsetOf(bytes) ?? position
    if (position < result.lastStableOffset) continue
    leader.invalidate()
    return { records, ends: [result.highWatermark, result.lastStableOffset] }
  }
}

async function retry<T>({ clock }: ReplicationCluster, attempt: () => Promise<T | undefined>) {
  for (;;) {
    const result = await attempt()
    if (result !== undefined) return result
    await clock.sleep(retryBackoffMs)
  }
}
