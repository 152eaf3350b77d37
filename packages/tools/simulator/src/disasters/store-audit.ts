/**
 * Checks that no history loses or reassigns what the store has, unless an operator has agreed. Rule
 * B5 is in docs/internals/CLUSTER-RESTORE.md.
 */
import { min } from '@naru/base'
import type { ObjectChange, SimulatedObjectStore } from '@naru/fakes'
import { type BackupTopic, historyIdOf } from '@naru/metadata'
import { markerKey, metadataKey, storedMetadataCodec } from '@naru/tiering'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { TopicIdPartition } from '../replication/leader-cache.ts'
import { checkMerge } from '../tiering/merge-audit.ts'
import { runsIn } from '../tiering/stored-runs.ts'
import type { History } from './history.ts'
import { type Listing, type LogLocation, listLog, locate } from './stored-log.ts'
import { configsOf, hasRetentionLimit, userTopics, versionOf } from './topic-changes.ts'
import { type Entry, isSamePartition, missingEntries } from './writes.ts'

type PartitionId = Pick<TopicIdPartition, 'topicId' | 'partition'>

/** `author` is the index of the history that has put something in the store at `writtenMs`. */
type Authored<T> = T & { readonly author: number; readonly writtenMs: number }

/** The author of a log is that of its end offset. */
type StoredLog = Authored<
  LogLocation &
    Omit<Listing, 'entries'> & {
      readonly entries: readonly Authored<Entry>[]
      /** The last deletion of records from the start. */
      readonly trimmed: Authored<unknown> | undefined
    }
>

type StoredTopic = Authored<BackupTopic & { readonly version: number }>

/** What an operator gives up, of all that earlier histories have put in the store. */
export type Loss =
  /** A partition of -1 stands for all. */
  | ({ readonly kind: 'records'; readonly fromOffset: bigint } & PartitionId)
  | { readonly kind: 'metadata'; readonly topicId: string }
  /** What a previous owner, which still runs, writes from the dry run on. Monotonic. */
  | { readonly kind: 'later-writes'; readonly sinceMs: number }
  /** The same, but only in logs that the backup of the metadata does not list (rule B5). */
  | { readonly kind: 'later-logs'; readonly sinceMs: number }
  /** Includes the records of the operator's own history. */
  | { readonly kind: 'remote-log'; readonly remoteLogId: string }

export class StoreAudit {
  readonly coverage: string[] = []
  /** The index of the last history that has changed the marker. */
  owner = 0
  readonly #store: SimulatedObjectStore
  readonly #histories: readonly History[]
  readonly #deletedIds: ReadonlySet<string>
  /** By prefix. */
  #logs = new Map<string, StoredLog>()
  /** The backup of the metadata, by topic id. */
  #topics: ReadonlyMap<string, StoredTopic> = new Map()
  /** The index of the history that has written it. */
  #topicsAuthor = 0
  /** Outlasts a rollback of the store, which may bring back what was given up. */
  #agreed: readonly (Loss & { readonly author: number })[] = []
  /** By history, the backup of the metadata at its start. */
  readonly #initialTopics = new Map<History, ReadonlyMap<string, StoredTopic>>()
  /** By history and topic id, the last version of the configs that had a retention limit. */
  readonly #limits = new Map<string, number>()
  /** The deletions of any backup of the metadata, which a choice of the disks replaces. */
  readonly #deletions = new Map<string, { startOffset: bigint; author: number }>()
  #violation: unknown

  /** `histories` grows, oldest first. `deletedIds` has the topics that a client wants deleted. */
  constructor(
    store: SimulatedObjectStore,
    histories: readonly History[],
    deletedIds: ReadonlySet<string>,
  ) {
    this.#store = store
    this.#histories = histories
    this.#deletedIds = deletedIds
    store.onChange = (change) => {
      try {
        this.#onChange(change)
        this.coverage.push(...checkMerge(store, change))
      } catch (error) {
        this.#violation ??= error
      }
    }
  }

  get topics(): ReadonlyMap<string, StoredTopic> {
    return this.#topics
  }

  /** Throws the first violation. */
  check(): void {
    if (this.#violation !== undefined) throw this.#violation
    for (const history of this.#histories) if (!history.isDestroyed) this.#observe(history)
  }

  agree(history: History, losses: readonly Loss[]): void {
    this.#agreed = [...this.#agreed, ...losses.map((loss) => ({ ...loss, author: history.index }))]
  }

  /** Copies all objects. The returned function rolls the store back, which is no violation. */
  backUp(): () => void {
    const store = this.#store
    const objects = store.keys().map((key) => [key, store.read(key) as Buffer] as const)
    const [logs, topics, author] = [new Map(this.#logs), this.#topics, this.#topicsAuthor]
    return () => {
      const { onChange } = store
      store.onChange = undefined
      for (const key of store.keys()) store.remove(key)
      for (const [key, bytes] of objects) store.write(key, bytes)
      store.onChange = onChange
      this.#logs = new Map(logs)
      this.#topics = topics
      this.#topicsAuthor = author
    }
  }

  /** What the remote logs and the backup of a partition have, and no operator has given up. */
  logsOf(name: PartitionId): StoredLog[] {
    const logs = [...this.#logs.values()].filter((log) => isSamePartition(log, name))
    return logs.map((log) => this.#protectedPart(log))
  }

  /** What the histories before `author` have uploaded from `sinceMs` on, even if it is given up. */
  uploadsSince(name: PartitionId, since: { author: number; sinceMs: number }): Entry[] {
    const logs = [...this.#logs.values()].filter((log) => isSamePartition(log, name))
    return logs.flatMap(({ entries }) => entries.filter((entry) => isWrittenSince(entry, since)))
  }

  #observe(history: History): void {
    if (!this.#initialTopics.has(history)) this.#initialTopics.set(history, this.#topics)
    const { image } = history
    for (const { name, topicId } of userTopics(image)) {
      const configs = configsOf(image, name)
      if (hasRetentionLimit(configs))
        this.#limits.set(`${history.index}/${topicId}`, versionOf(configs))
    }
  }

  #onChange({ key, before, after, process }: ObjectChange): void {
    if (after !== undefined && before?.equals(after)) return
    // Undefined for an operator.
    const writer = this.#histories.find(({ processes }) => processes.has(process))
    const location = locate(key)
    for (const { prefix } of runsIn(key, after ?? before)) this.#onRun(prefix, after, writer)
    if (key === markerKey && writer !== undefined) this.#onMarker(writer)
    else if (key === metadataKey) this.#onMetadata(after, writer)
    else if (location !== undefined && (location.name === 'manifest' || before !== undefined))
      this.#onLog(location, writer)
  }

  #onRun(prefix: string, added: Buffer | undefined, writer: History | undefined): void {
    const location = locate(`${prefix}manifest`) as LogLocation
    // Nothing fences the object that an old cluster has in flight when it loses the marker.
    if (added !== undefined && writer !== undefined && writer.index < this.owner) {
      const fromOffset = this.#logs.get(prefix)?.endOffset ?? 0n
      const loss = { kind: 'records', ...location, fromOffset, author: this.owner } as const
      this.#agreed = [...this.#agreed, loss]
    }
    this.#onLog(location, writer)
  }

  #onMarker(writer: History): void {
    this.owner = writer.index
    this.agree(writer, [{ kind: 'later-logs', sinceMs: writer.clock.monotonic() }])
  }

  #onMetadata(bytes: Buffer | undefined, writer: History | undefined): void {
    const [previous, previousAuthor] = [this.#topics, this.#topicsAuthor]
    const origin = this.#originOf(writer)
    const backup = bytes && storedMetadataCodec.decode(bytes).backup
    const topics = (backup?.topics ?? []).map((topic): StoredTopic => {
      const version = versionOf(new Map(topic.configs.map(({ name, value }) => [name, value])))
      const old = previous.get(topic.topicId)
      const isSame = old !== undefined && describe(old) === describe({ ...topic, version })
      return isSame ? old : { ...topic, version, ...origin }
    })
    this.#topics = new Map(topics.map((topic) => [topic.topicId, topic]))
    this.#topicsAuthor = origin.author
    for (const { remoteLogId, partition, startOffset } of backup?.remoteStartOffsets ?? [])
      this.#deletions.set(`${remoteLogId}/${partition}`, { startOffset, author: origin.author })
    const deleted = (backup?.deletedTopicIds ?? []).filter((topicId) => previous.has(topicId))
    // A later history that brings the topic back need not keep its records, nor its last configs.
    for (const topicId of deleted.filter((id) => this.#deletedIds.has(id))) {
      const loss = { topicId, author: origin.author + 1 }
      const records = { ...loss, kind: 'records', partition: -1, fromOffset: 0n } as const
      this.#agreed = [...this.#agreed, records, { ...loss, kind: 'metadata' }]
    }
    // The store was rolled back to a history that the one on the disks has already replaced.
    if (writer === undefined || previousAuthor < writer.copiedIndex) return
    for (const [topicId, old] of previous) {
      const current = this.#topics.get(topicId)
      const isKept =
        current === undefined
          ? this.#deletedIds.has(topicId) && backup?.deletedTopicIds.includes(topicId) === true
          : this.#continues(old, current)
      checkInvariant(
        isKept || this.#isGivenUp(old),
        'the store loses no backed-up topic or config',
        () =>
          `history ${writer.index} replaced ${describe(old)} with ${current && describe(current)}`,
      )
    }
  }

  #continues(old: StoredTopic, current: StoredTopic): boolean {
    const { remoteLogId } = old
    const hasRemoteLog =
      remoteLogId === null || remoteLogId === current.remoteLogId || this.#isAbandoned(remoteLogId)
    return hasRemoteLog && current.version >= old.version && current.partitions >= old.partitions
  }

  #onLog(location: LogLocation, writer: History | undefined): void {
    const { prefix } = location
    const old = this.#logs.get(prefix)
    const listing = listLog(this.#store, prefix)
    const origin = this.#originOf(writer)
    const known = new Map(old?.entries.map((entry) => [entry.offset, entry]))
    const entries = listing.entries.map((entry) => {
      const existing = known.get(entry.offset)
      return existing?.content === entry.content ? existing : { ...entry, ...origin }
    })
    // A claim voids a run that has landed after the fold, which gives the log no new author.
    const isCut =
      listing.endOffset < (old?.endOffset ?? 0n) &&
      entries.every((it) => known.get(it.offset) === it)
    const { author, writtenMs } =
      old && (old.endOffset === listing.endOffset || isCut) ? old : origin
    const trimmed = old && listing.startOffset > old.startOffset ? origin : old?.trimmed
    const log = { ...location, ...listing, entries, author, writtenMs, trimmed }
    this.#logs.set(prefix, log)
    if (writer === undefined) return
    if (old !== undefined) this.#checkKept(old, log, writer)
    for (const later of this.#histories.slice(writer.index + 1))
      checkNotAssigned(this.#protectedPart(log), writer, later)
  }

  #originOf(writer: History | undefined): Authored<unknown> {
    return { author: writer?.index ?? 0, writtenMs: writer?.clock.monotonic() ?? 0 }
  }

  #checkKept(previous: StoredLog, log: StoredLog, writer: History): void {
    const old = this.#protectedPart(previous)
    const { topicId, prefix, isBackup } = log
    // A deletion must spare the records of a later history that has brought the topic back.
    const isDeleted = this.#deletedIds.has(topicId) && writer.image.deletedIds.has(topicId)
    if (isDeleted && old.author <= writer.index) return
    const startOffset = this.#mayExpire(writer, topicId) ? log.startOffset : 0n
    const expected = old.entries.filter(
      (it) => it.offset >= startOffset && !this.#isDeleted(log, it) && !isRevived(it, writer),
    )
    const [lost] = missingEntries(expected, log.entries, { isCompacted: isBackup })
    const mayEndEarlier =
      old.endOffset < previous.endOffset || old.entries.some((it) => isRevived(it, writer))
    checkInvariant(
      lost === undefined && (mayEndEarlier || log.endOffset >= old.endOffset),
      'the store loses no record',
      () =>
        `history ${writer.index} changed ${prefix} from [${old.startOffset}, ${old.endOffset}) to [${log.startOffset}, ${log.endOffset}), without offset ${lost?.offset} of history ${lost?.author}`,
    )
  }

  /** A takeover applies the deletions that the previous owner has recorded during an outage. */
  #isDeleted({ logId, partition }: LogLocation, entry: StoredLog['entries'][number]): boolean {
    const { startOffset = 0n, author = 0 } = this.#deletions.get(`${logId}/${partition}`) ?? {}
    return entry.offset < startOffset && entry.author <= author
  }

  /** A retention limit does not count if the store had a later change of the configs. */
  #mayExpire(history: History, topicId: string): boolean {
    this.#observe(history)
    const version = this.#limits.get(`${history.index}/${topicId}`)
    const initial = this.#initialTopics.get(history)?.get(topicId)
    if (version === undefined) return false
    return initial === undefined || version >= initial.version || this.#isGivenUp(initial)
  }

  #protectedPart(log: StoredLog): StoredLog {
    let { endOffset, entries } = log
    for (const loss of this.#agreed) {
      if (loss.kind === 'remote-log' && loss.remoteLogId === log.logId) {
        if (log.author <= loss.author) endOffset = 0n
        entries = entries.filter(({ author }) => author > loss.author)
      }
      // The disks undo a deletion by uploading the whole log again.
      if (loss.kind === 'later-writes' && log.trimmed && isWrittenSince(log.trimmed, loss)) {
        if (log.author < loss.author) endOffset = 0n
        entries = entries.filter(({ author }) => author >= loss.author)
      }
      if (loss.kind === 'later-writes' || (loss.kind === 'later-logs' && !this.#isListed(log))) {
        entries = entries.filter((entry) => !isWrittenSince(entry, loss))
        if (isWrittenSince(log, loss))
          endOffset = min(endOffset, (entries.at(-1)?.offset ?? -1n) + 1n)
      }
      if (loss.kind !== 'records' || loss.topicId !== log.topicId) continue
      if (loss.partition >= 0 && loss.partition !== log.partition) continue
      const keptEndOffset = loss.fromOffset > log.startOffset ? loss.fromOffset : 0n
      if (log.author < loss.author) endOffset = min(endOffset, keptEndOffset)
      entries = entries.filter((it) => it.author >= loss.author || it.offset < loss.fromOffset)
    }
    return { ...log, endOffset, entries }
  }

  #isListed({ topicId, partition, logId }: LogLocation): boolean {
    const { partitions = 0, remoteLogId } = this.#topics.get(topicId) ?? {}
    return partition < partitions && logId === (remoteLogId ?? topicId)
  }

  #isGivenUp(topic: StoredTopic): boolean {
    return this.#agreed.some((loss) =>
      loss.kind === 'later-writes'
        ? isWrittenSince(topic, loss)
        : loss.kind === 'metadata' && loss.topicId === topic.topicId && loss.author > topic.author,
    )
  }

  #isAbandoned(logId: string): boolean {
    return this.#agreed.some((loss) => loss.kind === 'remote-log' && loss.remoteLogId === logId)
  }
}

/**
 * Whether a rollback has brought back a record that the history on undeclared snapshots had already
 * replaced. That history is not held, and overwrites the record as a leftover (rule B5).
 */
function isRevived({ author, content }: Authored<Entry>, writer: History): boolean {
  const isNewHistory = historyIdOf(writer.image) >= writer.createdMs
  if (isNewHistory || author >= writer.copiedIndex) return false
  return !writer.writes.some((write) => write.content === content)
}

function isWrittenSince(it: Authored<unknown>, loss: { author: number; sinceMs: number }): boolean {
  return it.author < loss.author && it.writtenMs >= loss.sinceMs
}

/** An old cluster must upload nothing at offsets that its successor has assigned. */
function checkNotAssigned(log: StoredLog, writer: History, later: History): void {
  const uploaded = log.entries.filter(({ author }) => author === writer.index)
  const contents = new Map(uploaded.map(({ offset, content }) => [offset, content]))
  const conflict = later.writes.find(
    ({ name, history, offset, content }) =>
      history === later.index &&
      isSamePartition(name, log) &&
      (contents.get(offset) ?? content) !== content,
  )
  checkInvariant(
    conflict === undefined,
    'an assigned offset is not uploaded with another record',
    () => `history ${writer.index} at ${conflict?.offset} of ${log.prefix}`,
  )
}

function describe(topic: Omit<StoredTopic, 'author' | 'writtenMs'>): string {
  const { name, version, partitions, remoteLogId } = topic
  return `${name} (version ${version}, ${partitions} partitions, remote log ${remoteLogId})`
}
