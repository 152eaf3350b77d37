/**
 * The command topic, through which the SQL servers share their catalog. Each record is a command,
 * and every server applies all of them in order.
 *
 * There is no leader. Any server may append, in a transaction that fences the previous writer. A
 * command is written only if the catalog against which it was validated is still the latest.
 * Otherwise the server plans the statement again.
 */
import { SerialQueue } from '@naru/async'
import { backoffMs, sleep } from '@naru/base'
import { NaruError } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'
import { CompactedTopic, FencedWriter, HttpError, type StoreRecord } from '@naru/service-kit'
import { applyCommand, type Catalog, type Command, emptyCatalog } from '../../catalog/catalog.ts'
import { namePrefix, type SqlContext } from '../config.ts'
import { Ownership } from './ownership.ts'

/** The value of a record. Its key is the version of the catalog that it was validated against. */
export interface LogEntry {
  /** The command id, such as ``stream/`ORDERS`/create``. */
  readonly id: string
  readonly message: string
  readonly command: Command
  /** The caller, who owns what the command creates. Without one, only ACLs apply. */
  readonly principal?: string
  /** The Streams application of each new query. Unlike a query's id, it is never reused. */
  readonly applications: readonly (readonly [queryId: string, applicationId: string])[]
}

const formatVersion = 6
/** The topic is never rewritten. A command of a lower format only lacks optional fields. */
const readableFormats = [1, 2, 3, 4, 5, formatVersion]
const barrier = { key: 'barrier', value: '' }
const maxStatuses = 10_000
const maxMessageLength = 1000
const maxAttempts = 20
/** Must come to exceed an attempt on a busy cluster, or two servers keep fencing each other. */
const retryBackoff = { initialMs: 100, maxMs: 5000 }
/** The time that each server gets to write the first command, before the next one tries too. */
const turnMs = 10_000
/** Servers that have failed to start leave their places behind, so the wait must be bounded. */
const maxTurns = 3
const turnPollMs = 50
const fencingErrors = [
  kafkaErrors.PRODUCER_FENCED,
  kafkaErrors.INVALID_PRODUCER_EPOCH,
  kafkaErrors.INVALID_TXN_STATE,
]

export class CommandLog {
  catalog: Catalog = emptyCatalog
  /** The application ids by query id. */
  readonly applications = new Map<string, string>()
  readonly ownership = new Ownership()
  /** The message of the last command with each id, for the latest ids. */
  readonly statuses = new Map<string, string>()
  /** Set by a record that cannot be applied. The catalog then stays as it was before it. */
  corruption: string | undefined
  /** Authenticates the lookups between servers. The first command carries it. */
  secret: string | undefined
  onChange = () => {}
  readonly #context: SqlContext
  #topic!: CompactedTopic
  #writer!: FencedWriter
  readonly #updates = new SerialQueue()

  private constructor(context: SqlContext) {
    this.#context = context
  }

  static async open(context: SqlContext): Promise<CommandLog> {
    const { client, config, resources } = context
    const log = new CommandLog(context)
    log.#topic = resources.use(
      await CompactedTopic.open(context, {
        name: `${namePrefix(config)}commands`,
        replicationFactor: config['ksql.internal.topic.replicas'],
        apply: (record) => log.#apply(record),
      }),
    )
    log.#writer = new FencedWriter(client, log.#topic, { barrier, checkLeadership() {} })
    return log
  }

  get isHealthy(): boolean {
    return this.#topic.isReadable && this.corruption === undefined
  }

  /** Applies every command that any server has acknowledged. */
  catchUp(signal?: AbortSignal): Promise<void> {
    return this.#topic.catchUp(signal)
  }

  /**
   * Resolves with true if this server should write the first command, and with false once another
   * has. If the servers of a new cluster all tried at once, each would fence the others. They line
   * up instead: each appends a record without effect, outside of any transaction, and its offset
   * is the server's place. The turns only avoid contention, and `append` is safe without them.
   */
  async awaitFirstTurn(): Promise<boolean> {
    if (this.catalog.version > 0) return false
    const { client, clock, signal } = this.#context
    await using producer = client.producer({ allowAutoTopicCreation: false, tracing: false })
    const { offset } = await producer.send({ ...barrier, topic: this.#topic.name, partition: 0 })
    const dueAt = clock.monotonic() + Math.min(Number(offset), maxTurns) * turnMs
    while (this.catalog.version === 0 && clock.monotonic() < dueAt) {
      signal.throwIfAborted()
      await sleep(clock, turnPollMs, signal)
    }
    return this.catalog.version === 0
  }

  /**
   * Calls `attempt` with the latest catalog, one caller at a time, until it returns a result.
   * `attempt` must return undefined if its `append` lost against another server.
   */
  update<T>(attempt: (catalog: Catalog) => Promise<T | undefined>): Promise<T> {
    const { clock, random } = this.#context
    return this.#updates.run(async () => {
      for (let attempts = 0; attempts < maxAttempts; attempts++) {
        await this.catchUp()
        if (this.corruption !== undefined) throw new HttpError(50303, this.corruption)
        const result = await attempt(this.catalog)
        if (result !== undefined) return result
        await sleep(clock, backoffMs({ ...retryBackoff, random }, attempts))
      }
      throw new HttpError(50301, `Other servers changed the catalog ${maxAttempts} times in a row`)
    })
  }

  /** Returns false, and writes nothing, if `basis` is no longer the latest catalog. */
  async append(basis: Catalog, entry: LogEntry): Promise<boolean> {
    const secret = this.secret ? undefined : this.#context.random.bytes(32).toString('base64url')
    const value = JSON.stringify({ formatVersion, secret, ...entry })
    try {
      return await this.#writer.write(() =>
        this.catalog === basis
          ? { records: [{ key: String(basis.version), value }], result: true }
          : { records: [], result: false },
      )
    } catch (error) {
      if (isFenced(error)) return false
      throw error
    }
  }

  #apply({ key, value }: StoreRecord): void {
    if (key === barrier.key || this.corruption !== undefined) return
    try {
      const entry: LogEntry & { formatVersion: number; secret?: string } = JSON.parse(value ?? '')
      if (!readableFormats.includes(entry.formatVersion) || key !== String(this.catalog.version)) {
        throw new Error(`got command ${key} of format ${entry.formatVersion}`)
      }
      this.catalog = applyCommand(this.catalog, entry.command)
      this.ownership.apply(entry.command, entry.principal)
      this.secret ??= entry.secret
      for (const [id, applicationId] of entry.applications) this.applications.set(id, applicationId)
      for (const [id, query] of entry.command.queries ?? [])
        if (query === null) this.applications.delete(id)
      this.statuses.delete(entry.id)
      this.statuses.set(entry.id, entry.message.slice(0, maxMessageLength))
      if (this.statuses.size > maxStatuses)
        this.statuses.delete(this.statuses.keys().next().value as string)
    } catch (error) {
      this.corruption = `Cannot read command ${this.catalog.version} from the command topic: ${(error as Error).message}`
      throw new Error(this.corruption)
    }
    this.onChange()
  }
}

/** Another server has begun to write. */
function isFenced(error: unknown): boolean {
  if (!NaruError.is(error) || error.outcome !== 'not-applied') return false
  return fencingErrors.some((expected) => isError(error.kafka, expected))
}
