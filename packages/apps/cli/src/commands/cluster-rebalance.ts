import { warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { isCordoned, withRetries } from '@naru/scaling'
import { ScalingCommand, type ScalingOptions } from '../scaling/scaling-command.ts'

export { planView as view } from '@naru/cli-kit/plan-view'

export function run(options: ScalingOptions): Promise<void> {
  return withClient(options, 'rebalance the cluster', async ({ admin }) => {
    const { brokers } = await withRetries(() => admin.cluster.describe())
    const skipped: number[] = []
    for (const { nodeId, isFenced } of brokers) {
      if (!isFenced && !(await withRetries(() => isCordoned(admin, nodeId)))) continue
      skipped.push(nodeId)
      const remedy = isFenced
        ? ''
        : `; \`naru broker decommission ${nodeId} --cancel\` uncordons it`
      const state = isFenced ? 'fenced' : 'cordoned'
      warn(`broker ${nodeId} is ${state}, so it neither gains nor loses replicas${remedy}`)
    }
    const exception = skipped.length === 0 ? '' : `, except for broker ${skipped.join(' and ')}`
    const command = new ScalingCommand(admin, { kind: 'rebalance' }, options)
    await command.run(`the cluster is balanced${exception}`)
  })
}
