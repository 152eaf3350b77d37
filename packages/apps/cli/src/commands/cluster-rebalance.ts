import { withClient } from '../connection.ts'
import { warn } from '../output/style.ts'
import { withRetries } from '../scaling/retry.ts'
import { ScalingCommand, type ScalingOptions } from '../scaling/scaling-command.ts'

export { planView as view } from '../scaling/plan-view.ts'

export function run(options: ScalingOptions): Promise<void> {
  return withClient(options, 'rebalance the cluster', async ({ admin }) => {
    const { brokers } = await withRetries(() => admin.cluster.describe())
    for (const { nodeId } of brokers.filter(({ isFenced }) => isFenced)) {
      warn(`broker ${nodeId} is fenced, so it neither gains nor loses replicas`)
    }
    await new ScalingCommand(admin, { kind: 'rebalance' }, options).run('the cluster is balanced')
  })
}
