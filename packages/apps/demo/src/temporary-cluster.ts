import { launchTemporaryCluster } from '../../../kits/launcher/src/temporary/temporary-cluster.ts'
import { adminOptions } from '../../../kits/launcher/src/security/dev-security.ts'
import type { DemoCluster } from './demo-cluster.ts'
import { pauseProcess } from '../../../kits/launcher/src/processes/pause.ts'

const brokers = 3

export async function startTemporaryCluster(
  isSecure: boolean,
  spareIds: readonly number[] = [],
): Promise<DemoCluster> {
  const startedAt = performance.now()
  const cluster = await launchTemporaryCluster({
    brokers: brokers + spareIds.length,
    spareIds,
    isSecure,
  })
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  return {
    bootstrap: cluster.bootstrap,
    security: await adminOptions(cluster.security),
    control: cluster.control,
    pause: async (nodeId) => pauseProcess(await cluster.control.pidOf(nodeId)),
    description: `${brokers} temporary brokers${isSecure ? ' with SASL_SSL' : ''}, ready in ${seconds} s`,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
