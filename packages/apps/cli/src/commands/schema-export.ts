import { print } from '@naru/cli-kit'
import {
  Command,
  commandConfigOption,
  examples,
  profileOption,
  timeoutOption,
} from '@naru/cli-kit/program'
import { exportArchive } from '../schemas/archive.ts'
import { withRegistry } from '../schemas/registry-connection.ts'
import { registryOption } from '../schemas/registry-options.ts'

export const command = new Command('export')
  .description('print all schemas, ids and configs as JSON')
  .addOption(commandConfigOption())
  .addOption(profileOption())
  .addOption(registryOption())
  .addOption(timeoutOption())
  .addHelpText('after', examples('naru schema export > schemas.json'))

command.action(async (options) => {
  const archive = await withRegistry(options, 'export schemas', exportArchive)
  await print(`${JSON.stringify(archive, undefined, 2)}\n`)
})
