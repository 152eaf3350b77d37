import { hash } from 'node:crypto'
import { mkdir, realpath } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { SerialQueue } from '@naru/async'
import { type Clock, escapeFileName, randomId } from '@naru/base'
import type { Level } from 'level'
import { StateStoreError } from '../errors.ts'
import { int32, toBuffer } from '../state/binary.ts'
import type { ByteRange, ByteStore, ByteWrite } from '../state/byte-store.ts'
import type { StreamsConfig } from './config.ts'

type Database = Level<Buffer, Buffer>

const prefixOf = (keyspaceId: number) => toBuffer(int32(keyspaceId))
const catalogKey = prefixOf(0)
const maxInstancesPerDirectory = 256

/** A second attempt to lock a file would release the POSIX lock that this process holds on it. */
const lockedPaths = new Set<string>()

class LevelByteStore implements ByteStore {
  readonly #database: Database
  readonly #prefix: Buffer

  constructor(database: Database, keyspaceId: number) {
    this.#database = database
    this.#prefix = prefixOf(keyspaceId)
  }

  get(key: Buffer): Buffer | undefined {
    return this.#database.getSync(this.#qualify(key))
  }

  async write(writes: Iterable<ByteWrite>): Promise<void> {
    const batch = this.#database.batch()
    for (const { key, value } of writes) {
      if (value === null) batch.del(this.#qualify(key))
      else batch.put(this.#qualify(key), value)
    }
    // Without `sync`, a power failure could keep a checkpoint but lose an earlier batch.
    await batch.write({ sync: true })
  }

  async *keys(range: ByteRange): AsyncIterable<Buffer> {
    for await (const key of this.#database.keys(this.#qualifyRange(range))) {
      yield key.subarray(this.#prefix.length)
    }
  }

  clear(range: ByteRange): Promise<void> {
    return this.#database.clear(this.#qualifyRange(range))
  }

  #qualify(key: Buffer): Buffer {
    return Buffer.concat([this.#prefix, key])
  }

  #qualifyRange({ gte, lt }: ByteRange): ByteRange {
    return { gte: this.#qualify(gte), lt: this.#qualify(lt) }
  }
}

interface Keyspace {
  readonly id: number
  /** Identifies what the data was derived from. Null from the start of its deletion. */
  origin: string | null
  /** When a store last had it open, in epoch milliseconds. */
  usedAt: number
}

/**
 * The local state of one instance: a LevelDB with a keyspace per store partition. With a single
 * database, memory and file descriptors do not grow with the number of tasks.
 */
export class StateDirectory implements AsyncDisposable {
  /** Stable across restarts, so that an instance can abort the transaction it left open. */
  readonly processId: string
  /** A hash of the host name and the path. */
  readonly #location: string
  readonly #database: Database
  readonly #clock: Clock
  readonly #keyspaces: Map<string, Keyspace>
  readonly #unusedSince: Map<string, number>
  readonly #changes = new SerialQueue()

  /** Locks the first `<stateDir>/<applicationId>/<n>` that no other instance is using. */
  static async open(config: StreamsConfig): Promise<StateDirectory> {
    const parent = join(config.stateDir, escapeFileName(config.applicationId))
    await mkdir(parent, { recursive: true, mode: 0o700 })
    for (let slot = 0; slot < maxInstancesPerDirectory; slot++) {
      const database = await openUnlessLocked(join(await realpath(parent), String(slot)))
      if (database === undefined) continue
      const directory = new StateDirectory(database, config)
      await directory.#saveCatalog()
      return directory
    }
    throw new StateStoreError(`Cannot lock a state directory in ${parent}`)
  }

  private constructor(database: Database, { clock, random }: StreamsConfig) {
    const catalog = JSON.parse(database.getSync(catalogKey)?.toString() ?? '{}')
    this.#location = hash('sha256', `${hostname()}:${database.location}`)
    const isOriginal = catalog.location === this.#location
    // A copied directory gets a new ID. The ID is part of the transactional ID, so two instances
    // with the same one would fence each other forever.
    this.processId = isOriginal ? catalog.processId : randomId(random)
    this.#database = database
    this.#clock = clock
    this.#keyspaces = new Map(catalog.keyspaces)
    this.#unusedSince = new Map(this.#keyspaces.keys().map((name) => [name, clock.monotonic()]))
  }

  /** Returns the keyspace for reading, if it holds data of this origin. */
  peek(name: string, origin: string): ByteStore | undefined {
    const keyspace = this.#keyspaces.get(name)
    return keyspace?.origin === origin ? new LevelByteStore(this.#database, keyspace.id) : undefined
  }

  /** Returns the keyspace, emptied unless its data has this origin and `isValid`. */
  acquire(
    name: string,
    origin: string,
    isValid: (bytes: ByteStore, idleMs: number) => boolean,
  ): Promise<ByteStore> {
    return this.#changes.run(async () => {
      this.#unusedSince.delete(name)
      const existing = this.peek(name, origin)
      const now = this.#clock.now()
      const idleMs = now - (this.#keyspaces.get(name)?.usedAt ?? 0)
      if (existing !== undefined && isValid(existing, idleMs)) return existing
      await this.#wipe(name)
      const id = this.#keyspaces.get(name)?.id ?? this.#keyspaces.size + 1
      this.#keyspaces.set(name, { id, origin, usedAt: now })
      await this.#saveCatalog()
      return new LevelByteStore(this.#database, id)
    })
  }

  release(name: string): void {
    this.#unusedSince.set(name, this.#clock.monotonic())
  }

  /** Records that the acquired keyspaces are still in use. */
  touch(): Promise<void> {
    return this.#changes.run(() => {
      for (const [name, keyspace] of this.#keyspaces) {
        if (!this.#unusedSince.has(name)) keyspace.usedAt = this.#clock.now()
      }
      return this.#saveCatalog()
    })
  }

  deleteUnused(delayMs: number): Promise<void> {
    return this.#changes.run(async () => {
      for (const [name, since] of this.#unusedSince) {
        if (this.#clock.monotonic() - since < delayMs) continue
        this.#unusedSince.delete(name)
        await this.#wipe(name)
      }
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#changes.run(() => this.#database.close())
    lockedPaths.delete(this.#database.location)
  }

  async #wipe(name: string): Promise<void> {
    const keyspace = this.#keyspaces.get(name)
    if (keyspace === undefined) return
    keyspace.origin = null
    await this.#saveCatalog()
    await this.#database.clear({ gte: prefixOf(keyspace.id), lt: prefixOf(keyspace.id + 1) })
  }

  #saveCatalog(): Promise<void> {
    const catalog = {
      processId: this.processId,
      location: this.#location,
      keyspaces: [...this.#keyspaces],
    }
    return this.#database.put(catalogKey, Buffer.from(JSON.stringify(catalog)), { sync: true })
  }
}

async function openUnlessLocked(path: string): Promise<Database | undefined> {
  const { Level } = await import('level')
  if (lockedPaths.has(path)) return undefined
  lockedPaths.add(path)
  const database: Database = new Level(path, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    writeBufferSize: 8 << 20,
    // LevelDB maps its open tables into memory. This is its minimum: 64 tables of 2 MiB.
    maxOpenFiles: 74,
  })
  try {
    await database.open()
    return database
  } catch (error) {
    lockedPaths.delete(path)
    const { cause } = error as { cause?: { code?: string } }
    if (cause?.code === 'LEVEL_LOCKED') return undefined
    throw new StateStoreError(`Cannot open local state in ${path}: ${cause ?? error}`, { cause })
  }
}
