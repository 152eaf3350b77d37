import { printRows, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'

const view: View<{ readonly clusterId: string }> = {
  kind: 'ClusterId',
  name: ({ clusterId }) => clusterId,
  fields: [{ name: 'clusterId', type: 'string', value: ({ clusterId }) => clusterId }],
}

export const command = clientCommand('id', view)
  .description('print the cluster id')
  .addHelpText('after', examples('naru cluster id'))

command.action((options) => {
  return withClient(options, 'get the cluster id', async ({ admin }) => {
    const { clusterId } = await admin.cluster.describe()
    const text = () => `${clusterId}\n`
    await printRows(view, [{ clusterId }], { format: options.format, text })
  })
})
