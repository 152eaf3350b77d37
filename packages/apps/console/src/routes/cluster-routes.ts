import { Type } from '@naru/service-kit'
import type { BrokerStorage, Cluster, Config, Reassignments } from '../api-types.ts'
import { brokerStorage, reassignmentProgress } from '../cluster/storage.ts'
import { clusterSummary } from '../cluster/summaries.ts'
import { type ConsoleContext, requires } from '../context.ts'

export const brokerParams = Type.Object({ nodeId: Type.Integer({ minimum: 0 }) })

export function addClusterRoutes({ app, monitors }: ConsoleContext): void {
  app.get('/api/cluster', { config: requires.user }, async ({ caller }): Promise<Cluster> => {
    return clusterSummary(await monitors.of(caller).observe())
  })

  app.get(
    '/api/brokers/:nodeId/configs',
    { config: requires.cluster('describe-configs'), schema: { params: brokerParams } },
    ({ caller, params }): Promise<Config[]> =>
      caller.client.admin.configs.describe({ kind: 'broker', name: String(params.nodeId) }),
  )

  app.get(
    '/api/reassignments',
    { config: requires.cluster('describe') },
    async ({ caller }): Promise<Reassignments> => {
      const [moves, { sample }] = await Promise.all([
        caller.client.admin.partitions.reassignments(),
        monitors.of(caller).observe(),
      ])
      return reassignmentProgress(moves, sample)
    },
  )

  app.get(
    '/api/brokers/:nodeId/storage',
    { config: requires.cluster('describe'), schema: { params: brokerParams } },
    async ({ caller, params }): Promise<BrokerStorage> =>
      brokerStorage(await caller.client.admin.cluster.logDirectories(params.nodeId)),
  )
}
