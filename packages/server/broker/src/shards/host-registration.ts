/**
 * The shards of one machine register with the same host id, so that the controller gives no two of
 * them replicas of one partition. This file keeps that true while a single broker becomes shard 0,
 * or the reverse. Otherwise two shards could get the same partition, and the controller would then
 * reject the registration of shard 0.
 */
import { type Clock, sleep } from '@naru/base'
import type { MetadataImage } from '@naru/metadata'
import { nodeIdStride } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'
import { nodeIdOf } from './shard-layout.ts'

const pollIntervalMs = 100

type Shard = Pick<BrokerConfig, 'nodeId' | 'hostId' | 'shardId'>

/** A former shard 0 keeps its host id until the other shards are unregistered. */
export function hostIdToRegister({ nodeId, hostId }: Shard, { brokers }: MetadataImage) {
  const previous = brokers.get(nodeId)?.hostId ?? null
  const hasShards = brokers
    .values()
    .filter((other) => other.hostId === previous && other.shardId > 0)
    .some((other) => other.nodeId === nodeIdOf(nodeId, other.shardId))
  return hostId ?? (hasShards ? previous : null)
}

/**
 * Waits while shard 0 is registered on another host or on none, as it is until a former single
 * broker has recovered its logs.
 */
export async function awaitFirstShard(
  { nodeId, hostId, shardId }: Shard,
  { brokers }: MetadataImage,
  clock: Clock,
): Promise<void> {
  if (shardId === 0) return
  for (;;) {
    const first = brokers.get(nodeId - shardId * nodeIdStride)
    if (first === undefined || first.hostId === hostId) return
    await sleep(clock, pollIntervalMs)
  }
}
