import type { OfflineOptions } from '@naru/broker'
import { runOffline } from '@naru/broker/node'
import type { StartOptions, View } from '@naru/cli-kit'
import {
  configOption,
  dryRunOption,
  resultCommand,
  setOption,
  yesOption,
} from '@naru/cli-kit/program'
import { readConfig } from './read-config.ts'
import { asStartupFailure } from './startup-failure.ts'

/** A command that takes the config of a stopped broker as `naru start` does. */
export function offlineCommand<Row>(name: string, view: View<Row>) {
  return resultCommand(name, view)
    .addOption(configOption('config file of the stopped broker'))
    .addOption(setOption())
    .addOption(yesOption())
    .addOption(dryRunOption())
}

/** Runs a command on the directories of a stopped broker, configured as for `naru start`. */
export async function withStoppedBroker(
  options: StartOptions,
  command: (broker: OfflineOptions) => Promise<void>,
): Promise<void> {
  const { config } = await readConfig(options)
  try {
    await runOffline(config, command)
  } catch (error) {
    throw asStartupFailure(error)
  }
}
