import { printRows } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import { brokerRows } from '@naru/monitoring'
import { brokerView } from '../cluster/broker-view.ts'

export const view = brokerView

export function run(options: ConnectionOptions): Promise<void> {
  return withClient(options, 'list brokers', async ({ admin }) => {
    const cluster = await admin.cluster.describe()
    const topics = await admin.listTopics()
    const rows = brokerRows(cluster, topics, await admin.cluster.unreachableBrokers(cluster))
    await printRows(view, rows, options)
  })
}
