/** Divides the limits of a host among its shards. */
import { type BrokerKeyName, brokerConfigKeys, ConfigError, type ConfigKey } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'
import { minMemoryPoolBytes } from '../config/memory-bounds.ts'
import { memoryPoolBytes } from '../memory.ts'

/**
 * Limits on what the shards of a host draw from together. `naru.log.dir.reserved.bytes` is not one:
 * it is compared with the free space of a disk, which is the same for every shard.
 */
const budgets: readonly BrokerKeyName[] = [
  'queued.max.request.bytes',
  'log.cleaner.dedupe.buffer.size',
  'log.cleaner.io.buffer.size',
  'naru.group.state.max.bytes',
  'naru.transaction.state.max.bytes',
  'naru.share.state.max.bytes',
  'naru.producer.state.max.entries',
  'naru.grpc.max.streams',
  'naru.journal.files.max',
  'naru.log.max.open.files',
  'naru.remote.storage.cache.bytes',
]

/** Limits whose default means that there is none. */
const optionalBudgets: readonly BrokerKeyName[] = [
  'max.connections',
  'max.connection.creation.rate',
  'log.cleaner.io.max.bytes.per.second',
]

/**
 * Returns one shard's value of each budget.
 *
 * @throws ConfigError if a share would be below the minimum of its key.
 */
export function divideBudgets(host: BrokerConfig, shards: number): Record<string, string> {
  const names = [...budgets, ...optionalBudgets.filter((name) => host.isSet(name))]
  const limits = names.map((name) => ({ name, ...limitOf(host, name) }))
  const tooSmall = limits.filter(({ total, min }) => total < min * shards)
  if (tooSmall.length > 0) {
    const message = tooSmall
      .map(({ name, total, min }) => {
        return `${name} must be >= ${min * shards} for ${shards} shards, got ${total}`
      })
      .join('; ')
    const hint = 'The shards divide each limit of the host; raise it, or run fewer shards'
    throw new ConfigError('NARU-CFG-003', { message, where: 'naru.shards', hint })
  }
  return Object.fromEntries(
    limits.map(({ name, total }) => [name, String(BigInt(Math.floor(total / shards)))]),
  )
}

function limitOf(host: BrokerConfig, name: BrokerKeyName): { total: number; min: number } {
  if (name === 'queued.max.request.bytes') {
    return { total: memoryPoolBytes(host), min: minMemoryPoolBytes }
  }
  const key: ConfigKey | undefined = brokerConfigKeys.find((candidate) => candidate.name === name)
  const total = Number(host.text(name))
  // A share of 0 would forbid what the host allows.
  return { total, min: Math.max(Number(key?.min ?? 0), Math.min(total, 1)) }
}
