import { copyBytes, DecodeError, max, type SharedLimit } from '@naru/base'
import { type KafkaError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { LogLineage } from '../log-lineage.ts'
import type { EncodedPage, PageChanges, StoredPage } from '../snapshot.ts'
import { countDelayed } from './delayed-count.ts'
import {
  decodeSnapshot,
  encodeSnapshot,
  type SnapshotSummary,
  summarizeSnapshot,
} from './snapshot-codec.ts'
import {
  chunkOf,
  isArchiving,
  type PageRecord,
  type ShareState,
  type ShareStateKey,
  type ShareStateRecord,
} from './state-record.ts'
import { StoredPages } from './stored-pages.ts'

export interface StateLoad extends ShareStateKey {
  readonly leaderEpoch: number
  readonly partitionCount: number
  readonly principal: string
}

export interface StateWrite extends ShareStateKey {
  readonly stateEpoch: bigint
  /** Numbers the writes of one load from 1 on, so that a delayed write can be ignored. */
  readonly sequence: bigint
  readonly snapshot: Buffer
  /** The changes since the last confirmed write. */
  readonly pages?: PageChanges | undefined
  /** The sequence of that write, or 0. */
  readonly confirmedSequence?: bigint
}

export interface PageRead extends ShareStateKey {
  readonly stateEpoch: bigint
  readonly fromOffset: bigint
  readonly maxBytes: number
}

/** A reset or deletion, which is refused if the group's state has changed since `version`. */
export interface StateChange {
  readonly groupId: string
  readonly version: bigint
}

export interface StateReset extends Omit<ShareStateKey, 'groupId'> {
  readonly startOffset: bigint
  readonly lineage: LogLineage
  readonly partitionCount: number
}

export interface StoredProgress extends Omit<ShareStateKey, 'groupId'>, SnapshotSummary {
  readonly leaderEpoch: number
  /** The unfinished records that wait for a time, if they were counted. */
  readonly delayedCount?: number | undefined
}

interface Entry {
  /** Undefined only while a replay is between the pages and their snapshot. */
  state: ShareState | undefined
  pages: StoredPages | undefined
  /** What the owner of `state` is charged. */
  sizeBytes: number
}

type Responder<T> = (result: Result<T>) => void
type Response = (commitError?: KafkaError) => void

/** The estimated memory of a share-partition's map entries, object and buffer. */
const overheadBytes = 512
/**
 * A principal may create share-partitions until it uses this fraction of its memory limit. The rest
 * is left for the existing ones to grow.
 */
const creationShare = 0.75
/** The pages that one call decodes to count delayed records, which takes a few milliseconds. */
const pagesPerCount = 256
const noSnapshot = Buffer.alloc(0)
const fenced = kafkaErrors.FENCED_STATE_EPOCH.withMessage(
  'The share-partition was loaded again, reset or deleted',
)
const outdated = kafkaErrors.FENCED_STATE_EPOCH.withMessage(
  'The state of the share group has changed since the request was made',
)

/**
 * The durable state of the share groups of one partition of `__share_group_state`. Commands take
 * effect at once, and their responses are sent when their records are committed.
 *
 * A partition leader *loads* a group's state of its partition (see `../snapshot.ts`), and then
 * writes each change back. Every load gets a new *state epoch*, and only writes with the latest one
 * are accepted, which fences earlier leaders. A state epoch is at most the offset of its record and
 * at least the first offset of this instance, so it never recurs, even after the group is deleted
 * and its records are compacted away.
 */
export class ShareCoordinator {
  readonly nextDeadlineMs = Number.POSITIVE_INFINITY
  readonly #memory: SharedLimit
  readonly #groups = new Map<string, Map<TopicId, Map<number, Entry>>>()
  /** The number of pages in each chunk that has any. See `chunkOf`. */
  readonly #chunks = new Map<string, number>()
  /** The version after the last change of each group that this instance has written. */
  readonly #changeVersions = new Map<string, bigint>()
  /** No other group has changed since this version. */
  #baseVersion: bigint
  /** The offset of the next record. */
  #version: bigint
  #nextStateEpoch: bigint
  #sizeBytes = 0
  #records: ShareStateRecord[] = []
  #responses: Response[] = []

  /** `memory` is shared by all coordinators of a broker. */
  constructor(logEndOffset: bigint, memory: SharedLimit) {
    this.#baseVersion = logEndOffset
    this.#version = logEndOffset
    this.#nextStateEpoch = logEndOffset
    this.#memory = memory
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Fences all earlier loads, and creates the state if there is none. */
  load(request: StateLoad, respond: Responder<ShareState>): void {
    this.#respond(respond, this.#load(request))
  }

  #load(request: StateLoad): Result<ShareState> {
    const { groupId, leaderEpoch, principal } = request
    const stored = this.#get(request)
    const error =
      stored === undefined
        ? this.#validateCreation(groupId, principal, 1)
        : validateLeaderEpoch(stored, leaderEpoch)
    if (error !== undefined) return error
    // A restore of a damaged backup can leave pages without their snapshot.
    if (stored === undefined) this.#deletePages(request)
    const previous = stored ?? this.#initialState(request, principal)
    const state = { ...previous, stateEpoch: this.#nextStateEpoch++, sequence: 0n, leaderEpoch }
    this.#write(request, state)
    return state
  }

  /**
   * Replaces the snapshot and some pages, unless a later write has done so. A write is accepted
   * even beyond the memory limit, because state also shrinks through writes. The response says
   * whether the limit is exceeded, and the leader then keeps the state from growing.
   */
  write(request: StateWrite, respond: Responder<boolean>): void {
    const { stateEpoch, sequence, snapshot, confirmedSequence = 0n } = request
    const stored = this.#get(request)
    // A write has only the pages that changed since `confirmedSequence`. If an unclean election has
    // lost that earlier write, pages would be missing, so the leader must load again.
    const isCurrent = stored?.stateEpoch === stateEpoch && stored.sequence >= confirmedSequence
    if (isCurrent && sequence > stored.sequence) {
      for (const [offset, page = null] of request.pages ?? [])
        this.#writePage(request, offset, page)
      const snapshotLeaderEpoch = stored.leaderEpoch
      this.#write(request, { ...stored, sequence, snapshot, snapshotLeaderEpoch })
    }
    this.#respond(respond, isCurrent ? this.isOverLimit(stored.owner) : fenced)
  }

  /** Responds with the next pages of a load, or with none after the last. */
  readPages(request: PageRead, respond: Responder<StoredPage[]>): void {
    const { state, pages } = this.#entry(request) ?? {}
    const isCurrent = state?.stateEpoch === request.stateEpoch
    const read = () => pages?.read(request.fromOffset, request.maxBytes) ?? []
    this.#respond(respond, isCurrent ? read() : fenced)
  }

  isOverLimit(principal: string): boolean {
    return !this.#memory.allows(principal, 0)
  }

  describe(groupId: string, respond: Responder<StoredProgress[]>): void {
    this.#respond(respond, this.progressOf(groupId))
  }

  /**
   * Like `describe`, with the `delayedCount` of the given share-partition. That is undefined while
   * pages remain for a later call. Responds with undefined if the state is gone or corrupt.
   */
  describeDelayed(
    key: ShareStateKey,
    timestampMs: number,
    respond: Responder<StoredProgress | undefined>,
  ): void {
    this.#respond(respond, this.#delayedProgressOf(key, timestampMs))
  }

  #delayedProgressOf(key: ShareStateKey, timestampMs: number): StoredProgress | undefined {
    const { state, pages } = this.#entry(key) ?? {}
    if (state === undefined || state.snapshot.length === 0) return undefined
    try {
      const paged = pages ? pages.countDelayed(timestampMs, { pages: pagesPerCount }) : 0
      if (paged === undefined) return progressOf(key, state)
      const { count } = countDelayed(decodeSnapshot(state.snapshot).ranges, timestampMs)
      return { ...progressOf(key, state), delayedCount: paged + count }
    } catch (error) {
      if (error instanceof DecodeError) return undefined
      throw error
    }
  }

  /** Like `describe`, but includes uncommitted changes. */
  progressOf(groupId: string): StoredProgress[] {
    const progress: StoredProgress[] = []
    for (const [key, state] of this.#statesOf(groupId))
      if (state.snapshot.length > 0) progress.push(progressOf(key, state))
    return progress
  }

  /** The version for a `StateChange`. It is committed, so no later coordinator reuses it. */
  readVersion(respond: Responder<bigint>): void {
    this.#respond(respond, this.#version)
  }

  /** The share-partitions whose records await dead letters. Includes uncommitted changes. */
  *archiving(groupId: string): Generator<ShareStateKey & { readonly principal: string }> {
    for (const [key, state] of this.#statesOf(groupId))
      if (isArchiving(state)) yield { ...key, principal: state.owner }
  }

  /** Moves the start offsets of all given share-partitions or of none, and fences their leaders. */
  reset(
    request: StateChange & { principal: string; offsets: readonly StateReset[] },
    respond: Responder<undefined>,
  ): void {
    const { groupId, principal, offsets } = request
    const created = offsets.filter((offset) => !this.has({ ...offset, groupId })).length
    const error =
      this.#validateVersion(request) ??
      (created === 0 ? undefined : this.#validateCreation(groupId, principal, created))
    for (const offset of error === undefined ? offsets : []) {
      const { topicId, partition, startOffset: endOffset, lineage } = offset
      const key = { groupId, topicId, partition }
      this.#deletePages(key)
      this.#write(key, {
        ...(this.#get(key) ?? this.#initialState({ ...offset, groupId }, principal)),
        stateEpoch: -1n,
        snapshotLeaderEpoch: -1,
        snapshot: encodeSnapshot({ endOffset, ranges: [], lineage }),
      })
    }
    this.#respond(respond, error)
  }

  /**
   * Deletes the group's state of the given topics, or of all, and fences their leaders. Without a
   * version, it is unconditional.
   */
  delete(
    { groupId, version = this.#version }: { groupId: string; version?: bigint },
    topicIds: ReadonlySet<TopicId> | undefined,
    respond: Responder<undefined>,
  ): void {
    const error = this.#validateVersion({ groupId, version })
    for (const [key] of error === undefined ? this.#statesOf(groupId) : []) {
      if (topicIds?.has(key.topicId) === false) continue
      this.#deletePages(key)
      this.#write(key, null)
    }
    this.#respond(respond, error)
  }

  /** Includes uncommitted changes, like `groupIds` and `topicIdsOf`. */
  has(key: ShareStateKey): boolean {
    return this.#get(key) !== undefined
  }

  groupIds(): string[] {
    return [...this.#groups.keys()]
  }

  topicIdsOf(groupId: string): TopicId[] {
    return [...(this.#groups.get(groupId)?.keys() ?? [])]
  }

  /** Releases the memory. The instance must not be used afterwards. */
  close(): void {
    for (const groupId of this.groupIds()) this.evict(groupId)
  }

  /**
   * Whether a group or a chunk of pages may leave memory. A group with unwritten dead letters
   * stays, because the periodic sweep resumes only those in memory. Pages stay with their group,
   * because a request brings back only the records under its group id, and not the chunks.
   */
  isIdle(id: string): boolean {
    const isBusy = ([key, state]: [ShareStateKey, ShareState]) =>
      isArchiving(state) || this.#entry(key)?.pages !== undefined
    return !this.#chunks.has(id) && !this.#statesOf(id).some(isBusy)
  }

  sizeOf(groupId: string): number {
    return this.#statesOf(groupId).reduce(
      (sum, [key]) => sum + (this.#entry(key)?.sizeBytes ?? 0),
      0,
    )
  }

  evict(groupId: string): void {
    for (const [key] of this.#statesOf(groupId)) this.replay({ key, state: null })
    this.#forgetVersion(groupId)
  }

  drain(): { records: ShareStateRecord[]; responses: Response[] } {
    const output = { records: this.#records, responses: this.#responses }
    this.#records = []
    this.#responses = []
    return output
  }

  replay(record: ShareStateRecord): void {
    const { groupId, topicId, partition } = record.key
    const topics = this.#groups.get(groupId) ?? new Map<TopicId, Map<number, Entry>>()
    const partitions = topics.get(topicId) ?? new Map<number, Entry>()
    const entry = partitions.get(partition) ?? { state: undefined, pages: undefined, sizeBytes: 0 }
    if (entry.state !== undefined) this.#charge(entry.state.owner, -entry.sizeBytes)
    const state = 'state' in record ? record.state : undefined
    if ('page' in record) this.#replayPage(entry, record)
    else entry.state = state ? { ...state, snapshot: copyBytes(state.snapshot) } : undefined
    if (entry.state !== undefined) {
      entry.sizeBytes = sizeBytes(groupId, entry.state) + (entry.pages?.sizeBytes ?? 0)
      this.#charge(entry.state.owner, entry.sizeBytes)
    }
    if (entry.state !== undefined || entry.pages !== undefined) {
      this.#groups.set(groupId, topics.set(topicId, partitions.set(partition, entry)))
      return
    }
    partitions.delete(partition)
    if (partitions.size === 0) topics.delete(topicId)
    if (topics.size === 0) this.#groups.delete(groupId)
  }

  onLoaded(): void {}

  expire(): void {}

  #replayPage(entry: Entry, record: PageRecord): void {
    const { offset, page } = record
    const pages = entry.pages ?? new StoredPages()
    const chunk = chunkOf(record)
    const count = (this.#chunks.get(chunk) ?? 0) + Number(page !== null) - Number(pages.has(offset))
    if (count === 0) this.#chunks.delete(chunk)
    else this.#chunks.set(chunk, count)
    pages.set(offset, page)
    entry.pages = pages.sizeBytes === 0 ? undefined : pages
  }

  #get(key: ShareStateKey): ShareState | undefined {
    return this.#entry(key)?.state
  }

  #entry({ groupId, topicId, partition }: ShareStateKey): Entry | undefined {
    return this.#groups.get(groupId)?.get(topicId)?.get(partition)
  }

  *#statesOf(groupId: string): Generator<[ShareStateKey, ShareState]> {
    for (const [topicId, partitions] of this.#groups.get(groupId) ?? []) {
      for (const [partition, { state }] of partitions)
        if (state !== undefined) yield [{ groupId, topicId, partition }, state]
    }
  }

  #initialState(key: ShareStateKey & { partitionCount: number }, owner: string): ShareState {
    const [sibling] = this.#groups.get(key.groupId)?.get(key.topicId)?.values() ?? []
    return {
      stateEpoch: -1n,
      sequence: 0n,
      leaderEpoch: -1,
      snapshotLeaderEpoch: -1,
      initialPartitionCount: sibling?.state?.initialPartitionCount ?? key.partitionCount,
      owner,
      snapshot: noSnapshot,
    }
  }

  #validateVersion({ groupId, version }: StateChange): KafkaError | undefined {
    return version < (this.#changeVersions.get(groupId) ?? this.#baseVersion) ? outdated : undefined
  }

  #validateCreation(groupId: string, owner: string, count: number): KafkaError | undefined {
    const memory = this.#memory
    const bytes = count * sizeBytes(groupId, { owner, snapshot: noSnapshot })
    if (memory.heldBy(owner) + bytes <= creationShare * memory.shareOf(owner)) return undefined
    return kafkaErrors.GROUP_MAX_SIZE_REACHED.withMessage(memory.explain(owner))
  }

  #write(key: ShareStateKey, state: ShareState | null): void {
    this.#append({ key, state })
    if (!this.#groups.has(key.groupId)) this.#forgetVersion(key.groupId)
  }

  #writePage(key: ShareStateKey, offset: bigint, page: EncodedPage | null): void {
    if (page !== null || this.#entry(key)?.pages?.has(offset)) this.#append({ key, offset, page })
  }

  #deletePages(key: ShareStateKey): void {
    for (const offset of this.#entry(key)?.pages?.offsets() ?? [])
      this.#writePage(key, offset, null)
  }

  #append(record: ShareStateRecord): void {
    this.replay(record)
    this.#records.push(record)
    this.#changeVersions.set(record.key.groupId, ++this.#version)
  }

  #forgetVersion(groupId: string): void {
    this.#baseVersion = max(this.#baseVersion, this.#changeVersions.get(groupId) ?? 0n)
    this.#changeVersions.delete(groupId)
  }

  #charge(owner: string, bytes: number): void {
    this.#memory.charge(owner, bytes)
    this.#sizeBytes += bytes
  }

  #respond<T>(respond: Responder<T>, result: Result<T>): void {
    this.#responses.push((commitError) => respond(commitError ?? result))
  }
}

function progressOf({ topicId, partition }: ShareStateKey, state: ShareState): StoredProgress {
  const leaderEpoch = state.snapshotLeaderEpoch
  return { topicId, partition, leaderEpoch, ...summarizeSnapshot(state.snapshot) }
}

function validateLeaderEpoch(stored: ShareState, leaderEpoch: number): KafkaError | undefined {
  if (leaderEpoch >= stored.leaderEpoch) return undefined
  const message = `The leader epoch must be >= ${stored.leaderEpoch}, got ${leaderEpoch}`
  return kafkaErrors.FENCED_LEADER_EPOCH.withMessage(message)
}

function sizeBytes(groupId: string, state: Pick<ShareState, 'owner' | 'snapshot'>): number {
  return overheadBytes + 2 * (groupId.length + state.owner.length) + state.snapshot.length
}
