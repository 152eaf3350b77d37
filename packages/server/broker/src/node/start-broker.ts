import type { MessageNetwork } from '@naru/base'
import { supportedFeatures } from '@naru/metadata'
import {
  bootId,
  maxDescriptors,
  nodeFileSystem,
  systemClock,
  systemRandom,
  tcpTransport,
} from '@naru/platform'
import { type Broker, createBroker } from '../broker.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { BrokerOptions } from '../context.ts'
import { CompactionThread } from './compaction-thread.ts'
import { toStartupError } from './startup-error.ts'

export interface NodeBrokerOptions
  extends Pick<
    BrokerOptions,
    'config' | 'logger' | 'onFatal' | 'interceptors' | 'principalBuilder'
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
  const { config, features = supportedFeatures } = options
  try {
    return await createBroker({
      ...options,
      features,
      clock: systemClock,
      random: systemRandom,
      fileSystem: nodeFileSystem,
      transport: tcpTransport,
      network: await createNetwork(config),
      bootId: bootId(),
      maxDescriptors: maxDescriptors(),
      openCompactor: () => new CompactionThread(),
    })
  } catch (error) {
    throw toStartupError(error) ?? error
  }
}

/** Loading gRPC costs memory and startup time, so a standalone broker skips it. */
async function createNetwork({ internal }: BrokerConfig): Promise<MessageNetwork | undefined> {
  if (internal === undefined) return undefined
  const { createGrpcNetwork } = await import('@naru/rpc')
  return createGrpcNetwork(systemClock)
}
