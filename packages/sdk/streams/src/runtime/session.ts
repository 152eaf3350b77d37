import { sleep } from '@naru/base'
import { type Client, type ConsumerGroupMetadata, NaruError } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import type { TaskOptions } from '../processor/ports.ts'
import { CommitSchedule } from './commit-schedule.ts'
import { checkNoReroutes, type Deployment } from './deployment.ts'
import { applicationProbeOf, EndOffsetProbe } from './end-offset-probe.ts'
import type { Failovers } from './failovers.ts'
import { StaleAssignmentError } from './failures.ts'
import { LocalState, type RestoreProgress } from './local-state.ts'
import { checkOffsetsNotLost } from './lost-offsets.ts'
import { Maintenance } from './maintenance.ts'
import { markBlocks } from './manifest.ts'
import { PositionMarks } from './position-marks.ts'
import type { SessionProgress } from './recoveries.ts'
import { type SilentSource, SilentSources } from './silent-sources.ts'
import type { StateDirectory } from './state-directory.ts'
import { type GroupOptions, StreamsGroup } from './streams-group.ts'
import { StreamsProducer } from './streams-producer.ts'
import { openConsumer, type TaskConsumer } from './task-consumer.ts'
import { TaskSet } from './task-set.ts'

/** A poll ends with a whole run, so it can have more records than this. */
const pollLimits = { maxRecords: 4000, maxBytes: 1 << 20 }
const minProbeIntervalMs = 1000
/** A paused instance commits soon, because another application may take over its offsets. */
const pausedCommitDelayMs = 100
/** How often an instance with nothing to commit checkpoints its standbys and checks on warm-ups. */
const idleIntervalMs = 1000
const sourceTimeIntervalMs = 1000
const leaveTimeoutMs = 5000

export interface SessionOptions extends GroupOptions {
  readonly directory: StateDirectory
  /** Reads the input topics, if the session's own client must not. */
  readonly inputClient?: Client | undefined
  /** The last offset that this instance knows to be committed, by partition. Outlives sessions. */
  readonly committedOffsets: Map<string, bigint>
  readonly failovers: Failovers
  readonly isPaused: () => boolean
  readonly drainedInputs?: TaskOptions['drainedInputs']
  readonly onState: (state: 'rebalancing' | 'restoring' | 'running') => void
  readonly onRestore: (progress: RestoreProgress) => void
  readonly onSilentSource: (source: SilentSource) => void
  readonly onCommit?: (progress: SessionProgress) => void
}

/**
 * Polls, processes and commits, from joining the group until the first failure. Nothing is repaired
 * in place: the disk holds only committed state, so a new session recovers as a restart would.
 */
export class Session {
  readonly deployment: Deployment
  readonly tasks: TaskSet
  readonly group: StreamsGroup
  readonly #client: Client
  readonly #options: SessionOptions
  readonly #consumer: TaskConsumer
  readonly #producer: StreamsProducer
  readonly #marks: PositionMarks
  readonly #maintenance: Maintenance
  readonly #probe: EndOffsetProbe
  readonly #schedule: CommitSchedule
  readonly #ended = new AbortController()
  #wakeUp = new AbortController()
  /** A group callback that waits for its turn in the loop. */
  #interruption: { readonly run: () => Promise<void>; readonly done: () => void } | undefined
  /** Undefined during a rebalance. */
  #member: ConsumerGroupMetadata | undefined
  #isLeaving = false
  #runningSince: number | undefined
  /** Infinite unless the instance was paused with uncommitted work. */
  #pausedCommitAt = Infinity
  #probeAt = 0

  constructor(client: Client, deployment: Deployment, options: SessionOptions) {
    const { config, directory, onRestore } = options
    const consumer = openConsumer(client, options.inputClient, deployment, config, (gap) =>
      this.tasks.addGap(gap),
    )
    const producer = new StreamsProducer(client, consumer, config, directory.processId, deployment)
    const { cacheMaxBytes, logger } = config
    const state = new LocalState({
      client,
      consumer,
      deployment,
      directory,
      logger,
      cacheMaxBytes,
      onRestore,
    })
    this.deployment = deployment
    this.#client = client
    this.#options = options
    this.#consumer = consumer
    this.#producer = producer
    const guard = client[batchApi].historyGuard(deployment.topics.values())
    this.#marks = new PositionMarks(guard, deployment, config)
    this.#maintenance = new Maintenance(client, deployment)
    this.#schedule = new CommitSchedule(config)
    this.#probe = new EndOffsetProbe(client, deployment, config, {
      signal: this.#ended.signal,
      wake: this.wake,
    })
    this.tasks = new TaskSet({
      client,
      config,
      deployment,
      consumer,
      producer,
      state,
      marks: this.#marks,
      failovers: options.failovers,
      committedOffsets: options.committedOffsets,
      drainedInputs: options.drainedInputs,
      wake: this.wake,
      fail: this.#fail,
    })
    this.group = new StreamsGroup(client, deployment, options, {
      lags: () => state.lags(),
      onRebalance: () =>
        this.#interrupt(async () => {
          await this.#commit()
          this.#member = undefined
        }),
      onAssigned: (tasks, member) =>
        this.#interrupt(async () => {
          await checkNoReroutes(client, deployment)
          if (deployment.lacksBlocks) await markBlocks(client, config.applicationId)
          this.#member = member
          await this.#commit()
          await this.tasks.assign(tasks)
          const active = deployment.tasks.filter(({ id }) => tasks.active.includes(id))
          options.failovers.retain(active.flatMap(({ inputs }) => inputs))
          this.#probeAt = config.clock.monotonic() + minProbeIntervalMs
          config.logger.info('streams-assigned', { generationId: member.generationId, ...tasks })
        }),
      onLost: () =>
        this.#fail(
          new StaleAssignmentError(`Lost the membership of group ${config.applicationId}`),
        ),
    })
  }

  /** Runs until `stop` aborts, then commits and leaves the group. */
  async run(stop: AbortSignal): Promise<void> {
    const { config, directory, failovers } = this.#options
    stop.addEventListener('abort', this.wake, { signal: this.#ended.signal })
    try {
      this.#followLeaders()
      await this.#producer.initialize()
      // These checks precede the join. A reset needs an empty group, so an instance that kept
      // joining and failing would prevent it.
      await this.#marks.check(this.#consumer)
      await checkOffsetsNotLost(this.#client, this.#consumer, this.deployment, config)
      await failovers.recall()
      await this.tasks.openGlobalStores()
      this.group.run().catch(this.#fail)
      this.#maintenance.run(config, directory, this.#ended.signal).catch(this.#fail)
      this.#probe.followUpstream().catch(this.#fail)
      this.#followOtherInstances().catch(this.#fail)
      this.#reportSilentSources().catch(this.#fail)
      // The last commit may have to wait for the end of a rebalance.
      while (!stop.aborted || (this.#member === undefined && this.tasks.hasUncommittedWork)) {
        await this.#runOnce()
      }
      await this.#commit()
    } catch (error) {
      if (this.tasks.hasStoppedAtRecord) {
        // The results of the records before the one that failed would otherwise be discarded.
        await this.#commit().catch((err) => config.logger.warn('streams-commit-failed', { err }))
      }
      throw await this.#producer.diagnose(this.#marks.diagnose(error))
    } finally {
      await this.#close()
    }
  }

  async #runOnce(): Promise<void> {
    const { config, onState, isPaused } = this.#options
    const { clock } = config
    const { tasks } = this
    await new Promise<void>((resolve) => clock.setImmediate(resolve))
    this.#ended.signal.throwIfAborted()
    this.#resetWakeUp()
    if (this.#interruption !== undefined) {
      await this.#interruption.run()
      this.#interruption.done()
      this.#interruption = undefined
    }
    await tasks.startRestored()
    const isRebalancing = this.#member === undefined
    if (isRebalancing) onState('rebalancing')
    else onState(tasks.isRestoring ? 'restoring' : 'running')
    if (!isRebalancing && !tasks.isRestoring) this.#runningSince ??= clock.monotonic()
    // No commit is possible during a rebalance, so processing waits. A transaction that began now
    // could time out, and its output would stay invisible anyway.
    if (isRebalancing && (this.#producer.isTransactional || tasks.isCommitRequested)) {
      return sleep(clock, config.sessionTimeoutMs, this.#wakeUp.signal)
    }
    // The ends of the outputs are committed before the first write (position-marks.ts). Otherwise,
    // a cluster restore that keeps this write but loses its commit would go unnoticed.
    if (this.#producer.isTransactional && tasks.hasUncommittedMarks) await this.#commit()
    const { completedWork } = tasks
    let hasWork = await tasks.process(isPaused)
    if (tasks.completedWork > completedWork) this.#schedule.onProgress(clock.monotonic())
    if ((tasks.needsEndOffsets || this.#probe.hasNews) && !this.#probe.isBusy)
      this.#findEndOffsets().catch(this.#fail)
    if ((isPaused() || this.#options.drainedInputs?.().size) && tasks.hasUncommittedWork)
      this.#pausedCommitAt = Math.min(this.#pausedCommitAt, clock.monotonic() + pausedCommitDelayMs)
    if (tasks.isCommitRequested || clock.monotonic() >= this.#commitAt) {
      hasWork ||= tasks.hasUncommittedWork || tasks.isCommitRequested
      await this.#commit()
      this.#probeWarmups()
    }
    const wakeUpDelayMs = isPaused() ? Infinity : tasks.wakeUpDelayMs
    const commitDelayMs = this.#commitAt - clock.monotonic()
    const minDelayMs = tasks.hasUncommittedWork || tasks.hasUncommittedMarks ? 0 : idleIntervalMs
    const idleMs = Math.min(Math.max(commitDelayMs, minDelayMs), wakeUpDelayMs)
    const timeoutMs = this.#resetWakeUp() || hasWork ? 0 : Math.max(0, idleMs)
    const { signal } = this.#wakeUp
    const batches = await this.#consumer.poll({ ...pollLimits, timeoutMs, signal })
    this.#options.failovers.update()
    tasks.addRecords(batches)
  }

  get #commitAt(): number {
    return Math.min(this.#schedule.dueAt(this.tasks.hasBacklog), this.#pausedCommitAt)
  }

  async #commit(): Promise<void> {
    const { clock } = this.#options.config
    const startedAt = clock.monotonic()
    const hasWork = this.#member !== undefined && this.tasks.hasUncommittedWork
    if (this.#member !== undefined) {
      this.#maintenance.onCommitted(await this.tasks.commit(this.#member))
      const runningMs =
        this.#runningSince === undefined ? 0 : clock.monotonic() - this.#runningSince
      this.#options.onCommit?.({ advancedTasks: this.tasks.advancedTasks, runningMs })
    }
    const now = clock.monotonic()
    this.#schedule.onCommitted(now, hasWork ? now - startedAt : undefined)
    this.#pausedCommitAt = Infinity
  }

  async #findEndOffsets(): Promise<void> {
    const ends = await this.#probe.request(this.tasks.needsEndOffsets)
    this.#options.failovers.update()
    if (ends !== undefined) this.tasks.setEndOffsets(ends)
    this.wake()
  }

  /** Only the topics of tasks that follow event time can have late rows, here or downstream. */
  #followLeaders(): void {
    const { config, failovers, inputClient } = this.#options
    const { admin } = this.#client
    const { subtopologies, inputTopics } = this.deployment.plan
    const timed = subtopologies.flatMap(({ timedSources }) => [...timedSources.keys()])
    const own = this.#client[batchApi]
    const clients = inputClient === undefined ? [own] : [own, inputClient[batchApi]]
    const topics = inputTopics.filter((topic) => timed.includes(topic))
    failovers.follow(topics, {
      signal: this.#ended.signal,
      viewsOf: (topic) => clients.map((client) => client.cachedTopic(topic)),
      addressOf: (brokerId) => own.addressOf(brokerId),
      brokers: async () => (await admin.cluster.describe()).brokers,
      committed: () => admin.groups.offsets(config.applicationId, { requireStable: false }),
      lastFetchOf: (partition) => this.#consumer.lastFetchOf(partition),
      isSilent: (address) => own.isSilent(address),
      endOffsetsOf: (topic) => this.#client.offsets(topic, 'latest', undefined, 'read_uncommitted'),
      wake: this.wake,
      fail: this.#fail,
    })
  }

  /**
   * Polls the event times that other instances have committed. A partition without new records
   * takes the time of its topic's other partitions, whose tasks may run elsewhere.
   */
  async #followOtherInstances(): Promise<void> {
    const { applicationId, clock, logger } = this.#options.config
    const { signal } = this.#ended
    for (; !signal.aborted; await sleep(clock, sourceTimeIntervalMs, signal)) {
      if (!this.tasks.sharesSources) continue
      try {
        const { groups } = this.#client.admin
        this.tasks.sourceTimes.update(await groups.offsets(applicationId, { requireStable: false }))
        this.wake()
      } catch (err) {
        if (!NaruError.is(err)) throw err
        if (!signal.aborted) logger.warn('streams-source-times-failed', { err })
      }
    }
  }

  /** Only the instance with the first partition of a source reports it. */
  async #reportSilentSources(): Promise<void> {
    const { clock, logger, idleWatermarkLagMs } = this.#options.config
    const { signal } = this.#ended
    const watched = this.deployment.plan.subtopologies.flatMap(({ id, sourceTopics, time }) =>
      sourceTopics.flatMap((topic) => {
        const timing = time?.sources.get(topic)
        const isWatched = timing?.followedTopics[0] === topic && timing.heldTopics.length > 0
        return isWatched ? { taskId: `${id}_0`, topic, timing } : []
      }),
    )
    if (watched.length === 0 || idleWatermarkLagMs !== undefined) return
    const sources = new SilentSources({
      timeOf: (topic) => this.tasks.sourceTimes.of(topic),
      hasBacklog: (topics) => this.#hasBacklog(topics),
    })
    for (; !signal.aborted; await sleep(clock, sourceTimeIntervalMs, signal)) {
      try {
        for (const { taskId, topic, timing } of watched) {
          if (!this.group.tasks.active.includes(taskId)) continue
          const silent = await sources.check(topic, timing, clock.monotonic())
          if (silent !== undefined) this.#options.onSilentSource(silent)
        }
      } catch (err) {
        if (!NaruError.is(err)) throw err
        if (!signal.aborted) logger.warn('streams-end-offsets-failed', { err })
      }
    }
  }

  /** Covers all instances, and the applications upstream. */
  async #hasBacklog(topics: readonly string[]): Promise<boolean> {
    const { config } = this.#options
    const probe = applicationProbeOf(this.#client)
    for (const topic of topics) {
      if (await this.#probe.upstream.hasBacklog(topic)) return true
      const ends = await probe.ends(topic)
      const committed = await probe.committed(config.applicationId)
      this.tasks.sourceTimes.update(committed)
      const own = committed.filter((it) => it.topic === topic)
      const offsets = new Map(own.map(({ partition, offset }) => [partition, offset]))
      if (ends.entries().some(([partition, end]) => (offsets.get(partition) ?? 0n) < end))
        return true
    }
    return false
  }

  /** Claims the warm-up tasks as soon as all of them have caught up. */
  #probeWarmups(): void {
    const { clock, acceptableRecoveryLag } = this.#options.config
    const { warmup } = this.group.tasks
    if (warmup.length === 0 || this.#member === undefined || clock.monotonic() < this.#probeAt)
      return
    const warming = this.tasks.status().filter(({ id }) => warmup.includes(id))
    if (warming.every(({ lag = Infinity }) => lag <= acceptableRecoveryLag))
      this.group.requestRebalance()
  }

  async #interrupt(run: () => Promise<void>): Promise<void> {
    if (this.#isLeaving) return
    await new Promise<void>((done) => {
      this.#interruption = { run, done }
      this.wake()
    })
  }

  /** Returns whether a wake-up was pending. */
  #resetWakeUp(): boolean {
    const { aborted } = this.#wakeUp.signal
    if (aborted) this.#wakeUp = new AbortController()
    return aborted
  }

  /** Ends the current wait. An explicit reason spares the stack trace of the default one. */
  readonly wake = () => this.#wakeUp.abort(null)

  readonly #fail = (error: unknown) => {
    this.#ended.abort(error)
    this.wake()
  }

  async #close(): Promise<void> {
    this.#ended.abort()
    try {
      this.tasks.close()
    } finally {
      // Best effort: the transaction and the membership also end by their timeouts.
      const timeout = sleep(this.#options.config.clock, leaveTimeoutMs)
      // Leaving lets another instance write the changelogs, so the writes of this one end first.
      await Promise.race([
        Promise.allSettled([this.#producer.close(), this.#consumer.close()]),
        timeout,
      ])
      this.#isLeaving = true
      const left = this.group.close()
      this.#interruption?.done()
      await Promise.race([left, timeout])
    }
  }
}
