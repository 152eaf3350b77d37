import { abortable } from '@naru/async'
import { isAssertionFailure } from '@naru/base'
import type { Producer, ProducerRecord } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import type { SourceBatch } from '@naru/connect-api'
import type { SourcePlan } from '../config/planner.ts'
import type { ConnectorOffsets } from '../storage/offset-store.ts'
import { buildTransforms } from '../transforms/index.ts'
import { ErrorHandler } from './error-handler.ts'
import { hidingHooks } from './idle-hiding.ts'
import { RecordChecks } from './record-checks.ts'
import { RecordPipeline } from './record-pipeline.ts'
import { SourceMarks } from './source-marks.ts'
import { SourceTopics } from './source-topics.ts'
import { SourceWriter } from './source-writer.ts'
import { type TaskRun, transactionalIdOf } from './task.ts'
import { readLastRecords, topicReader } from './topic-reader.ts'
import { PartitionCheck } from './topics.ts'
import { outboxTest } from './transform-probes.ts'
import { encodeWritable, isCompactedTopic, type TruncationContext } from './truncations.ts'
import { settlesWithin } from './waiting.ts'

type SourceRun = TaskRun<SourcePlan>

/** Resolves when the task has stopped or its source is exhausted. Rejects if it fails. */
export async function runSource(run: SourceRun): Promise<void> {
  const { host, spec, plan, signal } = run
  // Closing the producer aborts a transaction that did not reach an offset.
  await using producer = createProducer(run)
  if (plan.exactlyOnce) {
    await host.fenceZombies(spec, signal)
    await abortable(producer.initTransactions(), signal)
    // A fencing round for a newer generation may have run just before this producer got its epoch.
    await host.fenceZombies(spec, signal)
  }
  const offsets = await host.offsets.of(spec.connector, plan.settings['offsets.storage.topic'])
  await offsets.catchUp(signal)
  const guard = run.client[batchApi].historyGuard()
  const task = { taskId: spec.id, taskCount: spec.taskCount, exactlyOnce: plan.exactlyOnce }
  const marks = await abortable(SourceMarks.open(guard, offsets, task), signal)
  await new SourceRunner(run, producer, offsets, marks).run()
}

function createProducer({ host, spec, plan, client }: SourceRun): Producer {
  const { settings, exactlyOnce } = plan
  const offsetTopics = [settings['offsets.storage.topic'], host.config['offset.storage.topic']]
  return client.producer({
    tracing: (topic) => !offsetTopics.includes(topic),
    transactionalId: exactlyOnce
      ? transactionalIdOf(host.config, spec.connector, spec.id)
      : undefined,
    transactionTimeoutMs: settings['producer.override.transaction.timeout.ms'],
    compression: settings['producer.override.compression.type'],
    lingerMs: settings['producer.override.linger.ms'],
    batchSize: settings['producer.override.batch.size'],
    bufferMemory: settings['producer.override.buffer.memory'],
  })
}

function commitIntervalMs({ host, plan: { settings, exactlyOnce } }: SourceRun): number {
  if (exactlyOnce && settings['transaction.boundary'] !== 'interval') return 0
  const intervalMs = exactlyOnce ? settings['transaction.boundary.interval.ms'] : -1
  return intervalMs < 0 ? host.config['offset.flush.interval.ms'] : intervalMs
}

class SourceRunner {
  readonly #run: SourceRun
  readonly #offsets: ConnectorOffsets
  readonly #marks: SourceMarks
  readonly #writer: SourceWriter
  readonly #errors: ErrorHandler
  readonly #pipeline: RecordPipeline
  readonly #checks: RecordChecks
  readonly #partitions: PartitionCheck
  readonly #topics: SourceTopics
  readonly #knownTopics = new Set<string>()
  /** Reset by each commit, so that the connector reads what it has committed. */
  #caughtUp: Promise<void> | undefined = Promise.resolve()
  #isCommitRequested = false
  #hasSent = false
  #commitDueMs: number

  /** `offsets` must have caught up. */
  constructor(run: SourceRun, producer: Producer, offsets: ConnectorOffsets, marks: SourceMarks) {
    this.#run = run
    this.#offsets = offsets
    this.#marks = marks
    const store = {
      marks: marks.records.bind(marks),
      records: offsets.records.bind(offsets),
      copy: (committed: Parameters<typeof offsets.copy>[0]) => {
        this.#caughtUp = undefined
        return offsets.copy(committed)
      },
    }
    const { clock, plan } = run
    const timeoutMs = plan.settings['producer.override.transaction.timeout.ms']
    const transactions = plan.exactlyOnce ? { clock, timeoutMs } : undefined
    this.#writer = new SourceWriter(producer, store, transactions)
    this.#partitions = new PartitionCheck(run.client.admin, producer)
    this.#errors = new ErrorHandler(run)
    this.#pipeline = new RecordPipeline(run, this.#errors)
    this.#topics = new SourceTopics(run, producer, async () =>
      (await this.#currentOffsets(run.signal)).list(),
    )
    const encoder: TruncationContext = {
      encode: (records) => this.#pipeline.encode(records),
      isCompacted: async (topic) =>
        isCompactedTopic(run.client, topic, await this.#topics.settingsOf(topic)),
      drop: (subject, reason) => this.#errors.drop(subject, reason),
    }
    this.#checks = new RecordChecks(run, async (records) => {
      await this.#topics.observe(records)
      return encodeWritable(records, encoder)
    })
    this.#commitDueMs = clock.monotonic() + commitIntervalMs(run)
  }

  async run(): Promise<void> {
    const { host, clock, logger } = this.#run
    const ended = new AbortController()
    const batches = this.#read(AbortSignal.any([this.#run.signal, ended.signal]))
    try {
      await this.#forward(batches)
      await this.#writer.commit({ isExhausted: true })
    } catch (error) {
      // What was written before a stop or a failure need not be repeated.
      if (this.#writer.canCommit && !isAssertionFailure(error)) {
        await this.#commit().catch((err) => {
          if (isAssertionFailure(err)) throw err
          if (err !== error) logger.warn('last-commit-failed', { err })
        })
      }
      throw error
    } finally {
      ended.abort()
      // A connector that ignores its signal is unblocked when its resources are disposed of.
      const timeoutMs = host.config['task.shutdown.graceful.timeout.ms'] / 2
      await settlesWithin(clock, timeoutMs, Promise.resolve(batches.return?.()))
    }
  }

  #read(signal: AbortSignal): AsyncIterator<SourceBatch> {
    const { host, spec, plan, context } = this.#run
    const stage = { name: 'TASK_POLL', className: plan.connector.name } as const
    const { steps } = buildTransforms(plan.resolved, 'source', { classes: host.planner.plugins })
    const batches = plan.connector.read({
      ...context,
      signal,
      exactlyOnce: plan.exactlyOnce,
      offset: async (partition) => (await this.#currentOffsets(signal)).get(partition),
      offsets: async () => (await this.#currentOffsets(signal)).list(),
      requestCommit: () => {
        this.#isCommitRequested = true
      },
      reportError: (error) => this.#errors.tolerate(error, stage, 'the input'),
      reportProgress: (timestampMs) => this.#run.host.onProgress?.(this.#run.spec, timestampMs),
      readTopic: topicReader(this.#run, signal),
      lastRecords: (topic) => readLastRecords(this.#run, topic, signal),
      resendRequest: () => host.resendRequest?.(spec),
      reloadRequests: () => host.origins?.requestsFor(spec.connector) ?? new Map(),
      findRejected:
        host.origins && !this.#pipeline.isOutbox ? this.#checks.findRejected : undefined,
      isOutbox: outboxTest(steps),
      ...hidingHooks(steps, context),
      reportDropped: (subject, reason) => this.#errors.drop(subject, reason),
    })
    return batches[Symbol.asyncIterator]()
  }

  async #currentOffsets(signal: AbortSignal) {
    this.#caughtUp ??= this.#offsets.catchUp(signal)
    await this.#caughtUp
    return this.#offsets
  }

  /** Resolves when the source is exhausted. Rejects on a failure, and when the task must stop. */
  async #forward(batches: AsyncIterator<SourceBatch>): Promise<void> {
    const { clock, signal } = this.#run
    for (let isCommitDue = false; ;) {
      // The connector reads its next batch during a commit.
      const next = abortable(batches.next(), signal)
      next.catch(() => {})
      if (this.#writer.canCommit) {
        const remainingMs = this.#commitDueMs - clock.monotonic()
        if (isCommitDue || remainingMs <= 0 || !(await settlesWithin(clock, remainingMs, next))) {
          isCommitDue = false
          await this.#commit()
        }
      }
      const { done, value: batch } = await next
      signal.throwIfAborted()
      if (done) return
      isCommitDue ||= this.#isCommitRequested
      this.#isCommitRequested = false
      const records = await this.#checks.encode(batch.records)
      await this.#send(records, batch)
      // A source that never waits must not starve the heartbeats or the other tasks.
      await new Promise<void>((resolve) => clock.setImmediate(resolve))
    }
  }

  async #send(records: readonly ProducerRecord[], batch: SourceBatch): Promise<void> {
    const { host, spec, signal } = this.#run
    const counts = new Map<string, number>()
    for (const { topic } of records) counts.set(topic, (counts.get(topic) ?? 0) + 1)
    const newTopics = [...counts.keys()].filter((topic) => !this.#knownTopics.has(topic))
    for (const topic of newTopics) {
      await this.#topics.create(topic)
      await abortable(this.#marks.addTopic(topic), signal)
      this.#knownTopics.add(topic)
    }
    if (newTopics.length > 0) await this.#writer.commitMarks()
    await abortable(this.#topics.admit(records), signal)
    await abortable(this.#partitions.check(records), signal)
    await this.#writer.write(records, batch)
    this.#hasSent ||= records.length > 0
    for (const [topic, count] of counts) host.onRecords(spec, topic, count)
  }

  async #commit(): Promise<void> {
    await this.#writer.commit()
    if (this.#hasSent) this.#run.onAdvance?.()
    this.#commitDueMs = this.#run.clock.monotonic() + commitIntervalMs(this.#run)
  }
}
