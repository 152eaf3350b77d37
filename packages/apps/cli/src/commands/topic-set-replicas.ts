import { pluralize } from '@naru/base'
import { warn } from '@naru/cli-kit'
import { requireTopic, withClient } from '@naru/cli-kit/client'
import { ScalingCommand, type ScalingOptions } from '../scaling/scaling-command.ts'

export { planView as view } from '@naru/cli-kit/plan-view'

export function run(topic: string, factor: number, options: ScalingOptions): Promise<void> {
  const operation = `change the replication factor of ${topic}`
  return withClient(options, operation, async (client) => {
    const { admin } = client
    await requireTopic(client, topic, operation)
    const configs = await admin.describeTopicConfigs(topic)
    const minIsr = Number(configs.find(({ name }) => name === 'min.insync.replicas')?.value)
    if (factor > 1 && factor <= minIsr) {
      warn(
        `with min.insync.replicas=${minIsr}, acks=all writes will fail while any replica is down`,
      )
    }
    const command = new ScalingCommand(admin, { kind: 'replicationFactor', topic, factor }, options)
    await command.run(`${topic} has ${pluralize(factor, 'replica')}`)
  })
}
