/**
 * Ties the committed offsets of an application to its input, changelogs and output. Their metadata
 * holds marks, which are compared with the logs after the cluster has been restored.
 */
import { type CommittedOffset, formatPartition, type TopicPartition } from '@naru/client'
import {
  type HistoryGuard,
  type LogOffset,
  type Mark,
  marksField,
  marksIn,
} from '@naru/client/internal'
import { TopologyError } from '../errors.ts'
import type { TaskOffset } from '../processor/ports.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment, TaskSpec } from './deployment.ts'
import type { TaskConsumer } from './task-consumer.ts'

/** The default of `offset.metadata.max.bytes`. */
const maxMetadataBytes = 4096

/** In place of the marks of a task that has too many: the history in which that happened. */
const unmarkedField = (history: number) => ` unmarked=${history}`
const unmarkedIn = ({ metadata }: CommittedOffset) => / unmarked=(\d+)/.exec(metadata)?.[1]

/** The output marks that one running task stores. Any task may store those of another. */
export interface TaskMarks {
  /** By partition name. Undefined once they have outgrown the metadata. */
  outputs: Map<string, Mark> | undefined
  /** Whether the marks differ from the committed ones, even if the task has done nothing. */
  needsCommit: boolean
}

/** What a task contributes to a commit. */
export interface TaskCommit {
  readonly marks: TaskMarks
  readonly offsets: readonly TaskOffset[]
}

type Config = Pick<
  StreamsConfig,
  'applicationId' | 'processingGuarantee' | 'logger' | 'deadLetterTopic' | 'lateRecordTopic'
>

export class PositionMarks {
  readonly #guard: HistoryGuard
  readonly #deployment: Pick<Deployment, 'plan' | 'tasks'>
  readonly #config: Config

  constructor(guard: HistoryGuard, deployment: Pick<Deployment, 'plan' | 'tasks'>, config: Config) {
    this.#guard = guard
    this.#deployment = deployment
    this.#config = config
  }

  get #isExactlyOnce(): boolean {
    return this.#config.processingGuarantee === 'exactly_once'
  }

  /** @throws TopologyError if the offsets and a topic were restored to different points. */
  async check(group: Pick<TaskConsumer, 'committed'>): Promise<void> {
    const inputs = this.#deployment.tasks.flatMap((task) => task.inputs)
    if (!(await this.#hasOutdated(await group.committed(inputs, { requireStable: false })))) return
    // One by one, because running instances never have all their offsets stable at once.
    const committed: CommittedOffset[] = []
    for (const input of inputs) committed.push(...(await group.committed([input])))
    const mismatch =
      (await this.#findUnmarked(committed)) ??
      (await this.#guard.findMismatch(this.#withoutDrained(committed), () =>
        this.#isExactlyOnce ? 'transactions' : 'none',
      ))
    if (mismatch === undefined) return
    const { applicationId } = this.#config
    throw new TopologyError(
      `Application ${applicationId} cannot continue after the restore of the cluster: ${mismatch}. To process its input again, stop it and run: naru streams reset ${applicationId}`,
    )
  }

  /** Throws a retriable error if the cluster has been restored since `check`. */
  requireSameHistory(): void {
    this.#guard.requireSameHistory()
  }

  /** The marks of a task that starts at these offsets. */
  async load(spec: TaskSpec, committed: readonly CommittedOffset[]): Promise<TaskMarks> {
    if (committed.some(unmarkedIn)) return { outputs: undefined, needsCommit: false }
    const stored = committed.flatMap(marksIn)
    const outputs = this.#isExactlyOnce
      ? await this.#guard.renew(stored, await this.#shareOfOutputs(spec), 'read_committed')
      : await this.#guard.renew(stored, [], 'read_uncommitted')
    const isNew = outputs.some((mark) => !stored.includes(mark))
    return {
      outputs: new Map(outputs.map((mark) => [formatPartition(mark), mark])),
      needsCommit: isNew || stored.length === 0 || (await this.#hasOutdated(committed)),
    }
  }

  /** The offsets to commit. `written` has the end of the commit's records in each partition. */
  async attach(tasks: readonly TaskCommit[], written: Iterable<LogOffset>): Promise<TaskOffset[]> {
    const holders = tasks.flatMap(({ marks }) => marks.outputs ?? [])
    for (const mark of holders.length === 0 ? [] : await this.#guard.mark(written, 'written')) {
      const name = formatPartition(mark)
      const holder =
        holders.find((outputs) => outputs.has(name)) ??
        holders.reduce((a, b) => (b.size < a.size ? b : a))
      holder.set(name, mark)
    }
    return (await Promise.all(tasks.map((task) => this.#offsetsOf(task)))).flat()
  }

  /** The first offset of a task holds all its marks. */
  async #offsetsOf({ marks, offsets }: TaskCommit): Promise<readonly TaskOffset[]> {
    const [first, ...others] = offsets
    const reads = await this.#guard.mark(offsets, 'read')
    marks.needsCommit = false
    if (first === undefined) return offsets
    if (marks.outputs !== undefined) {
      const metadata = first.metadata + marksField([...reads, ...marks.outputs.values()])
      if (metadata.length <= maxMetadataBytes) return [{ ...first, metadata }, ...others]
      const fields = { input: formatPartition(first), outputs: marks.outputs.size }
      this.#config.logger.warn('streams-too-many-output-partitions', fields)
      marks.outputs = undefined
    }
    const metadata = first.metadata + unmarkedField(reads[0]?.history ?? 0)
    return [{ ...first, metadata }, ...others]
  }

  async #hasOutdated(committed: readonly CommittedOffset[]): Promise<boolean> {
    for (const mark of committed.flatMap(marksIn))
      if (await this.#guard.isOutdated(mark)) return true
    return (await this.#findUnmarked(committed)) !== undefined
  }

  async #findUnmarked(committed: readonly CommittedOffset[]): Promise<string | undefined> {
    for (const offset of committed.filter(unmarkedIn)) {
      const [current] = await this.#guard.mark([offset], 'read')
      if (current === undefined || current.history <= Number(unmarkedIn(offset))) continue
      return `the task of ${formatPartition(offset)} has written to too many partitions to record where its output ends`
    }
    return undefined
  }

  /**
   * Omits the marks of the repartition partitions whose records were all processed, and whose
   * offset the restore has moved back to their end. Their loss is as harmless as a purge.
   */
  #withoutDrained(committed: readonly CommittedOffset[]): Mark[] {
    const { repartitionTopics } = this.#deployment.plan
    const offsets = new Map(committed.map((entry) => [formatPartition(entry), entry.offset]))
    return [...Map.groupBy(committed.flatMap(marksIn), formatPartition)].flatMap(
      ([name, marks]) => {
        const read = marks.find(({ kind }) => kind === 'read')
        if (read === undefined || !repartitionTopics.has(read.topic)) return marks
        const isMovedBack = (offsets.get(name) ?? read.offset) < read.offset
        return isMovedBack && marks.every(({ offset }) => offset <= read.offset) ? [] : marks
      },
    )
  }

  /** The tasks of a sub-topology divide the baselines of its outputs. */
  async #shareOfOutputs({ subtopology, partition }: TaskSpec): Promise<TopicPartition[]> {
    const { deadLetterTopic, lateRecordTopic } = this.#config
    const changelogs = subtopology.stores.filter((store) => store.changelogConfig !== undefined)
    const topics = [
      ...subtopology.sinkTopics,
      ...changelogs.map(({ topic }) => topic),
      ...[deadLetterTopic, lateRecordTopic].flatMap((topic) => topic ?? []),
    ]
    const taskCount = this.#deployment.tasks.filter((it) => it.subtopology === subtopology).length
    const partitions = await Promise.all(topics.map((topic) => this.#guard.partitionsOf(topic)))
    return partitions.flat().filter((output) => output.partition % taskCount === partition)
  }
}
