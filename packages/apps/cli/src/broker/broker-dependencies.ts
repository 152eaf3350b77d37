/** Creates the production disk, network and clock dependencies of a broker. */
import type { MessageNetwork } from '@naru/base'
import type { BrokerConfig, BrokerOptions } from '@naru/broker'
import {
  bootId,
  maxDescriptors,
  nodeFileSystem,
  systemClock,
  systemRandom,
  tcpTransport,
} from '@naru/platform'
import { CompactionThread } from './compaction-thread.ts'

export async function createBrokerDependencies(
  config: BrokerConfig,
): Promise<Omit<BrokerOptions, 'config' | 'features' | 'logger' | 'onFatal'>> {
  return {
    clock: systemClock,
    random: systemRandom,
    fileSystem: nodeFileSystem,
    transport: tcpTransport,
    network: await createNetwork(config),
    bootId: bootId(),
    maxDescriptors: maxDescriptors(),
    openCompactor: () => new CompactionThread(),
  }
}

/** Loading gRPC costs memory and startup time, so a standalone broker skips it. */
async function createNetwork({ internal }: BrokerConfig): Promise<MessageNetwork | undefined> {
  if (internal === undefined) return undefined
  const { createGrpcNetwork } = await import('@naru/rpc')
  return createGrpcNetwork(systemClock)
}
