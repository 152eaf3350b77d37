import { usageError } from '@naru/cli-kit'
import { checkVolumes, type LoadedConfig } from './read-config.ts'

/**
 * Runs one broker, or the supervisor of a host's shards, until it is stopped. The supervisor does
 * not load the broker, nor a broker the supervisor.
 */
export async function runServer(loaded: LoadedConfig, onReady?: () => void): Promise<void> {
  await checkVolumes(loaded)
  if (loaded.config.get('naru.shards') === 1) {
    const { runBroker } = await import('./run-broker.ts')
    return runBroker(loaded, { onReady })
  }
  if (loaded.config.shardId !== 0) {
    throw usageError('naru.shard.id must not be set with shards: the supervisor assigns it')
  }
  const { runHost } = await import('./run-host.ts')
  return runHost(loaded, onReady)
}
