import { hash } from 'node:crypto'
import { mkdir, realpath } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { SerialQueue } from '@naru/async'
import { escapeFileName, randomId } from '@naru/base'
import { StateStoreError } from '../errors.ts'
import type { ByteStore } from '../state/byte-store.ts'
import type { StreamsConfig } from './config.ts'
import { DamagedStateError } from './level/file-guard.ts'
import { GuardedLevel } from './level/guarded-level.ts'
import { LevelByteStore, prefixOf } from './level/level-byte-store.ts'

const catalogKey = prefixOf(0)
const maxInstancesPerDirectory = 256

/** A release that knows no checksums sees another origin, and so rebuilds the keyspace. */
const withChecksums = (origin: string) => `${origin} checksums`

interface Keyspace {
  readonly id: number
  /** Identifies what the data was derived from. Null from the start of its deletion. */
  origin: string | null
  /** When a store last had it open, in epoch milliseconds. */
  usedAt: number
}

/**
 * The local state of one instance: a LevelDB with a keyspace per store partition. With a single
 * database, memory and file descriptors do not grow with the number of tasks. After damage to it,
 * all keyspaces are discarded.
 */
export class StateDirectory implements AsyncDisposable {
  /** Stable across restarts, so that an instance can abort the transaction it left open. */
  readonly processId: string
  /** A hash of the host name and the path. */
  readonly #location: string
  readonly #level: GuardedLevel
  readonly #config: StreamsConfig
  readonly #keyspaces: Map<string, Keyspace>
  readonly #unusedSince: Map<string, number>
  readonly #changes = new SerialQueue()

  /** Locks the first `<stateDir>/<applicationId>/<n>` that no other instance is using. */
  static async open(config: StreamsConfig): Promise<StateDirectory> {
    const parent = join(config.stateDir, escapeFileName(config.applicationId))
    await mkdir(parent, { recursive: true, mode: 0o700 })
    for (let slot = 0; slot < maxInstancesPerDirectory; slot++) {
      const path = join(await realpath(parent), String(slot))
      const level = await GuardedLevel.openUnlessLocked(path, config.clock)
      if (level === undefined) continue
      const directory = new StateDirectory(level, config)
      if (level.pastDamage !== undefined) directory.#logDamage()
      await directory.#saveCatalog()
      return directory
    }
    throw new StateStoreError(`Cannot lock a state directory in ${parent}`)
  }

  private constructor(level: GuardedLevel, config: StreamsConfig) {
    const { clock, random } = config
    const catalog = JSON.parse(level.database.getSync(catalogKey)?.toString() ?? '{}')
    this.#location = hash('sha256', `${hostname()}:${level.path}`)
    const isOriginal = catalog.location === this.#location
    // A copied directory gets a new ID. The ID is part of the transactional ID, so two instances
    // with the same one would fence each other forever.
    this.processId = isOriginal ? catalog.processId : randomId(random)
    this.#level = level
    this.#config = config
    this.#keyspaces = new Map(catalog.keyspaces)
    this.#unusedSince = new Map(this.#keyspaces.keys().map((name) => [name, clock.monotonic()]))
  }

  get path(): string {
    return this.#level.path
  }

  /** Why the state was discarded. Kept across restarts until `forgetDamage`. */
  get pastDamage(): string | undefined {
    return this.#level.pastDamage
  }

  forgetDamage(): Promise<void> {
    return this.#level.forgetDamage()
  }

  /** @throws StateStoreError if a read before this call may have returned damaged data. */
  verify(): Promise<void> {
    return this.#level.verify()
  }

  /**
   * Discards all keyspaces if there is damage, which can be behind any failure. None may be in use.
   * @returns Whether it did.
   */
  discardIfDamaged(failure: unknown): Promise<boolean> {
    return this.#changes.run(async () => {
      this.#level.diagnose(failure)
      const damage = await this.#level.verify().catch((error: unknown) => error)
      if (!(damage instanceof DamagedStateError)) return false
      await this.#level.discard(damage.message)
      this.#keyspaces.clear()
      this.#unusedSince.clear()
      this.#logDamage()
      await this.#saveCatalog()
      return true
    })
  }

  /** Returns the keyspace for reading, if it holds data of this origin. */
  peek(name: string, origin: string): ByteStore | undefined {
    const keyspace = this.#keyspaces.get(name)
    const hasChecksums = keyspace?.origin === withChecksums(origin)
    if (!hasChecksums && keyspace?.origin !== origin) return undefined
    return new LevelByteStore(this.#level, keyspace.id, hasChecksums)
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
      const now = this.#config.clock.now()
      const idleMs = now - (this.#keyspaces.get(name)?.usedAt ?? 0)
      if (existing !== undefined && isValid(existing, idleMs)) return existing
      await this.#wipe(name)
      const id = this.#keyspaces.get(name)?.id ?? this.#keyspaces.size + 1
      this.#keyspaces.set(name, { id, origin: withChecksums(origin), usedAt: now })
      await this.#saveCatalog()
      return new LevelByteStore(this.#level, id, true)
    })
  }

  release(name: string): void {
    this.#unusedSince.set(name, this.#config.clock.monotonic())
  }

  /** Records that the acquired keyspaces are still in use. */
  touch(): Promise<void> {
    return this.#changes.run(() => {
      for (const [name, keyspace] of this.#keyspaces) {
        if (!this.#unusedSince.has(name)) keyspace.usedAt = this.#config.clock.now()
      }
      return this.#saveCatalog()
    })
  }

  deleteUnused(delayMs: number): Promise<void> {
    return this.#changes.run(async () => {
      for (const [name, since] of this.#unusedSince) {
        if (this.#config.clock.monotonic() - since < delayMs) continue
        this.#unusedSince.delete(name)
        await this.#wipe(name)
      }
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#changes.run(() => this.#level[Symbol.asyncDispose]())
  }

  #logDamage(): void {
    const { applicationId, logger } = this.#config
    const { path, pastDamage: reason } = this
    logger.warn('streams-state-damaged', { applicationId, path, reason })
  }

  async #wipe(name: string): Promise<void> {
    const keyspace = this.#keyspaces.get(name)
    if (keyspace === undefined) return
    keyspace.origin = null
    await this.#saveCatalog()
    await this.#level.database.clear({ gte: prefixOf(keyspace.id), lt: prefixOf(keyspace.id + 1) })
  }

  #saveCatalog(): Promise<void> {
    const catalog = {
      processId: this.processId,
      location: this.#location,
      keyspaces: [...this.#keyspaces],
    }
    return this.#level.database.put(catalogKey, Buffer.from(JSON.stringify(catalog)), {
      sync: true,
    })
  }
}
