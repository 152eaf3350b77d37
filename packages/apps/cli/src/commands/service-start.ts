import { Command, configOption, examples, setOption } from '@naru/cli-kit/program'
import type { ServiceEntry } from '@naru/launcher/services'
import { bootstrapOption, hostOption, portOption } from '../services/service-options.ts'

/** The `start` command of a service. */
export function startCommand(service: ServiceEntry) {
  const { name, description, defaultPort } = service
  return new Command('start')
    .description(`run the ${description} in this process`)
    .addOption(bootstrapOption())
    .addOption(hostOption())
    .addOption(portOption(`port to listen on (default: ${defaultPort})`))
    .addOption(configOption('config file in properties format'))
    .addOption(setOption())
    .addHelpText(
      'after',
      examples(
        `naru ${name} start`,
        `naru ${name} start -b broker-1:9092,broker-2:9092,broker-3:9092 --host 0.0.0.0`,
      ),
    )
    .action(async (options) => {
      const { runService } = await import('../services/run-service.ts')
      await runService(service, options)
    })
}
