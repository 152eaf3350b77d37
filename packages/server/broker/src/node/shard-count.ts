import { readdir } from 'node:fs/promises'
import { isPartitionDirectoryName } from '@naru/log'
import { ConfigError } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'
import { nodeIdOf, shardDirectory, shardIdOfDirectory } from '../shards/shard-layout.ts'
import { DirectoryValidationError } from '../storage/validation.ts'

/** Rejects a start with too few shards, which would leave the replicas of the others offline. */
export async function assertShardsMatch(config: BrokerConfig, isSupervised: boolean) {
  const count = config.get('naru.shards')
  if (count > 1 && !isSupervised) {
    const message = `naru.shards must be 1 outside of naru start, got ${count}`
    throw new ConfigError('NARU-CFG-003', { message, where: 'broker configuration' })
  }
  const dropped = new Set<number>()
  for (const logDir of config.logDirs) {
    for (const name of await list(logDir)) {
      const shardId = shardIdOfDirectory(name)
      if (shardId === undefined || shardId < count) continue
      const entries = await list(shardDirectory(logDir, shardId))
      if (entries.some(isPartitionDirectoryName)) dropped.add(shardId)
    }
  }
  if (dropped.size === 0) return
  const shardIds = [...dropped].sort((a, b) => a - b)
  const nodeIds = shardIds.map((shardId) => nodeIdOf(config.nodeId, shardId)).join(' ')
  const subject = shardIds.length === 1 ? `shard ${shardIds} has` : `shards ${shardIds} have`
  throw new DirectoryValidationError(
    'FEWER_SHARDS',
    `naru.shards is ${count}, but ${subject} replicas in ${config.logDirs.join(', ')}`,
    `Start with --shards ${Math.max(...shardIds) + 1}. To run fewer, first move the replicas: naru broker decommission ${nodeIds} --drain-only`,
  )
}

/** The validation of the storage reports a directory that is missing or unreadable. */
function list(directory: string): Promise<string[]> {
  return readdir(directory).catch(() => [])
}
