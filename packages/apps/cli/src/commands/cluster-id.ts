import { printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'

export const view: View<{ readonly clusterId: string }> = {
  kind: 'ClusterId',
  name: ({ clusterId }) => clusterId,
  fields: [{ name: 'clusterId', type: 'string', value: ({ clusterId }) => clusterId }],
}

export function run(options: ConnectionOptions): Promise<void> {
  return withClient(options, 'get the cluster id', async ({ admin }) => {
    const { clusterId } = await admin.cluster.describe()
    const text = () => `${clusterId}\n`
    await printRows(view, [{ clusterId }], { format: options.format, text })
  })
}
