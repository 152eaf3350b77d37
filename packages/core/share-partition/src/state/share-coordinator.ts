import { max, type SharedLimit } from '@naru/base'
import { type KafkaError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { LogLineage } from '../log-lineage.ts'
import { encodeSnapshot, type SnapshotSummary, summarizeSnapshot } from './snapshot-codec.ts'
import {
  isArchiving,
  type ShareState,
  type ShareStateKey,
  type ShareStateRecord,
} from './state-record.ts'

export interface StateLoad extends ShareStateKey {
  readonly leaderEpoch: number
  readonly partitionCount: number
  readonly principal: string
}

export interface StateWrite extends ShareStateKey {
  readonly stateEpoch: bigint
  /** From 1 on. */
  readonly sequence: bigint
  readonly snapshot: Buffer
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
}

type Responder<T> = (result: Result<T>) => void
type Response = (commitError?: KafkaError) => void

/** The map entries, the object and the buffer of a share-partition. */
const overheadBytes = 512
/** The part of a principal's share that new share-partitions may use. The rest is for growth. */
const creationShare = 0.75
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
 * Only the latest load of a share-partition may write it. A load's state epoch is at most the
 * offset of its record and at least the first offset of this instance, so it never recurs, even
 * after the group is deleted and its records are compacted away.
 */
export class ShareCoordinator {
  readonly nextDeadlineMs = Number.POSITIVE_INFINITY
  readonly #memory: SharedLimit
  readonly #groups = new Map<string, Map<TopicId, Map<number, ShareState>>>()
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
    const previous = stored ?? this.#initialState(request, principal)
    const state = { ...previous, stateEpoch: this.#nextStateEpoch++, sequence: 0n, leaderEpoch }
    this.#write(request, state)
    return state
  }

  /**
   * Replaces the snapshot, unless a later write has. Memory is never a reason to refuse, because
   * only writes free it. Responds with `isOverLimit` instead, on which the leader stops the growth.
   */
  write(request: StateWrite, respond: Responder<boolean>): void {
    const { stateEpoch, sequence, snapshot } = request
    const stored = this.#get(request)
    const isCurrent = stored?.stateEpoch === stateEpoch
    if (isCurrent && sequence > stored.sequence) {
      const snapshotLeaderEpoch = stored.leaderEpoch
      this.#write(request, { ...stored, sequence, snapshot, snapshotLeaderEpoch })
    }
    this.#respond(respond, isCurrent ? this.isOverLimit(stored.owner) : fenced)
  }

  isOverLimit(principal: string): boolean {
    return !this.#memory.allows(principal, 0)
  }

  describe(groupId: string, respond: Responder<StoredProgress[]>): void {
    this.#respond(respond, this.progressOf(groupId))
  }

  /** Like `describe`, but includes uncommitted changes. */
  progressOf(groupId: string): StoredProgress[] {
    const progress: StoredProgress[] = []
    for (const [{ topicId, partition }, state] of this.#statesOf(groupId)) {
      if (state.snapshot.length === 0) continue
      const leaderEpoch = state.snapshotLeaderEpoch
      progress.push({ topicId, partition, leaderEpoch, ...summarizeSnapshot(state.snapshot) })
    }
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
      if (topicIds?.has(key.topicId) ?? true) this.#write(key, null)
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

  /** A group stays in memory until its dead letters are written, which a sweep has to resume. */
  isIdle(groupId: string): boolean {
    return this.archiving(groupId).next().done === true
  }

  sizeOf(groupId: string): number {
    return this.#statesOf(groupId).reduce((sum, [, state]) => sum + sizeBytes(groupId, state), 0)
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

  replay({ key, state }: ShareStateRecord): void {
    const { groupId, topicId, partition } = key
    const topics = this.#groups.get(groupId) ?? new Map<TopicId, Map<number, ShareState>>()
    const partitions = topics.get(topicId) ?? new Map<number, ShareState>()
    const previous = partitions.get(partition)
    if (previous !== undefined) this.#charge(previous.owner, -sizeBytes(groupId, previous))
    if (state === null) {
      partitions.delete(partition)
      if (partitions.size === 0) topics.delete(topicId)
      if (topics.size === 0) this.#groups.delete(groupId)
      return
    }
    this.#charge(state.owner, sizeBytes(groupId, state))
    partitions.set(partition, { ...state, snapshot: detach(state.snapshot) })
    if (previous === undefined) this.#groups.set(groupId, topics.set(topicId, partitions))
  }

  onLoaded(): void {}

  expire(): void {}

  #get({ groupId, topicId, partition }: ShareStateKey): ShareState | undefined {
    return this.#groups.get(groupId)?.get(topicId)?.get(partition)
  }

  *#statesOf(groupId: string): Generator<[ShareStateKey, ShareState]> {
    for (const [topicId, partitions] of this.#groups.get(groupId) ?? []) {
      for (const [partition, state] of partitions) yield [{ groupId, topicId, partition }, state]
    }
  }

  #initialState(key: ShareStateKey & { partitionCount: number }, owner: string): ShareState {
    const [sibling] = this.#groups.get(key.groupId)?.get(key.topicId)?.values() ?? []
    return {
      stateEpoch: -1n,
      sequence: 0n,
      leaderEpoch: -1,
      snapshotLeaderEpoch: -1,
      initialPartitionCount: sibling?.initialPartitionCount ?? key.partitionCount,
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
    this.replay({ key, state })
    this.#records.push({ key, state })
    this.#changeVersions.set(key.groupId, ++this.#version)
    if (!this.#groups.has(key.groupId)) this.#forgetVersion(key.groupId)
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

function validateLeaderEpoch(stored: ShareState, leaderEpoch: number): KafkaError | undefined {
  if (leaderEpoch >= stored.leaderEpoch) return undefined
  const message = `The leader epoch must be >= ${stored.leaderEpoch}, got ${leaderEpoch}`
  return kafkaErrors.FENCED_LEADER_EPOCH.withMessage(message)
}

function sizeBytes(groupId: string, state: Pick<ShareState, 'owner' | 'snapshot'>): number {
  return overheadBytes + 2 * (groupId.length + state.owner.length) + state.snapshot.length
}

/** A view would keep a whole request or log read in memory. */
function detach(bytes: Buffer): Buffer {
  const copy = Buffer.alloc(bytes.length)
  copy.set(bytes)
  return copy
}
