import { silentLogger } from '@naru/base'
import { nodeFileSystem, systemClock, systemRandom } from '@naru/platform'
import type { BrokerConfig } from '../config/config.ts'
import type { OfflineOptions } from '../recovery/stopped-broker.ts'
import { assertBaselineData } from './baseline-check.ts'
import { createNetwork, createSecurity } from './connections.ts'
import { createScratch } from './scratch.ts'
import { toStartupError } from './startup-error.ts'

/**
 * Runs an offline quorum command on the real disk, network and clock.
 *
 * @throws StartupError or ConfigError if the cause is one that an operator can fix.
 */
export async function runOffline<T>(
  config: BrokerConfig,
  command: (options: OfflineOptions) => Promise<T>,
): Promise<T> {
  try {
    await assertBaselineData(config)
    await using security = await createSecurity({ config, logger: silentLogger })
    return await command({
      config,
      fileSystem: nodeFileSystem,
      network: await createNetwork(config, security),
      clock: systemClock,
      random: systemRandom,
      createScratch: () => createScratch(config.metadataDir),
    })
  } catch (error) {
    throw toStartupError(error) ?? error
  }
}
