/** The converters and transforms between a connector's records and Kafka's. */
import type { ConsumedRecord, ProducerRecord } from '@naru/client'
import {
  ConnectError,
  type ConnectHeader,
  type ConnectRecord,
  type SinkRecord,
  type SinkTask,
} from '@naru/connect-api'
import { type Converter, nullData } from '@naru/data'
import type { RecordPart } from '../config/converter-config.ts'
import { isInvalidData } from '../plugins/invalid-data.ts'
import { buildTransforms, type TransformStep } from '../transforms/index.ts'
import { describeRecord, type ErrorHandler, type Stage } from './error-handler.ts'
import { isTransient } from './failures.ts'
import { isStaleHeader } from './schema-headers.ts'
import type { TaskHost, TaskRun } from './task.ts'

type ConverterStage = Stage & { readonly converter: Converter }
type PipelineRun = Pick<TaskRun, 'plan' | 'clock' | 'logger'> & {
  readonly host: Pick<TaskHost, 'planner' | 'fetch' | 'anonymousFetch'>
}
type PipelineErrors = Pick<
  ErrorHandler,
  'shouldRetry' | 'endRetries' | 'tolerate' | 'sendDeadLetter' | 'filter'
>

export interface Decoded {
  readonly records: readonly SinkRecord[]
  /** The inputs that `records` account for: all of them, or those before the `error`. */
  readonly consumed: readonly ConsumedRecord[]
  readonly error?: unknown
}

/** Converts one batch at a time. */
export class RecordPipeline {
  readonly #run: PipelineRun
  readonly #errors: PipelineErrors
  readonly #stages: Readonly<Record<RecordPart, ConverterStage>>
  readonly #transforms: readonly (Stage & TransformStep)[]
  /** The stage of the record that is being converted. */
  #stage: Stage

  constructor(run: PipelineRun, errors: PipelineErrors) {
    const stageOf = (part: RecordPart, name: Stage['name']) => {
      const { className, create } = run.plan.converters[part]
      return { name, className, converter: create?.(run.host) as Converter }
    }
    this.#run = run
    this.#errors = errors
    this.#stages = {
      key: stageOf('key', 'KEY_CONVERTER'),
      value: stageOf('value', 'VALUE_CONVERTER'),
      header: stageOf('header', 'HEADER_CONVERTER'),
    }
    const { steps } = buildTransforms(run.plan.resolved, run.plan.type, {
      classes: run.host.planner.plugins,
      logger: run.logger,
    })
    this.#transforms = steps.map((step) => ({ ...step, name: 'TRANSFORMATION' }))
    this.#stage = this.#stages.key
  }

  /** Whether the rows are messages, which the application may delete once it has sent them. */
  get isOutbox(): boolean {
    return this.#transforms.some(({ className }) => className.endsWith('EventRouter'))
  }

  get hidesFields(): boolean {
    return this.#transforms.some(({ hiding }) => hiding !== undefined)
  }

  /**
   * Shows the transforms a record that an earlier run has passed, so that they notice if the next
   * one has another name for a hidden field (renamed-fields.ts). The task gets it next, if it asks
   * for it. The record may have been skipped.
   */
  async recall(record: ConsumedRecord, task: Pick<SinkTask, 'recall'>): Promise<void> {
    try {
      const decoded = await this.#decode(record, skippingInvalid)
      if (decoded !== null) task.recall?.(decoded)
    } catch (error) {
      if (isTransient(error) || !(error instanceof ConnectError || isInvalidData(error)))
        throw error
    }
  }

  /** Omits the records that a transform drops, and the invalid ones that are tolerated. */
  encode(records: readonly ConnectRecord[]): Promise<ProducerRecord[]> {
    return this.#convertAll(records, [], this.#encode, (error, { topic }) =>
      this.#errors.tolerate(error, this.#stage, `a record for topic ${topic}`),
    )
  }

  /**
   * Like `encode`, but stops at an invalid record that is not tolerated. Resolves when the skipped
   * records are in the dead-letter topic.
   */
  async decode(
    inputs: readonly ConsumedRecord[],
    onInvalid?: (record: ConsumedRecord, error: unknown) => void,
  ): Promise<Decoded> {
    const records: SinkRecord[] = []
    const deadLetters: Promise<void>[] = []
    let invalid: ConsumedRecord | undefined
    try {
      await this.#convertAll(inputs, records, this.#decode, (error, record) => {
        onInvalid?.(record, error)
        invalid = record
        this.#errors.tolerate(error, this.#stage, describeRecord(record))
        invalid = undefined
        const sent = this.#errors.sendDeadLetter(error, this.#stage, () => record)
        sent.catch(() => {})
        deadLetters.push(sent)
      })
    } catch (error) {
      if (invalid === undefined) throw error
      return { records, consumed: inputs.slice(0, inputs.indexOf(invalid)), error }
    }
    await Promise.all(deadLetters)
    return { records, consumed: inputs }
  }

  /**
   * Returns what can be known of a record that `decode` rejects: its parts before any transform,
   * with null for each that is invalid.
   */
  async salvage(record: ConsumedRecord): Promise<SinkRecord> {
    const { topic, partition, offset } = record
    const convert = async (part: RecordPart, bytes: ConsumedRecord['value']) => {
      try {
        const headers = part === 'header' ? undefined : record.headers
        return await this.#stages[part].converter.deserialize(topic, bytes, headers)
      } catch (error) {
        if (isInvalidData(error)) return nullData
        throw error
      }
    }
    const headers: ConnectHeader[] = []
    for (const { key, value } of record.headers) {
      headers.push({ key, ...(await convert('header', value)) })
    }
    const [key, value] = [await convert('key', record.key), await convert('value', record.value)]
    return { topic, originalTopic: topic, partition, offset, key, value, headers }
  }

  async #convertAll<In, Out>(
    inputs: readonly In[],
    outputs: Out[],
    convert: (input: In) => Promise<Out | null>,
    onInvalid: (error: unknown, input: In) => void,
  ): Promise<Out[]> {
    for (const input of inputs) {
      for (let firstFailureMs: number | undefined; ;) {
        try {
          const output = await convert(input)
          if (output !== null) outputs.push(output)
        } catch (error) {
          firstFailureMs ??= this.#run.clock.monotonic()
          if (await this.#errors.shouldRetry(error, firstFailureMs)) continue
          onInvalid(error, input)
        }
        if (firstFailureMs !== undefined) this.#errors.endRetries()
        break
      }
    }
    return outputs
  }

  // Converters rarely return a promise, and an `await` for each part would slow down every record.
  readonly #encode = async (original: ConnectRecord): Promise<ProducerRecord | null> => {
    const record = this.#transform(original)
    if (record === null) return null
    const { topic, partition } = record
    let key = this.#enter('key').serialize(topic, record.key)
    if (key instanceof Promise) key = await key
    let value = this.#enter('value').serialize(topic, record.value)
    if (value instanceof Promise) value = await value
    const headers = []
    for (const header of record.headers ?? []) {
      if (isStaleHeader(header.key, [key, record.key], [value, record.value])) continue
      const bytes = this.#enter('header').serialize(topic, header)
      headers.push({ key: header.key, value: bytes instanceof Promise ? await bytes : bytes })
    }
    const timestamp = record.timestamp === undefined ? undefined : BigInt(record.timestamp)
    return { topic, partition, key, value, headers, timestamp }
  }

  readonly #decode = async (
    record: ConsumedRecord,
    errors = this.#errors,
  ): Promise<SinkRecord | null> => {
    const { topic, partition, offset } = record
    let key = this.#enter('key').deserialize(topic, record.key, record.headers)
    if (key instanceof Promise) key = await key
    let value = this.#enter('value').deserialize(topic, record.value, record.headers)
    if (value instanceof Promise) value = await value
    const headers: ConnectHeader[] = []
    for (const header of record.headers) {
      if (isStaleHeader(header.key, [record.key, key], [record.value, value])) continue
      headers.push({
        key: header.key,
        ...(await this.#enter('header').deserialize(topic, header.value)),
      })
    }
    const timestamp = record.timestamp < 0n ? undefined : Number(record.timestamp)
    const original = {
      topic,
      originalTopic: topic,
      partition,
      offset,
      key,
      value,
      headers,
      timestamp,
    }
    const result = this.#transform(original, errors)
    if (result === null) return null
    // The position belongs to the worker, whatever a transform returns (KIP-793).
    return result === original ? original : { ...result, originalTopic: topic, partition, offset }
  }

  #enter(part: RecordPart): Converter {
    this.#stage = this.#stages[part]
    return this.#stages[part].converter
  }

  #transform(original: ConnectRecord, errors = this.#errors): ConnectRecord | null {
    let record: ConnectRecord | null = original
    for (const step of this.#transforms) {
      this.#stage = step
      record = step.apply(record)
      if (record !== null) continue
      errors.filter(step.alias)
      break
    }
    return record
  }
}

/** For a reader beside the task, which must neither count nor report what it cannot decode. */
export const skippingInvalid: PipelineErrors = {
  async shouldRetry(error: unknown) {
    if (isInvalidData(error)) return false
    throw error
  },
  endRetries() {},
  tolerate() {},
  filter() {},
  async sendDeadLetter() {},
}
