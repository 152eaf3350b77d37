import { examples } from '@naru/cli-kit/program'
import { readConnectorFile } from '../connect/connector-file.ts'
import { connectorView, printChange } from '../connect/connector-view.ts'
import { callWorker, connectCommand, connectorPath } from '../connect/worker-connection.ts'

export const command = connectCommand('create', connectorView)
  .description('create a connector from a JSON or properties file')
  .argument('<file>')
  .option('--update', 'replace the config if the connector exists')
  .addHelpText('after', examples('naru connect create orders.json'))

command.action(async (file, options) => {
  const config = readConnectorFile(file)
  const { name } = config
  const request = options.update
    ? { method: 'PUT', path: connectorPath(name, '/config'), body: config }
    : { method: 'POST', path: '/connectors', body: { name, config } }
  await callWorker(options, `create connector ${name}`, request)
  await printChange(name, options.update ? 'configured' : 'created', options)
})
