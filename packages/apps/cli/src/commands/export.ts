import {
  Command,
  commandConfigOption,
  examples,
  profileOption,
  timeoutOption,
} from '@naru/cli-kit/program'
import { connectOption, onlyOption } from '../apply/options.ts'
import { registryOption } from '../schemas/registry-options.ts'
import { bootstrapOption } from '../services/service-options.ts'

export const command = new Command('export')
  .description("print the cluster's resources as a file for apply, without secrets")
  .addOption(onlyOption())
  .addOption(registryOption())
  .addOption(connectOption())
  .addOption(commandConfigOption())
  .addOption(profileOption())
  .addOption(bootstrapOption())
  .option('--bootstrap-server <address>', 'alias for --bootstrap')
  .addOption(timeoutOption())
  .addHelpText('after', examples('naru export > cluster.yaml', 'naru export --only topics acls'))

command.action(async (options) => {
  const { exportCluster } = await import('../apply/export-cluster.ts')
  await exportCluster({ ...options, format: 'table' }, options.only)
})
