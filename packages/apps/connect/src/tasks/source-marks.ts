/**
 * Detects that a restore from a backup has taken a source's offsets and its output back to
 * different points, after which the source would skip or repeat records.
 *
 * Each commit ends with marks, which say where the task's records end in every partition that it
 * has written, including those of the offsets topic. A mark is *void* if its topic was deleted or
 * recreated. A starting task compares the marks with the logs. See
 * docs/internals/RESTORED-POSITIONS.md.
 */
import { formatPartition, type ProducerRecord, type TopicPartition } from '@naru/client'
import type { HistoryGuard, LogOffset, Mark } from '@naru/client/internal'
import { ConnectError } from '@naru/connect-api'
import type { ConnectorOffsets } from '../storage/offset-store.ts'

type Store = Pick<ConnectorOffsets, 'connector' | 'topic' | 'isOwnKey' | 'marks' | 'marksRecord'>

interface TaskOptions {
  readonly taskId: number
  readonly taskCount: number
  readonly exactlyOnce: boolean
}

/** The marks of one run of a source task. */
export class SourceMarks {
  readonly #guard: HistoryGuard
  readonly #store: Store
  readonly #options: TaskOptions
  /** By topic, then by partition name. */
  readonly #marks = new Map<string, Map<string, Mark>>()
  /** The topics whose marks differ from the stored ones. */
  readonly #changed = new Set<string>()
  /**
   * Records that delete the void marks of tasks that no longer exist. After a restore, such a mark
   * would look as if the restore had lost its topic.
   */
  readonly #tombstones: ProducerRecord[] = []

  private constructor(guard: HistoryGuard, store: Store, options: TaskOptions) {
    this.#guard = guard
    this.#store = store
    this.#options = options
  }

  /**
   * The store must have caught up.
   *
   * @throws ConnectError if the offsets and the output were restored to different points.
   */
  static async open(guard: HistoryGuard, store: Store, options: TaskOptions): Promise<SourceMarks> {
    const { connector } = store
    const stored = store.marks()
    const mismatch = await guard.findMismatch([...stored.values()].flat(), (topic) => {
      if (topic === store.topic) return (key) => store.isOwnKey(key)
      return options.exactlyOnce ? 'transactions' : 'none'
    })
    if (mismatch !== undefined) {
      const path = `/connectors/${connector}`
      throw new ConnectError(
        `Connector ${connector} cannot continue after the restore of the cluster: ${mismatch}`,
        {
          hint: `PUT ${path}/stop, then PATCH ${path}/offsets with the offsets that match the restored topics or DELETE them to start over, then PUT ${path}/resume`,
        },
      )
    }
    const marks = new SourceMarks(guard, store, options)
    const own = stored.get(options.taskId) ?? []
    for (const topic of new Set([store.topic, ...own.map((mark) => mark.topic)]))
      await marks.#renew(topic, own)
    if (options.taskId === 0) await marks.#dropVoid(stored)
    return marks
  }

  /** Call it before the first record is sent to a topic. */
  async addTopic(topic: string): Promise<void> {
    if (this.#marks.has(topic)) return
    const outputs = await this.#baselinesOf(topic)
    if (outputs.length > 0)
      this.#replace(topic, await this.#guard.renew([], outputs, this.#isolationLevel))
  }

  /** The records that end a commit. `written` has the end of its records in each partition. */
  async records(written: Iterable<LogOffset>): Promise<ProducerRecord[]> {
    for (const mark of await this.#guard.mark(written, 'written')) this.#set(mark)
    const records = this.#tombstones.splice(0)
    for (const topic of this.#changed) {
      const marks = this.#marks.get(topic) ?? new Map<string, Mark>()
      // These partitions did not exist when the topic was added.
      const added = (marks.size === 0 ? [] : await this.#baselinesOf(topic))
        .filter((partition) => !marks.has(formatPartition(partition)))
        .map((partition) => ({ ...partition, offset: 0n }))
      for (const mark of await this.#guard.mark(added, 'baseline')) this.#set(mark)
      records.push(this.#store.marksRecord(this.#options.taskId, topic, [...marks.values()]))
    }
    this.#changed.clear()
    return records
  }

  async #renew(topic: string, stored: readonly Mark[]): Promise<void> {
    const marks = await this.#guard.existing(stored.filter((mark) => mark.topic === topic))
    this.#changed.add(topic)
    // The task may no longer use the topic, or be allowed to describe it.
    if (marks.length === 0 && topic !== this.#store.topic) return
    this.#replace(
      topic,
      await this.#guard.renew(marks, await this.#baselinesOf(topic), this.#isolationLevel),
    )
  }

  async #dropVoid(stored: ReadonlyMap<number, readonly Mark[]>): Promise<void> {
    for (const [taskId, marks] of stored) {
      if (taskId < this.#options.taskCount) continue
      for (const [topic, group] of Map.groupBy(marks, (mark) => mark.topic)) {
        if ((await this.#guard.existing(group)).length === 0)
          this.#tombstones.push(this.#store.marksRecord(taskId, topic, []))
      }
    }
  }

  /**
   * The partitions that need a baseline. Baselines reveal output that would be written twice, which
   * is allowed for an at-least-once source, so that needs them only in the offsets topic.
   */
  async #baselinesOf(topic: string): Promise<TopicPartition[]> {
    const needsBaselines = this.#options.exactlyOnce || topic === this.#store.topic
    return needsBaselines ? await this.#guard.partitionsOf(topic) : []
  }

  get #isolationLevel() {
    return this.#options.exactlyOnce ? 'read_committed' : 'read_uncommitted'
  }

  #replace(topic: string, marks: readonly Mark[]): void {
    this.#marks.set(topic, new Map(marks.map((mark) => [formatPartition(mark), mark])))
    this.#changed.add(topic)
  }

  #set(mark: Mark): void {
    const marks = this.#marks.get(mark.topic) ?? new Map<string, Mark>()
    this.#marks.set(mark.topic, marks.set(formatPartition(mark), mark))
    this.#changed.add(mark.topic)
  }
}
