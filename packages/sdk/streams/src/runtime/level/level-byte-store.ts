import { crc32c } from '@naru/base'
import { int32, toBuffer } from '../../state/binary.ts'
import type { ByteRange, ByteStore, ByteWrite } from '../../state/byte-store.ts'
import { DamagedStateError } from './file-guard.ts'
import type { GuardedLevel } from './guarded-level.ts'

const checksumBytes = 4
/** Below this size, a call of the addon costs more than a loop. */
const minCrcBytes = 192

export const prefixOf = (keyspaceId: number): Buffer => toBuffer(int32(keyspaceId))

/**
 * The keys of a LevelDB that have one prefix. A value ends with a checksum of itself and its key,
 * so that no damaged value is used even before its table is verified.
 */
export class LevelByteStore implements ByteStore {
  readonly #level: GuardedLevel
  readonly #prefix: Buffer
  readonly #hasChecksums: boolean

  /** @param hasChecksums False for a keyspace of state version 5 or earlier. */
  constructor(level: GuardedLevel, keyspaceId: number, hasChecksums: boolean) {
    this.#level = level
    this.#prefix = prefixOf(keyspaceId)
    this.#hasChecksums = hasChecksums
  }

  get(key: Buffer): Buffer | undefined {
    const level = this.#level
    level.wasRead = true
    try {
      const qualified = this.#qualify(key)
      const stored = level.database.getSync(qualified)
      return stored !== undefined && this.#hasChecksums ? unsealed(qualified, stored) : stored
    } catch (error) {
      throw level.diagnose(error)
    }
  }

  async write(writes: Iterable<ByteWrite>): Promise<void> {
    const batch = this.#level.database.batch()
    for (const { key, value } of writes) {
      const qualified = this.#qualify(key)
      if (value === null) batch.del(qualified)
      else batch.put(qualified, this.#hasChecksums ? sealed(qualified, value) : value)
    }
    // Without `sync`, a power failure could keep a checkpoint but lose an earlier batch.
    await batch.write({ sync: true })
  }

  async *keys(range: ByteRange): AsyncIterable<Buffer> {
    const level = this.#level
    level.wasRead = true
    try {
      for await (const key of level.database.keys(this.#qualifyRange(range))) {
        yield key.subarray(this.#prefix.length)
      }
    } catch (error) {
      throw level.diagnose(error)
    }
  }

  clear(range: ByteRange): Promise<void> {
    return this.#level.database.clear(this.#qualifyRange(range))
  }

  #qualify(key: Buffer): Buffer {
    return Buffer.concat([this.#prefix, key])
  }

  #qualifyRange({ gte, lt }: ByteRange): ByteRange {
    return { gte: this.#qualify(gte), lt: this.#qualify(lt) }
  }
}

function checksumOf(key: Buffer, value: Buffer): number {
  const ofKey = fnv1a(key, 0x811c9dc5)
  return value.length < minCrcBytes ? fnv1a(value, ofKey) : crc32c(value, ofKey)
}

/** Each step is a bijection, so a change to one byte always changes the result. */
function fnv1a(bytes: Buffer, previous: number): number {
  let hash = previous | 0
  for (let at = 0; at < bytes.length; at++)
    hash = Math.imul(hash ^ (bytes[at] as number), 0x1000193)
  return hash >>> 0
}

function sealed(key: Buffer, value: Buffer): Buffer {
  const stored = Buffer.allocUnsafe(value.length + checksumBytes)
  stored.set(value)
  stored.writeUInt32LE(checksumOf(key, value), value.length)
  return stored
}

function unsealed(key: Buffer, stored: Buffer): Buffer {
  const end = stored.length - checksumBytes
  const value = stored.subarray(0, end)
  if (end >= 0 && stored.readUInt32LE(end) === checksumOf(key, value)) return value
  throw new DamagedStateError('A value has a wrong checksum')
}
