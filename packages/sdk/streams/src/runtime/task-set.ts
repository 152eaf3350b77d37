/**
 * Takes the tasks of one application instance through their phases, and commits their work.
 *
 * A task processes one partition of each of its input topics. It keeps state in local stores, and
 * logs every change to a changelog topic, from which another instance can rebuild the stores. As
 * instances come and go, a task is in one of three phases here:
 *
 * - `standby`: the stores follow the changelogs, so that this instance can take over quickly.
 * - `restoring`: the task is assigned here, and reads the changelogs up to its last commit.
 * - `running`: the task processes input.
 *
 * Invariant: the stores on disk contain only committed work. A running task therefore commits its
 * output, changelogs and input offsets before it writes to disk, and before it becomes a standby.
 *
 * For example, a task has committed a count of 7 at input offset 100. It processes three more
 * records, and has 10 in its cache. After a crash, the task resumes with 7 at offset 100, and
 * arrives at 10 again. Had the 10 reached the disk first, the task would arrive at 13.
 */
import { assert, TimeSlicer } from '@naru/base'
import {
  type Client,
  type CommittedOffset,
  type ConsumedBatch,
  type ConsumerGroupMetadata,
  formatPartition,
  type Gap,
  type TopicPartition,
} from '@naru/client'
import { clientTracing, startOf } from '@naru/client/internal'
import { FutureLimit } from '../processor/future-limit.ts'
import type { EndOffsets, TaskOffset, TaskOptions } from '../processor/ports.ts'
import { SourceTimes } from '../processor/source-times.ts'
import { StreamTask } from '../processor/stream-task.ts'
import { Alignment } from './alignment.ts'
import type { TaskAssignment } from './assignor.ts'
import type { StreamsConfig } from './config.ts'
import { checkUnchanged, type Deployment, guardedTopicsOf, type TaskSpec } from './deployment.ts'
import type { Failovers } from './failovers.ts'
import { StaleAssignmentError } from './failures.ts'
import type { LocalState, Replica, Restoration } from './local-state.ts'
import { type LocalTask, type RestoringPhase, statusOf, type TaskStatus } from './local-task.ts'
import type { PositionMarks, TaskMarks } from './position-marks.ts'
import { expiredOffsetsOf, type PurgeOffset } from './purge-offsets.ts'
import type { StreamsProducer } from './streams-producer.ts'
import { type TaskConsumer, withLeaderEpochs } from './task-consumer.ts'

/** How long one task runs before the next one has its turn, checked every `stepsPerCheck` steps. */
const timeSliceMs = 10
const stepsPerCheck = 64
/**
 * The share of the transaction timeout that a commit spends on jobs. The commit saves the position
 * of any unfinished job.
 */
const jobShare = 0.1

interface TaskSetOptions {
  readonly client: Client
  readonly config: StreamsConfig
  readonly deployment: Deployment
  readonly consumer: TaskConsumer
  readonly producer: StreamsProducer
  readonly state: LocalState
  readonly marks: PositionMarks
  readonly failovers: Failovers
  readonly committedOffsets: Map<string, bigint>
  readonly drainedInputs?: TaskOptions['drainedInputs']
  readonly wake: () => void
  readonly fail: (error: unknown) => void
}

/** The tasks of an instance. Calls of its asynchronous methods must not overlap. */
export class TaskSet {
  /** The tasks that have committed a record or a step of a job. */
  readonly advancedTasks = new Set<string>()
  /** The tasks that had uncommitted records or steps when the set was closed. */
  readonly discardedTasks = new Set<string>()
  readonly sourceTimes: SourceTimes
  /** The `completedWork` of each task at its last commit. */
  readonly #committedWork = new WeakMap<StreamTask, number>()
  #gaps: Gap[] = []
  /** The last end offsets. A task that starts later needs the progress that came with them. */
  #ends: EndOffsets | undefined
  readonly #options: TaskSetOptions
  readonly #slicer: TimeSlicer
  readonly #alignment = new Alignment()
  readonly #tasks = new Map<string, LocalTask>()
  /** The global stores, which every instance has in full. No task starts before they are loaded. */
  #globals: readonly Replica[] = []
  #globalRestoration: Restoration | undefined
  #areGlobalsRestored = false

  constructor(options: TaskSetOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.config.clock)
    const { clock, maxFutureMs } = options.config
    this.sourceTimes = new SourceTimes(new FutureLimit(clock, maxFutureMs))
  }

  /** Whether the tasks that follow event time are divided between this instance and others. */
  get sharesSources(): boolean {
    const isTimed = ({ subtopology }: TaskSpec) =>
      subtopology.time !== undefined || subtopology.timedSources.size > 0
    const own = this.#running().filter(({ spec }) => isTimed(spec)).length
    return own > 0 && own < this.#options.deployment.tasks.filter(isTimed).length
  }

  get isRestoring(): boolean {
    return (
      !this.#areGlobalsRestored ||
      this.#tasks.values().some(({ phase }) => phase.state === 'restoring')
    )
  }

  get hasUncommittedWork(): boolean {
    return this.#running().some(({ task }) => task.hasUncommittedWork)
  }

  /** Whether a running task has input that it has not processed, fetched or not. */
  get hasBacklog(): boolean {
    const { consumer } = this.#options
    return this.#running().some(({ spec, task }) =>
      spec.inputs.some((it) => task.bufferedRecords(it.topic) > 0 || consumer.lag(it) !== 0n),
    )
  }

  /** Grows whenever a running task processes a record or a step of a job. */
  get completedWork(): number {
    return this.#running().reduce((sum, { task }) => sum + task.completedWork, 0)
  }

  get hasUncommittedMarks(): boolean {
    return this.#running().some(({ marks }) => marks.needsCommit)
  }

  get hasStoppedAtRecord(): boolean {
    return this.#running().some(({ task }) => task.hasStoppedAtRecord)
  }

  get isCommitRequested(): boolean {
    return (
      this.#options.state.cache.isFull || this.#running().some(({ task }) => task.isCommitRequested)
    )
  }

  get needsEndOffsets(): boolean {
    return this.#running().some(({ task }) => task.needsEndOffsets)
  }

  get wakeUpDelayMs(): number {
    const delays = this.#running().map(({ task }) => task.wakeUpDelayMs)
    return Math.min(this.#alignment.wakeUpDelayMs, ...delays)
  }

  status(): TaskStatus[] {
    return statusOf([...this.#tasks.values()], this.#options.consumer)
  }

  /** Returns a store of a running task, or a restored global store. */
  store(name: string, partition: number): Replica['store'] | undefined {
    const isNamed = ({ store }: Replica) => store.definition.name === name
    for (const { spec, replicas, phase } of this.#tasks.values()) {
      const replica = spec.partition === partition ? replicas.find(isNamed) : undefined
      if (replica !== undefined && phase.state === 'running') return replica.store
    }
    return this.#areGlobalsRestored ? this.#globals.find(isNamed)?.store : undefined
  }

  async openGlobalStores(): Promise<void> {
    const { state, deployment } = this.#options
    this.#globals = await Promise.all(
      deployment.plan.globalStores.map((store) => state.open(store, 'global')),
    )
    await state.follow(this.#globals)
    this.#globalRestoration = await state.restore(this.#globals)
  }

  /** Must directly follow a commit. Tasks that keep their role are not disturbed. */
  async assign({ active, standby, warmup }: TaskAssignment): Promise<void> {
    const { state, deployment } = this.#options
    const assigned = new Set([...active, ...standby, ...warmup])
    for (const [id, local] of this.#tasks) {
      if (!active.includes(id)) await this.#deactivate(local)
      if (assigned.has(id)) continue
      state.close(local.replicas)
      this.#tasks.delete(id)
    }
    for (const spec of deployment.tasks.filter(({ id }) => assigned.has(id))) {
      const local = this.#tasks.get(spec.id) ?? (await this.#open(spec))
      if (active.includes(spec.id) && local.phase.state === 'standby') void this.#restore(local)
    }
    for (const { task } of this.#running()) task.repeatProgress()
  }

  /** The next `addRecords` passes the gap to its task, together with the position after it. */
  addGap(gap: Gap): void {
    this.#gaps.push(gap)
  }

  /** Distributes the result of a poll. */
  addRecords(batches: readonly ConsumedBatch[]): void {
    const { consumer, deployment, state, marks } = this.#options
    const gaps = this.#gaps.splice(0)
    // A restore of the cluster can look like a gap. In that case this call throws, and the next
    // session compares the stored positions with the restored logs (see `PositionMarks`).
    if (gaps.length > 0) marks.requireSameHistory()
    for (const gap of gaps) {
      // No commit would pass `checkUnchanged`, so the next session would report this gap again.
      const isGuarded = () => guardedTopicsOf(deployment).some(({ name }) => name === gap.topic)
      if (gap.kind === 'recreated' && isGuarded())
        throw new StaleAssignmentError(`Topic ${gap.topic} was deleted and recreated`)
      state.addGap(gap)
    }
    for (const batch of batches) state.apply(batch)
    for (const { spec, task } of this.#running()) {
      for (const input of spec.inputs) {
        const isOfInput = ({ topic, partition }: TopicPartition) =>
          partition === input.partition && topic === input.topic
        for (const gap of gaps) if (isOfInput(gap)) task.addGap(gap)
        const batch = batches.find(isOfInput)
        const progress = {
          nextOffset: consumer.position(input),
          isCaughtUp: consumer.lag(input) === 0n,
        }
        task.addRecords(input.topic, batch?.records ?? [], progress)
      }
    }
  }

  async startRestored(): Promise<void> {
    this.#areGlobalsRestored ||= this.#globalRestoration?.advance() === true
    for (const local of this.#tasks.values()) {
      if (local.phase.state !== 'restoring' || local.phase.target === undefined) continue
      const [committed, restoration, marks] = local.phase.target
      if (restoration.advance() && this.#areGlobalsRestored)
        await this.#start(local, committed, marks)
    }
  }

  /** Gives each task a time slice. Returns whether any of them could have continued. */
  async process(isPaused: () => boolean): Promise<boolean> {
    const { config, producer } = this.#options
    let hasMore = false
    for (const { task } of this.#running()) {
      const deadline = config.clock.monotonic() + timeSliceMs
      let isBusy = false
      while (!isPaused()) {
        const steps = task.process(stepsPerCheck)
        const mustYield = steps > 0 && this.#slicer.shouldYield()
        isBusy = steps === stepsPerCheck || mustYield
        if (producer.isFull) await producer.drain()
        if (mustYield) await this.#slicer.yield()
        if (!isBusy || config.clock.monotonic() >= deadline) break
      }
      hasMore ||= isBusy
    }
    await this.#steerConsumer()
    await producer.drain()
    this.#rotate()
    return hasMore
  }

  setEndOffsets(ends: EndOffsets): void {
    this.#ends = ends
    this.sourceTimes.adopt(ends)
    for (const { task } of this.#running()) task.setEndOffsets(ends)
  }

  /**
   * Commits output and offsets, and only then writes state to disk.
   * @returns The offsets in internal topics below which no task needs a record any more.
   */
  async commit(member: ConsumerGroupMetadata): Promise<PurgeOffset[]> {
    const { client, config, consumer, deployment, producer, state, marks } = this.#options
    const deadline = config.clock.monotonic() + jobShare * config.transactionTimeoutMs
    const isOverdue = () => config.clock.monotonic() >= deadline
    marks.requireSameHistory()
    // Without a transaction, the changelog records of a flush cannot be taken back.
    if (!producer.isTransactional) await state.verify()
    const changed = this.#running().filter(
      (running) => running.task.hasUncommittedWork || running.marks.needsCommit,
    )
    const commits = await Promise.all(
      changed.map(async ({ spec, task, marks }) => ({
        marks,
        offsets: await flush(spec, task, isOverdue),
      })),
    )
    // Partitions that were added to an input may have earlier records, which these tasks have not
    // waited for. If there are none after the flush, all work in this commit preceded them.
    const guarded = changed.length > 0 ? guardedTopicsOf(deployment) : []
    const checked = Promise.all([checkUnchanged(client, guarded), state.verify()])
    checked.catch(() => {})
    const offsetsOf = (written: Parameters<typeof marks.attach>[1]) =>
      checked.then(async () => withLeaderEpochs(consumer, await marks.attach(commits, written)))
    const endOffsetOf = changed.length > 0 ? await producer.commit(offsetsOf, member) : undefined
    await checked
    for (const { spec, task } of changed) {
      if (this.#hasAdvanced(task)) this.advancedTasks.add(spec.id)
      this.#committedWork.set(task, task.completedWork)
    }
    for (const { offsets } of commits) this.#onCommitted(offsets)
    const checkpoints = changed.map(({ spec: { partition }, task }) =>
      task.checkpoint((topic) => endOffsetOf?.({ topic, partition })),
    )
    await Promise.all([...checkpoints, state.checkpoint()])
    const consumed = commits
      .flatMap(({ offsets }) => offsets)
      .filter(({ topic }) => deployment.plan.repartitionTopics.has(topic))
    return [...consumed, ...changed.flatMap(({ replicas }) => replicas.flatMap(expiredOffsetsOf))]
  }

  /** Discards uncommitted work. */
  close(): void {
    using closing = new DisposableStack()
    closing.defer(() => this.#options.state.close())
    for (const { spec, task } of this.#running()) {
      if (this.#hasAdvanced(task)) this.discardedTasks.add(spec.id)
      closing.defer(() => task.close())
    }
    this.#tasks.clear()
    this.#areGlobalsRestored = false
  }

  #onCommitted(offsets: readonly TaskOffset[]): void {
    this.sourceTimes.update(offsets)
    for (const at of offsets) this.#options.committedOffsets.set(formatPartition(at), at.offset)
  }

  #hasAdvanced(task: StreamTask): boolean {
    return task.completedWork > (this.#committedWork.get(task) ?? 0)
  }

  #running() {
    return [...this.#tasks.values()].flatMap(({ spec, replicas, phase }) =>
      phase.state === 'running' ? { spec, replicas, task: phase.task, marks: phase.marks } : [],
    )
  }

  /** Pauses the inputs that no task needs now, and moves the others to where they are needed. */
  async #steerConsumer(): Promise<void> {
    const { config, consumer } = this.#options
    const running = this.#running()
    const writers = running
      .filter(({ task }) => task.writesProgress)
      .map(({ spec, task }) => ({
        id: spec.id,
        group: spec.subtopology.id,
        time: task.streamTime,
        hasBacklog: spec.inputs.some((input) => consumer.lag(input) !== 0n),
      }))
    const held = this.#alignment.update(writers, config.clock.monotonic())
    for (const { spec, task } of running) {
      for (const input of spec.inputs) {
        const isOfInput = (gap: Gap) => formatPartition(gap) === formatPartition(input)
        // After a seek, the consumer would take the new log for the one that the task has read.
        if (this.#gaps.some((gap) => gap.kind !== 'deleted' && isOfInput(gap))) continue
        // A task that is far ahead of its peers in event time is paused. An input without lag is
        // still fetched, or the task would miss its new records and consider it idle.
        const isHeld = held.has(spec.id) && consumer.lag(input) !== 0n
        const offset = isHeld ? undefined : task.fetchOffset(input.topic)
        if (offset === undefined) consumer.pause([input])
        else consumer.resume([input])
        if (offset === undefined || offset === consumer.position(input)) continue
        // The consumer finds deleted offsets again if the task still needs them.
        this.#gaps = this.#gaps.filter((gap) => !isOfInput(gap))
        await consumer.seek(input, offset)
      }
    }
  }

  /** Changes which task goes first, so that one task cannot always fill the cache. */
  #rotate(): void {
    const [first] = this.#tasks.values()
    if (first === undefined) return
    this.#tasks.delete(first.spec.id)
    this.#tasks.set(first.spec.id, first)
  }

  async #open(spec: TaskSpec): Promise<LocalTask> {
    const { state } = this.#options
    const replicas = await Promise.all(
      spec.subtopology.stores.map((store) => state.open(store, spec.partition)),
    )
    await state.follow(replicas)
    const local: LocalTask = { spec, replicas, phase: { state: 'standby' } }
    this.#tasks.set(spec.id, local)
    return local
  }

  /** Runs in the background, because an open transaction delays the committed offsets. */
  async #restore(local: LocalTask): Promise<void> {
    const { consumer, state, marks, wake, fail } = this.#options
    const phase: RestoringPhase = { state: 'restoring' }
    local.phase = phase
    try {
      const committed = consumer.committed(local.spec.inputs)
      phase.target = await Promise.all([
        committed,
        state.restore(local.replicas, committed),
        committed.then((offsets) => marks.load(local.spec, offsets)),
      ])
      wake()
    } catch (error) {
      fail(error)
    }
  }

  async #start(
    local: LocalTask,
    committed: readonly CommittedOffset[],
    marks: TaskMarks,
  ): Promise<void> {
    const { config, consumer, deployment, producer, state, wake } = this.#options
    const { subtopology, partition, inputs } = local.spec
    await state.promote(local.replicas)
    if (
      committed.length === 0 &&
      local.replicas.some(({ store }) => store.offsets.some((offset) => offset > 0n))
    ) {
      config.logger.warn('streams-state-without-offsets', { task: local.spec.id })
    }
    const { plan, recreatedInputs, initialCounts } = deployment
    const offsetOf = (topic: string) => committed.find((offset) => offset.topic === topic)
    const isWhole = (topic: string) =>
      plan.repartitionTopics.has(topic) || recreatedInputs.has(topic)
    const initialOf = (topic: string) =>
      isWhole(topic)
        ? 'earliest'
        : startOf(partition, initialCounts.get(topic) ?? Infinity, config.autoOffsetReset)
    await consumer.assign(
      inputs.map((input) => offsetOf(input.topic) ?? { ...input, offset: initialOf(input.topic) }),
    )
    const replicas = [...local.replicas, ...this.#globals]
    this.#onCommitted(committed)
    this.#options.failovers.adopt(committed)
    const task = new StreamTask({
      ...config,
      sourceTimes: this.sourceTimes,
      failovers: this.#options.failovers,
      subtopology,
      partition,
      committed,
      topics: inputs.map(({ topic }) => topic),
      partitionCountOf: (topic) => deployment.topics.get(topic)?.partitions.length ?? 1,
      stores: new Map(replicas.map(({ store }) => [store.definition.name, store])),
      collector: producer,
      tracing: this.#options.client[clientTracing]?.forConsumer({ groupId: config.applicationId }),
      slicer: this.#slicer,
      onReady: wake,
      drainedInputs: this.#options.drainedInputs,
    })
    if (producer.isTransactional) for (const { store } of local.replicas) store.isolateQueries()
    local.phase = { state: 'running', task, marks }
    if (this.#ends !== undefined) task.setEndOffsets(this.#ends)
    for (const input of inputs) {
      if (!recreatedInputs.has(input.topic) || offsetOf(input.topic) !== undefined) continue
      // The group's offset was deleted with the topic.
      const offset = this.#options.committedOffsets.get(formatPartition(input)) ?? 0n
      task.addGap({ ...input, kind: 'recreated', offset, nextOffset: consumer.position(input) })
    }
    // Gives the task offsets to commit, even if only its punctuators produce output.
    this.addRecords([])
  }

  async #deactivate(local: LocalTask): Promise<void> {
    const { phase } = local
    local.phase = { state: 'standby' }
    if (phase.state !== 'running') return
    // The stores stay open, and the standby's next checkpoint would persist uncommitted writes.
    assert(
      !phase.task.hasUncommittedWork,
      `Task ${local.spec.id} must commit before it becomes a standby`,
    )
    phase.task.close()
    this.#options.consumer.unassign(local.spec.inputs)
    await this.#options.state.follow(local.replicas)
  }
}

/** An input without an offset would be processed again after its output was committed. */
async function flush(
  { id, inputs }: TaskSpec,
  task: StreamTask,
  isOverdue: () => boolean,
): Promise<TaskOffset[]> {
  const offsets = await task.flush(isOverdue)
  assert(
    offsets.length === inputs.length,
    `Task ${id} must commit an offset for each of its ${inputs.length} inputs, got ${offsets.length}`,
  )
  return offsets
}
