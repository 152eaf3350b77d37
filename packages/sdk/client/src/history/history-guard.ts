/**
 * Stops a service, such as a connector, whose stored positions no longer fit a restored cluster.
 *
 * Histories are numbered, and a partition's leader epoch shows which one it is in. A restore can
 * take each partition back to a different point, so a service's positions may be ahead of its
 * output, or behind it. To detect that, the service stores marks with its positions.
 *
 * Invariant: a service makes marks of a new history only after its earlier marks have been checked.
 * Only the marks of a partition's latest marked history need a check, and only if the partition has
 * since entered a later one; `compare` asserts that it gets just those.
 *
 * For example, in history 0 a service has read `orders` up to offset 1000, and written `totals` up
 * to 52. A restore keeps those positions, but ends `totals` at 40. Continuing would silently lose
 * 12 results. `findMismatch` finds `totals` in history 1, looks up where history 0 ends in its log,
 * and reports that 40 is less than 52, even if other producers have since written beyond 52.
 */
import { firstLeaderEpochOf, historyOf, kafkaErrors } from '@naru/model'
import { hasKafkaError, NaruError } from '../errors.ts'
import type { IsolationLevel } from '../offsets.ts'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import type { TopicView } from '../topic-view.ts'
import { compare, type OwnRecords } from './compare.ts'
import type { Logs } from './logs.ts'
import { type LogOffset, type Mark, topicTagOf } from './marks.ts'

/** How many partitions the description of a mismatch names. */
const maxReported = 10

/** The cluster was restored while a service ran. Retriable: a restart compares the marks. */
export class HistoryChangedError extends NaruError {
  constructor(at: TopicPartition, from: number, to: number) {
    const message = `${formatPartition(at)} went from history ${from} to ${to}, because the cluster was restored`
    super('NARU_BROKER', message, { kafka: kafkaErrors.FENCED_LEADER_EPOCH })
  }
}

/**
 * Makes and checks the marks of one run of a service, which:
 *
 * 1. Passes the marks of all its tasks to `findMismatch`, and stops if there is a mismatch.
 * 2. Lets `renew` bring the marks of each task into the current history.
 * 3. Stores new marks, from `mark`, atomically with its positions.
 *
 * If a topic enters a later history during the run, every method that looks at it fails with a
 * `HistoryChangedError`. The service must then start again at step 1, with a new guard.
 */
export class HistoryGuard {
  readonly #logs: Logs
  readonly #views: Map<string, TopicView>

  /** @param views The topics as the service has already seen them. */
  constructor(logs: Logs, views: Iterable<TopicView> = []) {
    this.#logs = logs
    this.#views = new Map(Array.from(views, (view) => [view.name, view]))
  }

  /** Whether the partition of a mark has entered a later history. */
  async isOutdated(mark: Mark): Promise<boolean> {
    return mark.history < ((await this.#historyAt(mark)) ?? 0)
  }

  /** Whether a partition has records of an earlier history. Reads no log in the first history. */
  async hasRestoredRecords(at: TopicPartition): Promise<boolean> {
    const { topic, partition } = at
    const view = await this.#viewOf(topic)
    const history = view === undefined ? 0 : historyIn(view, partition)
    if (history === 0) return false
    const starts = await this.#logs.offsets({ topic, partitions: [partition] }, 'earliest')
    const { endOffset: end } = await this.#logs.epochEnd(at, firstLeaderEpochOf(history) - 1)
    return end > (starts.get(partition) as bigint)
  }

  /**
   * Describes the partitions that were restored to another point than their marks, if any. Reads no
   * log unless the history has changed.
   *
   * @throws NaruError, which is retriable, while the result depends on an open transaction.
   */
  async findMismatch(
    all: readonly Mark[],
    ownRecordsOf: (topic: string) => OwnRecords = () => 'none',
  ): Promise<string | undefined> {
    const existing = await this.existing(all)
    const mismatches = await this.#findLostOutputs(all, existing)
    for (const group of Map.groupBy(existing, formatPartition).values()) {
      // A task writes marks of a history only after those of all tasks have passed this check.
      const latest = group.reduce((a, b) => (b.history > a.history ? b : a))
      const history = (await this.#historyAt(latest)) ?? 0
      if (history <= latest.history) continue
      const { topic, partition } = latest
      const marks = group.filter((mark) => mark.history === latest.history)
      const log = { topic, partition, history, marks, ownRecords: ownRecordsOf(topic) }
      const mismatch = await compare(this.#logs, log)
      if (mismatch !== undefined && mismatches.push(mismatch) > maxReported) break
    }
    if (mismatches.length > maxReported) mismatches.splice(maxReported, Infinity, 'and more')
    return mismatches.length === 0 ? undefined : mismatches.join('; ')
  }

  /**
   * Returns a mark of the current history for each output partition. A partition without one gets a
   * baseline mark, at the present end of its log. Without a baseline, a restore could keep the
   * service's first write but lose its position, and the write would look like another producer's.
   */
  async renew(
    marks: readonly Mark[],
    outputs: readonly TopicPartition[],
    isolationLevel: IsolationLevel,
  ): Promise<Mark[]> {
    const existing = await this.existing(marks.filter(({ kind }) => kind !== 'read'))
    const unmarked = new Map([...existing, ...outputs].map((at) => [formatPartition(at), at]))
    const renewed: Mark[] = []
    for (const mark of existing) {
      if (await this.isOutdated(mark)) continue
      unmarked.delete(formatPartition(mark))
      renewed.push(mark)
    }
    const lookups = byTopic([...unmarked.values()]).map(async ([topic, entries]) => {
      const partitions = entries.map(({ partition }) => partition)
      const ends = await this.#logs.offsets({ topic, partitions, isolationLevel }, 'latest')
      const offsets = [...ends].map(([partition, offset]) => ({ topic, partition, offset }))
      return this.mark(offsets, 'baseline')
    })
    return renewed.concat(...(await Promise.all(lookups)))
  }

  /**
   * Turns offsets into marks of the current history, and omits the topics that do not exist. Makes
   * no request for a topic that the guard has seen before.
   */
  async mark(offsets: Iterable<LogOffset>, kind: Mark['kind']): Promise<Mark[]> {
    const marks: Mark[] = []
    for (const { topic, partition, offset } of offsets) {
      const view = await this.#viewOf(topic)
      if (view === undefined) continue
      const history = historyIn(view, partition)
      marks.push({ topic, partition, offset, kind, history, topicTag: topicTagOf(view.topicId) })
    }
    return marks
  }

  /** The partitions of a topic. None if it does not exist. */
  async partitionsOf(topic: string): Promise<TopicPartition[]> {
    const { partitions = [] } = (await this.#viewOf(topic)) ?? {}
    return partitions.map(({ partition }) => ({ topic, partition }))
  }

  /** Throws a `HistoryChangedError` if the client has seen one of the topics in a later history. */
  requireSameHistory(topics: Iterable<string> = this.#views.keys()): void {
    for (const topic of topics) {
      const view = this.#logs.cachedTopic(topic)
      if (view !== undefined) this.#observe(view)
    }
  }

  /**
   * Returns the marks whose partitions still exist. That omits the marks from another cluster, and
   * those of topics that were deleted, or that the client is no longer authorized to describe. A
   * service that still uses such a topic fails when it reads or writes it.
   */
  async existing(marks: readonly Mark[]): Promise<Mark[]> {
    const groups = byTopic(marks).map(async ([topic, group]) => {
      const view = await this.#markedViewOf(topic)
      return group.filter((mark) => view !== undefined && isMarkOf(mark, view))
    })
    return (await Promise.all(groups)).flat()
  }

  /**
   * Describes the output partitions that a restore has lost entirely, because the restored metadata
   * is older than they are. A missing partition may also have been deleted on purpose. It counts as
   * lost only in the first check after a restore, when even the latest remaining mark is outdated.
   */
  async #findLostOutputs(all: readonly Mark[], existing: readonly Mark[]): Promise<string[]> {
    if (existing.length === 0) return []
    const latest = existing.reduce((a, b) => (b.history > a.history ? b : a))
    if (!(await this.isOutdated(latest))) return []
    const lost = [...new Set(all).difference(new Set(existing))].filter(
      ({ kind, history }) => kind === 'written' && history >= latest.history,
    )
    return [...new Set(lost.map(formatPartition))].map(
      (name) => `${name} was written, but is missing, was recreated or may not be described`,
    )
  }

  async #historyAt(mark: Mark): Promise<number | undefined> {
    const view = await this.#markedViewOf(mark.topic)
    return view && isMarkOf(mark, view) ? historyIn(view, mark.partition) : undefined
  }

  #markedViewOf(topic: string): Promise<TopicView | undefined> {
    return this.#viewOf(topic).catch((error: unknown) => {
      if (hasKafkaError(error, kafkaErrors.TOPIC_AUTHORIZATION_FAILED)) return undefined
      throw error
    })
  }

  async #viewOf(topic: string): Promise<TopicView | undefined> {
    const known = this.#views.get(topic)
    const view = known
      ? (this.#logs.cachedTopic(topic) ?? known)
      : await this.#logs.findTopic(topic)
    if (view !== undefined) this.#observe(view)
    return view
  }

  /** Remembers a topic's metadata, or throws if a partition has entered a later history. */
  #observe(view: TopicView): void {
    const known = this.#views.get(view.name)
    if (known === view) return
    for (const { partition } of known?.topicId === view.topicId ? known.partitions : []) {
      const [from, to] = [historyIn(known as TopicView, partition), historyIn(view, partition)]
      if (to > from) throw new HistoryChangedError({ topic: view.name, partition }, from, to)
    }
    this.#views.set(view.name, view)
  }
}

function isMarkOf({ topicTag, partition }: Mark, { topicId, partitions }: TopicView): boolean {
  return topicTag === topicTagOf(topicId) && partition < partitions.length
}

function historyIn({ partitions }: TopicView, partition: number): number {
  return historyOf(partitions[partition]?.leaderEpoch ?? -1)
}
