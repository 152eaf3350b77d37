/** Retries, tolerance and the dead-letter topic (KIP-298). */
import { sleep } from '@naru/base'
import { type ConsumedRecord, formatPartition, type Producer } from '@naru/client'
import { ConnectError, DataError, type PartitionOffset, RetriableError } from '@naru/connect-api'
import { SchemaRegistryError } from '@naru/serdes'
import { isInvalidData } from '../plugins/invalid-data.ts'
import { DropLog } from './drop-log.ts'
import { isTransient, messageOf, traceOf } from './failures.ts'
import type { TaskRun } from './task.ts'
import { createTopicIfAbsent } from './topics.ts'

/** Where a record failed. The names are Kafka's. */
export interface Stage {
  readonly name:
    | `${'KEY' | 'VALUE' | 'HEADER'}_CONVERTER`
    | 'TRANSFORMATION'
    | 'TASK_POLL'
    | 'TASK_PUT'
  readonly className: string
}

const firstRetryDelayMs = 300

export class ErrorHandler {
  readonly #run: TaskRun
  readonly #drops: DropLog
  readonly #filtered: DropLog
  #deadLetters: Promise<Producer> | undefined

  constructor(run: TaskRun) {
    this.#run = run
    const { clock, logger, context } = run
    const open = (level: 'info' | 'warn', event: string) =>
      context.resources.use(new DropLog(clock, (fields) => logger[level](event, fields)))
    this.#drops = open('warn', 'records-dropped')
    this.#filtered = open('info', 'records-filtered')
  }

  /**
   * Resolves with true after a backoff if a failed conversion should be repeated, and with false if
   * the record itself is at fault. Any other error fails the task, because it may recur for valid
   * records, which would all be skipped.
   */
  async shouldRetry(error: unknown, firstFailureMs: number): Promise<boolean> {
    const { clock, signal, plan } = this.#run
    const isRegistryError = error instanceof SchemaRegistryError
    if (isRegistryError && (error.status === 401 || error.status === 403)) {
      throw new ConnectError(`The schema registry denied access: ${error.message}`, {
        hint: "Check the converter's basic.auth.user.info and the rights of that user",
      })
    }
    if (isInvalidData(error)) return false
    if (!(isRegistryError ? error.retriable : isTransient(error))) throw error
    const { 'errors.retry.timeout': timeoutMs, 'errors.retry.delay.max.ms': maxDelayMs } =
      plan.settings
    const elapsedMs = clock.monotonic() - firstFailureMs
    if (timeoutMs >= 0 && elapsedMs >= timeoutMs)
      throw new RetriableError(messageOf(error), { cause: error })
    this.#run.context.reportRetry?.(this, error)
    await sleep(clock, Math.min(maxDelayMs, firstRetryDelayMs + elapsedMs), signal)
    signal.throwIfAborted()
    return true
  }

  /** A conversion that `shouldRetry` was asked about has come to an end. */
  endRetries(): void {
    this.#run.context.reportRetry?.(this, undefined)
  }

  /**
   * Skips an invalid record. For a sink, also call `sendDeadLetter`.
   * @param subject Names the record, without its contents.
   * @throws DataError unless `errors.tolerance` is `all`.
   */
  tolerate(error: unknown, stage: Stage, subject: string): void {
    const { host, spec, plan, logger } = this.#run
    const { settings } = plan
    if (settings['errors.tolerance'] !== 'all') {
      const where = `${stage.name} (${stage.className})`
      const deadLetters =
        plan.type === 'sink' ? ', and errors.deadletterqueue.topic.name to keep them' : ''
      const advice = `Set errors.tolerance=all to skip invalid records${deadLetters}`
      const { hint = converterHint(plan.type, stage) } = (error ?? {}) as Partial<ConnectError>
      throw new DataError(`Cannot process ${subject} in ${where}: ${messageOf(error)}`, {
        cause: error,
        hint: hint === undefined ? advice : `${hint.replace(/\.$/, '')}. ${advice}`,
      })
    }
    host.onSkipped(spec)
    // The message of the error may quote the record, so logging it is optional.
    if (settings['errors.log.enable']) {
      const record = settings['errors.log.include.messages'] ? subject : undefined
      logger.warn('record-skipped', { stage: stage.name, record, reason: messageOf(error) })
    } else this.#drops.add(`invalid in ${stage.name}`, subject)
  }

  /** Accounts for a record that the connector has dropped, as its config demands. */
  drop(subject: string, reason: string): void {
    this.#run.host.onSkipped(this.#run.spec)
    this.#drops.add(reason, subject)
  }

  /** Accounts for a record that a transform has dropped. */
  filter(alias: string): void {
    this.#run.host.onFiltered?.(this.#run.spec)
    this.#filtered.add(alias)
  }

  /** Resolves when the record is durable in the dead-letter topic, if there is one. */
  async sendDeadLetter(
    error: unknown,
    stage: Stage,
    load: () => ConsumedRecord | Promise<ConsumedRecord>,
  ): Promise<void> {
    const { plan, spec } = this.#run
    if (plan.type !== 'sink' || plan.settings['errors.deadletterqueue.topic.name'] === '') return
    const { settings, redact } = plan
    const record = await load()
    const topic = settings['errors.deadletterqueue.topic.name']
    const context = {
      topic: record.topic,
      partition: record.partition,
      offset: record.offset,
      'connector.name': spec.connector,
      'task.id': spec.id,
      stage: stage.name,
      'class.name': stage.className,
      'exception.class.name': error instanceof Error ? error.name : 'Error',
      'exception.message': redact(messageOf(error)),
      'exception.stacktrace': traceOf(error, redact),
    }
    const headers = Object.entries(
      settings['errors.deadletterqueue.context.headers.enable'] ? context : {},
    ).map(([name, value]) => ({
      key: `__connect.errors.${name}`,
      value: Buffer.from(String(value)),
    }))
    this.#deadLetters ??= this.#openTopic(
      topic,
      settings['errors.deadletterqueue.topic.replication.factor'],
    )
    const { key, value } = record
    const timestamp = record.timestamp < 0n ? undefined : record.timestamp
    await (await this.#deadLetters).send({
      topic,
      key,
      value,
      timestamp,
      headers: [...record.headers, ...headers],
    })
  }

  async #openTopic(topic: string, maxReplicas: number): Promise<Producer> {
    const { client } = this.#run
    await createTopicIfAbsent(client, topic, { partitions: 1, maxReplicas })
    return client.producer()
  }
}

/** With the wrong converter every record is invalid, and skipping would discard them all. */
function converterHint(type: 'source' | 'sink', { name }: Stage): string | undefined {
  if (type !== 'sink' || !name.endsWith('_CONVERTER')) return undefined
  return `Check that ${name.toLowerCase().replace('_', '.')} and its options match the topic's format`
}

export function describeRecord(record: PartitionOffset): string {
  return `the record at offset ${record.offset} of ${formatPartition(record)}`
}
