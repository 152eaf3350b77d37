import { Type } from '@naru/service-kit'
import type { Cluster, Config, HistoryPoint, Reassignment } from '../api-types.ts'
import { clusterSummary } from '../cluster/summaries.ts'
import { type ConsoleContext, requires } from '../context.ts'

export const brokerParams = Type.Object({ nodeId: Type.Integer({ minimum: 0 }) })

export function addClusterRoutes({ app, monitors }: ConsoleContext): void {
  app.get('/api/cluster', { config: requires.user }, async ({ caller }): Promise<Cluster> => {
    const { sample, snapshot, isStale } = await monitors.of(caller).observe()
    return { ...clusterSummary(sample, snapshot), isStale }
  })

  app.get(
    '/api/cluster/history',
    { config: requires.user },
    ({ caller }): readonly HistoryPoint[] => monitors.of(caller).history,
  )

  app.get(
    '/api/brokers/:nodeId/configs',
    { config: requires.cluster('describe-configs'), schema: { params: brokerParams } },
    ({ caller, params }): Promise<Config[]> =>
      caller.client.admin.configs.describe({ kind: 'broker', name: String(params.nodeId) }),
  )

  app.get(
    '/api/reassignments',
    { config: requires.cluster('describe') },
    ({ caller }): Promise<Reassignment[]> => caller.client.admin.partitions.reassignments(),
  )
}
