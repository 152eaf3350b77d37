/**
 * How a broker divides the memory limit of its container. Pure.
 * See docs/reference/BROKER-RESOURCES.md#memory.
 */
import { deriveBounds, type MemoryBound, type MemoryProfile } from '@naru/base'
import { type BrokerKeyName, type BrokerValues, brokerConfigKeys } from '@naru/model'
import { maxDecompressedBytes } from '@naru/records'

const MiB = 1 << 20
/** `queued.max.request.bytes` if it is not positive, and there is no memory limit. */
export const defaultMemoryPoolBytes = 256 * MiB
export const minMemoryPoolBytes = 16 * MiB
/** The process that supervises the shards of a host. */
const supervisorBytes = 64 * MiB

function keyBound(name: BrokerKeyName, bound: Omit<MemoryBound, 'max'>): MemoryBound {
  return { max: Number(brokerConfigKeys.find((key) => key.name === name)?.default), ...bound }
}

const state = { min: 4 * MiB, cost: 1, percent: 5 }

/** Limits of a host, which its shards divide. */
const hostBounds = {
  // gRPC messages and responses may overdraw the pool, and requests are copied once complete.
  'queued.max.request.bytes': {
    max: defaultMemoryPoolBytes,
    min: minMemoryPoolBytes,
    cost: 3,
    percent: 37.5,
  },
  'naru.group.state.max.bytes': keyBound('naru.group.state.max.bytes', { ...state, percent: 10 }),
  'naru.transaction.state.max.bytes': keyBound('naru.transaction.state.max.bytes', state),
  'naru.share.state.max.bytes': keyBound('naru.share.state.max.bytes', state),
  'log.cleaner.dedupe.buffer.size': keyBound('log.cleaner.dedupe.buffer.size', state),
  'naru.producer.state.max.entries': keyBound('naru.producer.state.max.entries', {
    min: 20_000,
    cost: 200,
    percent: 15,
  }),
} satisfies Partial<Record<BrokerKeyName, MemoryBound>>

const requestKey = 'socket.request.max.bytes'

export const memoryKeys = [...Object.keys(hostBounds), requestKey] as readonly (
  | keyof typeof hostBounds
  | typeof requestKey
)[]

export const brokerMemory = {
  baseBytes: 256 * MiB,
  bounds: {
    ...hostBounds,
    // The pool admits one request that is larger than itself.
    [requestKey]: keyBound(requestKey, { min: 8 * MiB, cost: 2, percent: 12.5 }),
    // Caches that have no key.
    recentBatches: { max: 32 * MiB, min: 4 * MiB, cost: 1, percent: 4 },
    fetchSessions: { max: 64 * MiB, min: 4 * MiB, cost: 1, percent: 4 },
    shareBatches: { max: 32 * MiB, min: 2 * MiB, cost: 1, percent: 2 },
  },
} satisfies MemoryProfile

/**
 * The decompressed size of the largest batch that a broker accepts. At worst, a gRPC read or a
 * compaction holds about three times as much. It is no bound with a part of its
 * own, because an ordinary batch takes none of this. The minimum covers the largest gRPC request.
 */
export function batchLimitBytes(limitBytes: number): number {
  return Math.min(maxDecompressedBytes, Math.max(32 * MiB, Math.floor(limitBytes / 8)))
}

/** The part of a host's limit that each of its brokers has. */
export function brokerLimitBytes(hostLimitBytes: number, shards: number): number {
  return shards === 1 ? hostLimitBytes : Math.max(0, hostLimitBytes - supervisorBytes) / shards
}

/** Returns the defaults of a host's keys that the limit lowers. */
export function loweredDefaults(
  values: Pick<BrokerValues, 'naru.shards' | 'message.max.bytes'>,
  hostLimitBytes: number,
): (readonly [BrokerKeyName, number])[] {
  const shards = values['naru.shards']
  const derived = deriveBounds(brokerMemory, brokerLimitBytes(hostLimitBytes, shards))
  // A request must be able to carry the largest batch that the operator allows.
  const requestBytes = Math.max(derived[requestKey], values['message.max.bytes'] + MiB)
  return memoryKeys
    .map((name) => [name, name === requestKey ? requestBytes : shards * derived[name]] as const)
    .filter(([name, value]) => value < brokerMemory.bounds[name].max)
}
