import type { Api } from '@naru/protocol'
import { ClientConnection } from '../replication/client-connection.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import type { History } from './history.ts'

const requestTimeoutMs = 900

/** Sends one request to the leader of a partition. Resolves with undefined if none responds. */
export async function requestLeader<Q, R>(
  history: History,
  { topicId, partition }: TopicIdPartition,
  api: Api<Q, R>,
  request: NoInfer<Q>,
): Promise<R | undefined> {
  const leader = history.image.topicsById.get(topicId)?.partitions[partition]?.leader
  const node = history.nodes.find(({ id }) => id === leader)
  if (node === undefined) return undefined
  const connection = new ClientConnection(history, node)
  const response = await new Promise<R | undefined>((resolve) =>
    connection.send(api, request, requestTimeoutMs, resolve),
  )
  connection.close()
  return response
}
