import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'

/** Concatenates what each broker coordinates. One that has left the cluster coordinates nothing. */
export async function listFromAllBrokers<T>(
  cluster: Cluster,
  list: (connection: Connection, nodeId: number) => Promise<T[]>,
): Promise<T[]> {
  const liveBrokers = async () => (await cluster.metadata([])).brokers.map(({ nodeId }) => nodeId)
  const lists = (await liveBrokers()).map((nodeId) =>
    cluster.retry(async (retries) => {
      if (retries > 0 && !(await liveBrokers()).includes(nodeId)) return []
      return list(await cluster.broker(nodeId), nodeId)
    }),
  )
  return (await Promise.all(lists)).flat()
}
