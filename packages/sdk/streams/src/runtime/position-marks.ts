/**
 * Stops an application whose committed offsets no longer fit its topics after a cluster restore,
 * which would otherwise lose or repeat results (docs/internals/RESTORED-POSITIONS.md).
 *
 * A restore starts a new history, and can take each partition back to a different point. Each task
 * therefore stores marks in the metadata of its offsets. An output that it has not written yet gets
 * a baseline mark. A task whose marks do not fit in the metadata is *unmarked*, and stops after any
 * restore.
 */
import {
  type CommittedOffset,
  formatPartition,
  type TopicPartition,
  TransactionError,
} from '@naru/client'
import {
  type HistoryGuard,
  type LogOffset,
  type Mark,
  marksField,
  marksIn,
} from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { TopologyError } from '../errors.ts'
import type { TaskOffset } from '../processor/ports.ts'
import type { Subtopology } from '../topology/plan.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment, TaskSpec } from './deployment.ts'
import { hasKafkaError, StaleLimitsError } from './failures.ts'
import type { TaskConsumer } from './task-consumer.ts'

const minMarkBytes = '0=0,'.length

/** The field that an unmarked task commits in place of its marks. It has only the history. */
const unmarkedField = (history: number) => ` unmarked=${history}`
const unmarkedIn = ({ metadata }: CommittedOffset) => / unmarked=(\d+)/.exec(metadata)?.[1]

/** The output marks that one running task stores. Any task may store those of another. */
export interface TaskMarks {
  /** By partition name. Undefined from when they outgrow the metadata until the task restarts. */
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

type Layout = Pick<Deployment, 'plan' | 'tasks' | 'limits'>

export class PositionMarks {
  readonly #guard: HistoryGuard
  readonly #deployment: Layout
  readonly #config: Config
  /** The topics that the application writes. Undefined if its records choose their topics. */
  readonly #outputTopics: ReadonlySet<string> | undefined
  /** The size of the largest metadata with marks in the last commit. */
  #markedBytes = 0

  constructor(guard: HistoryGuard, deployment: Layout, config: Config) {
    this.#guard = guard
    this.#deployment = deployment
    this.#config = config
    const { subtopologies } = deployment.plan
    const isDynamic = subtopologies.some(({ nodes }) =>
      nodes.some((node) => node.kind === 'sink' && typeof node.topic !== 'string'),
    )
    this.#outputTopics = isDynamic
      ? undefined
      : new Set(subtopologies.flatMap((subtopology) => this.#outputsOf(subtopology)))
  }

  get #isExactlyOnce(): boolean {
    return this.#config.processingGuarantee === 'exactly_once'
  }

  /** @throws TopologyError if the offsets and a topic were restored to different points. */
  async check(group: Pick<TaskConsumer, 'committed'>): Promise<void> {
    const inputs = this.#deployment.tasks.flatMap((task) => task.inputs)
    const latest = await group.committed(inputs, { requireStable: false })
    if (!(await this.#hasOutdated(latest)) && !(await this.#findStateWithoutOffsets(latest))) return
    // One by one, because running instances never have all their offsets stable at once.
    const committed: CommittedOffset[] = []
    for (const input of inputs) committed.push(...(await group.committed([input])))
    const mismatch =
      (await this.#findUnmarked(committed)) ??
      (await this.#guard.findMismatch(this.#withoutDrained(committed), () =>
        this.#isExactlyOnce ? 'transactions' : 'none',
      )) ??
      (await this.#findStateWithoutOffsets(committed))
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
    if (committed.some(unmarkedIn)) return this.#loadUnmarked()
    const stored = committed.flatMap(marksIn)
    const kept = stored.filter((mark) => this.#isInUse(mark))
    const outputs = this.#isExactlyOnce
      ? await this.#guard.renew(kept, await this.#shareOfOutputs(spec), 'read_committed')
      : await this.#guard.renew(kept, [], 'read_uncommitted')
    const storedOutputs = new Set(stored.filter(({ kind }) => kind !== 'read'))
    const isChanged = storedOutputs.symmetricDifference(new Set(outputs)).size > 0
    return {
      outputs: byPartition(outputs),
      needsCommit: isChanged || stored.length === 0 || (await this.#hasOutdated(committed)),
    }
  }

  /**
   * Returns the error with which to end the session. If a broker has rejected the offset metadata
   * as too large, the error is recoverable: the next session limits the metadata to half that size.
   */
  diagnose(error: unknown): unknown {
    const cause = error instanceof TransactionError ? error.cause : error
    if (this.#markedBytes === 0 || !hasKafkaError(cause, kafkaErrors.OFFSET_METADATA_TOO_LARGE))
      return error
    this.#deployment.limits.maxOffsetMetadataBytes = Math.floor(this.#markedBytes / 2)
    return new StaleLimitsError((error as Error).message, { cause: error })
  }

  /** The offsets to commit. `written` has the end of the commit's records in each partition. */
  async attach(tasks: readonly TaskCommit[], written: Iterable<LogOffset>): Promise<TaskOffset[]> {
    this.#markedBytes = 0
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

  /**
   * Tries to give an unmarked task marks again. Its dropped marks may have been for any output of
   * the application, so it needs baselines for all of them.
   */
  async #loadUnmarked(): Promise<TaskMarks> {
    const outputs = this.#outputTopics && (await this.#partitionsOf([...this.#outputTopics]))
    const maxMarks = this.#deployment.limits.maxOffsetMetadataBytes / minMarkBytes
    if (outputs === undefined || outputs.length > maxMarks)
      return { outputs: undefined, needsCommit: false }
    // The baselines are high watermarks, because the task's last records may be beyond the last
    // stable offset, behind another task's open transaction.
    const baselines = await this.#guard.renew([], outputs, 'read_uncommitted')
    return { outputs: byPartition(baselines), needsCommit: true }
  }

  /** The first offset of a task holds all its marks. */
  async #offsetsOf({ marks, offsets }: TaskCommit): Promise<readonly TaskOffset[]> {
    const [first, ...others] = offsets
    const reads = await this.#guard.mark(offsets, 'read')
    marks.needsCommit = false
    if (first === undefined) return offsets
    if (marks.outputs !== undefined) {
      const metadata = first.metadata + marksField([...reads, ...marks.outputs.values()])
      if (metadata.length <= this.#deployment.limits.maxOffsetMetadataBytes) {
        this.#markedBytes = Math.max(this.#markedBytes, metadata.length)
        return [{ ...first, metadata }, ...others]
      }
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

  /** Finds a task with a restored changelog but no offsets, which would apply its input twice. */
  async #findStateWithoutOffsets(
    committed: readonly CommittedOffset[],
  ): Promise<string | undefined> {
    const names = new Set(committed.map(formatPartition))
    for (const { subtopology, partition, inputs } of this.#deployment.tasks) {
      if (inputs.some((input) => names.has(formatPartition(input)))) continue
      for (const topic of changelogsOf(subtopology)) {
        if (await this.#guard.hasRestoredRecords({ topic, partition }))
          return `${formatPartition({ topic, partition })} was restored, but its task has no offsets`
      }
    }
    return undefined
  }

  #isInUse({ kind, topic }: Mark): boolean {
    return kind === 'read' || (this.#outputTopics?.has(topic) ?? true)
  }

  /**
   * Omits the marks of the repartition partitions whose records were all processed, and whose
   * offset the restore has moved back to their end. Their loss is as harmless as a purge.
   */
  #withoutDrained(committed: readonly CommittedOffset[]): Mark[] {
    const { repartitionTopics } = this.#deployment.plan
    const offsets = new Map(committed.map((entry) => [formatPartition(entry), entry.offset]))
    const inUse = committed.flatMap(marksIn).filter((mark) => this.#isInUse(mark))
    return [...Map.groupBy(inUse, formatPartition)].flatMap(([name, marks]) => {
      const read = marks.find(({ kind }) => kind === 'read')
      if (read === undefined || !repartitionTopics.has(read.topic)) return marks
      const isMovedBack = (offsets.get(name) ?? read.offset) < read.offset
      return isMovedBack && marks.every(({ offset }) => offset <= read.offset) ? [] : marks
    })
  }

  /**
   * The output partitions for which this task stores baselines. Its sibling tasks have the rest.
   */
  async #shareOfOutputs({ subtopology, partition }: TaskSpec): Promise<TopicPartition[]> {
    const taskCount = this.#deployment.tasks.filter((it) => it.subtopology === subtopology).length
    const outputs = await this.#partitionsOf(this.#outputsOf(subtopology))
    return outputs.filter((output) => output.partition % taskCount === partition)
  }

  #outputsOf(subtopology: Subtopology): string[] {
    const { deadLetterTopic, lateRecordTopic } = this.#config
    const sideOutputs = [deadLetterTopic, lateRecordTopic].flatMap((topic) => topic ?? [])
    return [...subtopology.sinkTopics, ...changelogsOf(subtopology), ...sideOutputs]
  }

  async #partitionsOf(topics: readonly string[]): Promise<TopicPartition[]> {
    return (await Promise.all(topics.map((topic) => this.#guard.partitionsOf(topic)))).flat()
  }
}

function changelogsOf({ stores }: Subtopology): string[] {
  return stores.filter((store) => store.changelogConfig !== undefined).map(({ topic }) => topic)
}

function byPartition(marks: readonly Mark[]): Map<string, Mark> {
  return new Map(marks.map((mark) => [formatPartition(mark), mark]))
}
