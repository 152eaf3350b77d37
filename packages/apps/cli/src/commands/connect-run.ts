import { Command, configOption, examples, setOption } from '@naru/cli-kit/program'
import { installOptionalPackages } from '@naru/launcher/optional-packages'
import { bootstrapOption, portOption } from '../services/service-options.ts'

export const command = new Command('run')
  .description('run one connector in this process, from a JSON or properties file')
  .argument('<file>')
  .addOption(bootstrapOption())
  .addOption(portOption('port for /metrics and /healthz'))
  .addOption(configOption('worker config file in properties format'))
  .addOption(setOption('worker config override; may be repeated'))
  .addHelpText('after', examples('naru connect run orders.json'))

command.action(async (file, options) => {
  // A fresh checkout lacks the connectors' dependencies. This blocks until npm has installed them.
  installOptionalPackages()
  const { runConnector } = await import('../connect/run-connector.ts')
  await runConnector(file, options)
})
