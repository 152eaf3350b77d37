import { type Caller, CallerLimit, HttpError } from '@naru/service-kit'
import type { Command } from '../../catalog/catalog.ts'
import { SqlError } from '../../errors.ts'
import { growthOf, jsonBytes, type ObjectChange, type Ownership } from '../cluster/ownership.ts'
import type { SqlContext } from '../config.ts'

/** Leaves room for the rest of the record below the brokers' default `message.max.bytes`. */
const maxCommandBytes = 1_000_000
/**
 * The command topic keeps every command forever. The bytes that a user may append per hour are
 * therefore limited to this multiple of `ksql.catalog.user.max.bytes`.
 */
const rewritesPerHour = 10
const hourMs = 3_600_000
const titles = {
  sources: 'Stream or table',
  views: 'View',
  types: 'Type',
  queries: 'Query',
} as const

/** Keeps the users of one catalog from changing each other's objects, or taking all its room. */
export class CatalogPolicy {
  readonly #context: Pick<SqlContext, 'config' | 'clock'>
  readonly #ownership: Ownership
  /** The bytes of the commands that this server has admitted in the current hour, by principal. */
  readonly #written = new Map<string, number>()
  #hourEndsAt = 0

  constructor(context: Pick<SqlContext, 'config' | 'clock'>, ownership: Ownership) {
    this.#context = context
    this.#ownership = ownership
  }

  /** Rejects unless the caller may append the command to the current catalog. */
  async admit(caller: Caller, command: Command): Promise<void> {
    const changes = this.#ownership.changesOf(command, caller.principal)
    const isExempt = await isAdministrator(caller)
    if (!isExempt) for (const change of changes) checkOwner(caller, change)
    const bytes = jsonBytes(command)
    if (bytes > maxCommandBytes) {
      const message = `A statement must store <= ${maxCommandBytes} bytes, got ${bytes}`
      throw new SqlError('LIMIT_EXCEEDED', message)
    }
    const { totalBytes } = this.#ownership
    this.#checkRoom('The catalog', 'ksql.catalog.max.bytes', totalBytes, changes)
    if (isExempt) return
    const { principal } = caller
    const owned = this.#ownership.bytesOf(principal)
    this.#checkRoom(`The objects of ${principal}`, 'ksql.catalog.user.max.bytes', owned, changes)
    if (changes.some(({ kind, before }) => kind === 'queries' && before === undefined))
      this.#checkQueryShare(principal)
    const isRemoval = changes.length > 0 && changes.every(({ after }) => after === undefined)
    if (!isRemoval) this.#countWrite(principal, bytes)
  }

  /** A catalog that is above a limit can still shrink, and its queries can be paused. */
  #checkRoom(
    subject: string,
    key: 'ksql.catalog.max.bytes' | 'ksql.catalog.user.max.bytes',
    usedBytes: number,
    changes: readonly ObjectChange[],
  ): void {
    const limit = this.#context.config[key]
    const growth = changes.reduce((sum, change) => sum + growthOf(change), 0)
    // One byte per object is free, so that RESUME can change `isPaused` from `true` to `false`.
    if (growth <= changes.length || usedBytes + growth <= limit) return
    const message = `${subject} must have <= ${limit} bytes (${key}), got ${usedBytes + growth}`
    throw new SqlError('LIMIT_EXCEEDED', message, { hint: 'Drop what is no longer needed.' })
  }

  #checkQueryShare(principal: string): void {
    const key = 'ksql.query.persistent.active.limit'
    const queries = new CallerLimit(this.#context.config, key, 'persistent queries')
    for (const owner of this.#ownership.ownersOf('queries')) queries.charge(owner ?? '', 1)
    if (!queries.allows(principal)) throw new SqlError('LIMIT_EXCEEDED', queries.explain(principal))
  }

  #countWrite(principal: string, bytes: number): void {
    const { clock, config } = this.#context
    if (clock.monotonic() >= this.#hourEndsAt) {
      this.#written.clear()
      this.#hourEndsAt = clock.monotonic() + hourMs
    }
    const limit = rewritesPerHour * config['ksql.catalog.user.max.bytes']
    const written = (this.#written.get(principal) ?? 0) + bytes
    if (written > limit)
      throw new HttpError(42900, `${principal} must store <= ${limit} bytes of commands per hour`)
    this.#written.set(principal, written)
  }
}

/** Every caller is an administrator if the server does not authenticate. */
async function isAdministrator(caller: Caller): Promise<boolean> {
  try {
    await caller.requireCluster('ALTER')
    return true
  } catch (error) {
    if (error instanceof HttpError && error.statusCode === 403) return false
    throw error
  }
}

/** An object without an owner is protected only by the ACLs of its topics. */
function checkOwner({ principal }: Caller, { kind, name, before }: ObjectChange): void {
  const { owner = principal } = before ?? {}
  if (owner === principal) return
  throw new HttpError(
    40301,
    `${titles[kind]} ${name} belongs to ${owner}, and ${principal} is not authorized for ALTER on the cluster`,
  )
}
