import type { Cluster } from '../cluster.ts'
import type { Connection } from '../connection/connection.ts'

/**
 * Concatenates what each broker coordinates. If one fails, all are asked again, because they may
 * have taken over its groups and transactions.
 */
export function listFromAllBrokers<T>(
  cluster: Cluster,
  list: (connection: Connection, nodeId: number) => Promise<T[]>,
): Promise<T[]> {
  return cluster.retry(async () => {
    const { brokers } = await cluster.metadata([])
    const lists = brokers.map(async ({ nodeId }) => list(await cluster.broker(nodeId), nodeId))
    return (await Promise.all(lists)).flat()
  })
}
