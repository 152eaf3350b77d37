import { supportedFeatures } from '@naru/metadata'
import { ConfigError } from '@naru/model'
import {
  bootId,
  maxDescriptors,
  memoryUsageReader,
  nodeFileSystem,
  systemClock,
  systemRandom,
  tcpTransport,
} from '@naru/platform'
import { assertBrokerPlatform } from '@naru/platform/broker-platform'
import { reclaimBuffers } from '@naru/runtime/garbage-collection'
import { type Broker, createBroker } from '../broker.ts'
import type { BrokerOptions } from '../context.ts'
import { SecretWatch } from '../security/secret-watch.ts'
import { assertBaselineData, markBaselineData } from './baseline-check.ts'
import { CompactionThread } from './compaction-thread.ts'
import { createNetwork, createSecurity } from './connections.ts'
import { openObjectStore } from './object-store.ts'
import { assertShardsMatch } from './shard-count.ts'
import { toStartupError } from './startup-error.ts'

export interface NodeBrokerOptions
  extends Pick<
    BrokerOptions,
    'config' | 'logger' | 'onFatal' | 'interceptors' | 'principalBuilder' | 'supervisor'
  > {
  /** Supported feature levels. Defaults to those of this build. */
  readonly features?: BrokerOptions['features'] | undefined
}

/**
 * Starts a broker in this process, on the real disk, network and clock. Resolves once it serves
 * requests; disposal performs a clean shutdown. Installs no signal handlers.
 *
 * @throws StartupError or ConfigError if the cause is one that an operator can fix.
 */
export async function startBroker(options: NodeBrokerOptions): Promise<Broker> {
  assertBrokerPlatform()
  const { config, features = supportedFeatures } = options
  try {
    await assertShardsMatch(config, options.supervisor !== undefined)
    await assertBaselineData(config)
    const isTiered = config.get('remote.log.storage.system.enable') && config.role !== 'controller'
    const secrets = new SecretWatch({ ...options, clock: systemClock })
    const objectStore = isTiered ? await openObjectStore(config, secrets) : undefined
    const security = await createSecurity(options, secrets)
    secrets.start()
    const broker = await createBroker({
      ...options,
      features,
      clock: systemClock,
      random: systemRandom,
      fileSystem: nodeFileSystem,
      transport: tcpTransport,
      // Loading gRPC costs memory and startup time, so a standalone broker skips it.
      network: config.internal && (await createNetwork(config, security)),
      security,
      objectStore,
      bootId: bootId(),
      maxDescriptors: maxDescriptors(),
      reclaimBuffers: Number.isFinite(config.memoryLimitBytes) ? reclaimBuffers : undefined,
      readMemoryUsage: Number.isFinite(config.memoryLimitBytes) ? memoryUsageReader() : undefined,
      openCompactor: () => new CompactionThread(),
    })
    await markBaselineData(config)
    return broker
  } catch (error) {
    if (error instanceof ConfigError) throw error.without(config.secrets)
    throw toStartupError(error) ?? error
  }
}
