import { adminOptions, launchTemporaryCluster } from '@naru/launcher'
import type { DemoCluster } from './demo-cluster.ts'

const brokers = 3

export async function startTemporaryCluster(
  executable: string,
  isSecure: boolean,
  spareIds: readonly number[] = [],
): Promise<DemoCluster> {
  const startedAt = performance.now()
  const cluster = await launchTemporaryCluster({
    executable,
    brokers: brokers + spareIds.length,
    spareIds,
    isSecure,
  })
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  return {
    bootstrap: cluster.bootstrap,
    security: await adminOptions(cluster.security),
    control: cluster.control,
    description: `${brokers} temporary brokers${isSecure ? ' with SASL_SSL' : ''}, ready in ${seconds} s`,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
