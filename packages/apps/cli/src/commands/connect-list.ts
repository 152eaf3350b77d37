import { printRows } from '@naru/cli-kit'
import { type ConnectorStatus, connectorView } from '../connect/connector-view.ts'
import { type ConnectCommandOptions, callWorker } from '../connect/worker-connection.ts'

export const view = connectorView

export async function run(options: ConnectCommandOptions): Promise<void> {
  const connectors = await callWorker<Record<string, { status: ConnectorStatus }>>(
    options,
    'list connectors',
    { path: '/connectors?expand=status' },
  )
  await printRows(
    view,
    Object.values(connectors).map(({ status }) => status),
    options,
  )
}
