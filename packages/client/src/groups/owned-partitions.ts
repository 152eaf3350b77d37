/** The partitions that a member reads: their positions, records in processing, and committed offsets. */
import { pause } from '@naru/base'
import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import type { Cursor } from '../consumer/fetches.ts'
import { NaruError, refusedBy } from '../errors.ts'
import { type Position, resolvePosition } from '../offsets.ts'
import { byTopic, type NamedPartition, partitionText } from '../partition-views.ts'
import {
  type CommittedOffset,
  commitOffsets,
  fetchOffsets,
  type MemberIdentity,
} from './committed-offsets.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import type { AssignedPartition } from './group-member.ts'
import type { Share } from './membership.ts'

export interface OwnedPartitionsOptions {
  readonly group: string
  readonly orElse: Position
  readonly isReadCommitted?: boolean
  /** Whether processed records are committed automatically. */
  readonly isAutomatic: boolean
  readonly commitIntervalMs: number
  readonly processingMsMax: number
  readonly onAssigned?: (partitions: readonly AssignedPartition[]) => void | Promise<void>
  readonly onRevoking?: (partitions: readonly NamedPartition[], withinMs: number) => void
  readonly onRevoked?: (partitions: readonly NamedPartition[]) => void | Promise<void>
  readonly onLost?: (partitions: readonly NamedPartition[]) => void | Promise<void>
}

interface Owned {
  /** Where the next record is taken. `seek` replaces it. */
  cursor: Cursor
  /** Undefined: the next position is committed even if it is lower. */
  committed: bigint | undefined
  isPaused: boolean
  isLeaving: boolean
}

/** Records that somebody has taken. */
export interface Processing {
  readonly cursor: Cursor
  /** Of the first one that is not processed. */
  offset: bigint
  readonly sinceMs: number
  /** A batch does not hold up the loop. It is given up when its partition is revoked or `seek` moves on. */
  readonly isBatch: boolean
  /** Resolves when it is processed or given up. */
  readonly ended: PromiseWithResolvers<void>
}

const { ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH } = kafkaErrors
/** Errors for a member that the coordinator has removed. */
const fenced = [ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH]

export class OwnedPartitions implements Share {
  readonly #cluster: Cluster
  readonly #options: OwnedPartitionsOptions
  readonly #link: CoordinatorLink
  readonly #identity: () => MemberIdentity
  readonly #owned = new Map<string, Owned>()
  /** In the order in which they were taken, including those that were given up. */
  readonly #processing = new Set<Processing>()
  /** Cursors at which the log has no record. */
  readonly #missed = new WeakSet<Cursor>()
  #changed = Promise.withResolvers<void>()
  #failure: { readonly error: unknown } | undefined
  #committing: Promise<void> = Promise.resolve()
  readonly #over = new AbortController()

  constructor(
    cluster: Cluster,
    options: OwnedPartitionsOptions,
    { link, identity }: { link: CoordinatorLink; identity: () => MemberIdentity },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#link = link
    this.#identity = identity
    if (options.isAutomatic) this.#commitSteadily().catch((error: unknown) => this.fail(error))
  }

  get partitions(): readonly NamedPartition[] {
    return partitionsOf([...this.#owned.values()])
  }

  get isStalled(): boolean {
    const [oldest] = this.#processing
    return oldest !== undefined && this.#patienceMs(oldest) <= 0
  }

  /** The cursors to read from. Waits until there is one. Rejects when the member has failed. */
  async readable(): Promise<Cursor[]> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error
      const cursors = [...this.#owned.values()].filter(isOpen).map(({ cursor }) => cursor)
      const open = cursors.filter((cursor) => !this.#missed.has(cursor))
      if (open.length > 0) return open
      await this.#changed.promise
    }
  }

  /** Takes a record, or a batch up to `batchEnd`. Undefined when the cursor is no longer current. */
  begin(cursor: Cursor, offset: bigint, batchEnd?: bigint): Processing | undefined {
    const part = this.#of(cursor)
    if (part === undefined || !isOpen(part)) return undefined
    const sinceMs = this.#cluster.clock.monotonic()
    const isBatch = batchEnd !== undefined
    const begun = { cursor, offset, sinceMs, isBatch, ended: Promise.withResolvers<void>() }
    this.#processing.add(begun)
    cursor.offset = batchEnd ?? offset + 1n
    return begun
  }

  /** All of it is processed. */
  end(processed: Processing): void {
    this.#processing.delete(processed)
    processed.ended.resolve()
  }

  /** Gives up records in processing of partitions that are being revoked. */
  release(partitions: readonly NamedPartition[]): void {
    const leaving = partitions.flatMap((each) => this.#owned.get(partitionText(each)) ?? [])
    const cursors = new Set(leaving.filter((part) => part.isLeaving).map(({ cursor }) => cursor))
    for (const taken of this.#processing) if (cursors.has(taken.cursor)) taken.ended.resolve()
  }

  fail(error: unknown): void {
    this.#failure ??= { error }
    this.#change()
  }

  /** Gives up all records in processing. */
  finish(): void {
    this.#over.abort()
    for (const { ended } of this.#processing) ended.resolve()
  }

  async add(partitions: readonly NamedPartition[]): Promise<void> {
    if (partitions.length === 0) return
    const known = await this.#link.ask((connection) =>
      fetchOffsets(connection, this.#options.group, { partitions, member: this.#identity() }),
    )
    const committed = new Map(known.map((each) => [partitionText(each), each.offset]))
    const unknown = partitions.filter((each) => !committed.has(partitionText(each)))
    const resolved = await this.#resolve(unknown, this.#options.orElse)
    const assigned = partitions.map((each): AssignedPartition => {
      const key = partitionText(each)
      const offset = committed.get(key) ?? resolved.get(key) ?? 0n
      this.#owned.set(key, ownedFrom(each, offset, committed.get(key)))
      return { topic: each.topic, partition: each.partition, offset }
    })
    await this.#options.onAssigned?.(assigned)
    this.#change()
  }

  async giveBack(partitions: readonly NamedPartition[]): Promise<void> {
    const leaving = partitions.flatMap((each) => this.#owned.get(partitionText(each)) ?? [])
    if (leaving.length === 0) return
    for (const part of leaving) part.isLeaving = true
    if (!(await this.#settled(leaving))) return this.#drop(leaving)
    await this.#options.onRevoked?.(partitionsOf(leaving))
    if (this.#options.isAutomatic) await this.#commitProcessed(leaving)
    for (const each of partitionsOf(leaving)) this.#owned.delete(partitionText(each))
    for (const left of this.#processingOf(leaving)) this.#processing.delete(left)
  }

  lose(): Promise<void> {
    return this.#drop([...this.#owned.values()])
  }

  async idle(): Promise<void> {
    await Promise.all([...this.#processing].map(({ ended }) => ended.promise))
  }

  /** Commits everything that was processed. */
  commit(): Promise<void> {
    return this.#commit(() => [...this.#owned.values()].map((part) => [part, this.#position(part)]))
  }

  /** Commits one partition up to this offset. */
  commitUpTo(cursor: Cursor, offset: bigint): Promise<void> {
    return this.#commit(() => {
      const part = this.#of(cursor)
      if (part !== undefined) return [[part, offset]]
      const message = 'another member of the group reads it now'
      throw refusedBy(ILLEGAL_GENERATION, `commit ${partitionText(cursor)}@${offset}`, { message })
    })
  }

  /** Continues from another position of an assigned partition. Resolves with the offset. */
  async seek(where: NamedPartition, position: Position): Promise<bigint> {
    this.#require(where)
    const offset = (await this.#resolve([where], position)).get(partitionText(where)) ?? 0n
    const part = this.#require(where)
    this.#endBatches([part])
    Object.assign(part, { cursor: cursorAt(where, offset), committed: undefined })
    this.#change()
    return offset
  }

  setPaused(partitions: readonly NamedPartition[], isPaused: boolean): void {
    for (const part of partitions.map((each) => this.#require(each))) part.isPaused = isPaused
    this.#change()
  }

  /** The cursor's offset is out of range. */
  missed(cursor: Cursor): void {
    if (this.#of(cursor) === undefined || this.#missed.has(cursor)) return
    this.#missed.add(cursor)
    this.seek(cursor, this.#options.orElse).catch((error: unknown) => this.fail(error))
  }

  #of(cursor: Cursor): Owned | undefined {
    const part = this.#owned.get(partitionText(cursor))
    return part?.cursor === cursor ? part : undefined
  }

  #require(partition: NamedPartition): Owned {
    const part = this.#owned.get(partitionText(partition))
    if (part !== undefined) return part
    const message = `this member of the group does not read ${partitionText(partition)}`
    throw new NaruError('NARU_INVALID', message, { hint: 'onAssigned tells what it reads' })
  }

  #patienceMs({ sinceMs }: Processing): number {
    return sinceMs + this.#options.processingMsMax - this.#cluster.clock.monotonic()
  }

  /** Everything before it is processed. */
  #position({ cursor }: Owned): bigint {
    for (const taken of this.#processing) if (taken.cursor === cursor) return taken.offset
    return cursor.offset
  }

  /** Waits for records in processing. False when they took too long. */
  async #settled(leaving: readonly Owned[]): Promise<boolean> {
    const processing = this.#processingOf(leaving)
    const [oldest] = processing
    if (oldest === undefined) return true
    const late = Promise.withResolvers<boolean>()
    const patienceMs = Math.max(0, this.#patienceMs(oldest))
    this.#options.onRevoking?.(partitionsOf(leaving), patienceMs)
    const timer = this.#cluster.clock.setTimer(patienceMs, () => late.resolve(false))
    const done = Promise.all(processing.map(({ ended }) => ended.promise)).then(() => true)
    const isDone = await Promise.race([done, late.promise])
    timer.cancel()
    return isDone
  }

  #processingOf(parts: readonly Owned[]): Processing[] {
    const cursors = new Set(parts.map(({ cursor }) => cursor))
    return [...this.#processing].filter(({ cursor }) => cursors.has(cursor))
  }

  #endBatches(parts: readonly Owned[]): void {
    for (const taken of this.#processingOf(parts)) if (taken.isBatch) this.end(taken)
  }

  async #drop(parts: readonly Owned[]): Promise<void> {
    if (parts.length === 0) return
    this.#endBatches(parts)
    const partitions = partitionsOf(parts)
    for (const each of partitions) this.#owned.delete(partitionText(each))
    await this.#options.onLost?.(partitions)
  }

  async #resolve(
    partitions: readonly NamedPartition[],
    position: Position,
  ): Promise<Map<string, bigint>> {
    const found = await Promise.all(
      byTopic(partitions).map(async ([topic, named]) => {
        const where = {
          topic,
          partitions: named.map(({ partition }) => partition),
          isReadCommitted: this.#options.isReadCommitted,
        }
        const offsets = await resolvePosition(this.#cluster, where, position)
        return [...offsets].map(
          ([partition, offset]) => [partitionText({ topic, partition }), offset] as const,
        )
      }),
    )
    return new Map(found.flat())
  }

  async #commitSteadily(): Promise<void> {
    const { signal } = this.#over
    while (!signal.aborted) {
      await pause(this.#cluster.clock, this.#options.commitIntervalMs, signal)
      if (!signal.aborted) await this.#commitProcessed([...this.#owned.values()])
    }
  }

  /** A member that was removed learns it from its next heartbeat. */
  async #commitProcessed(parts: readonly Owned[]): Promise<void> {
    try {
      await this.#commit(() => parts.map((part) => [part, this.#position(part)]))
    } catch (error) {
      if (!NaruError.is(error) || !fenced.some((each) => each === error.kafka)) throw error
    }
  }

  /** One commit after the other, so that an older offset never overwrites a newer one. */
  #commit(choose: () => [Owned, bigint][]): Promise<void> {
    const { group } = this.#options
    const committed = this.#committing.then(() =>
      this.#link.ask(async (connection) => {
        const news = choose().filter(
          ([{ committed: before }, offset]) => before === undefined || offset > before,
        )
        if (news.length === 0) return
        const offsets = news.map(([{ cursor }, offset]): CommittedOffset => {
          const { topic, partition } = cursor
          return { topic, partition, offset, leaderEpoch: -1, metadata: '' }
        })
        await commitOffsets(connection, group, { offsets, member: this.#identity() })
        for (const [part, offset] of news) part.committed = offset
      }),
    )
    this.#committing = committed.catch(() => {})
    return committed
  }

  #change(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}

function isOpen({ isPaused, isLeaving }: Owned): boolean {
  return !isPaused && !isLeaving
}

function partitionsOf(parts: readonly Owned[]): NamedPartition[] {
  return parts.map(({ cursor: { topic, partition } }) => ({ topic, partition }))
}

function ownedFrom(
  partition: NamedPartition,
  offset: bigint,
  committed: bigint | undefined,
): Owned {
  return { cursor: cursorAt(partition, offset), committed, isPaused: false, isLeaving: false }
}

function cursorAt({ topic, partition }: NamedPartition, offset: bigint): Cursor {
  return { topic, partition, offset, end: undefined }
}
