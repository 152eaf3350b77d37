import { launchTemporaryCluster } from '../dev/temporary-cluster.ts'
import type { DemoCluster } from './demo-cluster.ts'

const brokers = 3

export async function startTemporaryCluster(): Promise<DemoCluster> {
  const startedAt = performance.now()
  const cluster = await launchTemporaryCluster({ brokers })
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  return {
    bootstrap: cluster.bootstrap,
    control: cluster.control,
    description: `${brokers} temporary brokers, ready in ${seconds} s`,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
