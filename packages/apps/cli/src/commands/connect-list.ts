import { escapeLine, printRows, table } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import {
  type ConnectorStatus,
  connectorView,
  describeRetrying,
  retryingOf,
} from '../connect/connector-view.ts'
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
  const { format } = options
  const rows = Object.values(connectors).map(({ status }) => status)
  const notes = rows.flatMap((row) => {
    const retrying = retryingOf(row)
    return retrying ? `\n${escapeLine(row.name)}: ${describeRetrying(retrying)}\n` : []
  })
  const text = () => table(connectorView, rows, format) + notes.join('')
  await printRows(connectorView, rows, { format, text })
})
