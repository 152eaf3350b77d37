import { printRows } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { type ConnectorStatus, connectorView } from '../connect/connector-view.ts'
import { callWorker, connectCommand } from '../connect/worker-connection.ts'

export const command = connectCommand('list', connectorView)
  .description('list connectors')
  .addHelpText('after', examples('naru connect list'))

command.action(async (options) => {
  const connectors = await callWorker<Record<string, { status: ConnectorStatus }>>(
    options,
    'list connectors',
    { path: '/connectors?expand=status' },
  )
  await printRows(
    connectorView,
    Object.values(connectors).map(({ status }) => status),
    options,
  )
})
