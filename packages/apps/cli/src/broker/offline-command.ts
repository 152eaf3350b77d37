import type { OfflineOptions } from '@naru/broker'
import { runOffline } from '@naru/broker/node'
import type { StartOptions } from '@naru/cli-kit'
import type { ChangeOptions } from '@naru/cli-kit/client'
import { readConfig } from './read-config.ts'
import { asStartupFailure } from './startup-failure.ts'

export type OfflineCommandOptions = StartOptions & Pick<ChangeOptions, 'format' | 'yes' | 'dryRun'>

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
