import { readConnectorFile } from '../connect/connector-file.ts'
import { connectorView, printChange } from '../connect/connector-view.ts'
import {
  type ConnectCommandOptions,
  callWorker,
  connectorPath,
} from '../connect/worker-connection.ts'

export const view = connectorView

export async function run(
  file: string,
  options: ConnectCommandOptions & { readonly update?: boolean },
): Promise<void> {
  const config = readConnectorFile(file)
  const { name } = config
  const request = options.update
    ? { method: 'PUT', path: connectorPath(name, '/config'), body: config }
    : { method: 'POST', path: '/connectors', body: { name, config } }
  await callWorker(options, `create connector ${name}`, request)
  await printChange(name, options.update ? 'configured' : 'created', options)
}
