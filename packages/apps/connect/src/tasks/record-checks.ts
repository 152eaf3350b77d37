import { NaruError, type ProducerRecord } from '@naru/client'
import { compress } from '@naru/client/internal'
import { type ConnectRecord, DataError } from '@naru/connect-api'
import { SchemaRegistryError } from '@naru/serdes'
import type { SourcePlan } from '../config/planner.ts'
import type { TaskRun } from './task.ts'

type Encode = (records: readonly ConnectRecord[]) => Promise<ProducerRecord[]>

/** A smaller record is assumed to fit, so that ordinary tables cost no request. */
const minCheckedBytes = 16 << 10
/** The header of a batch, and the lengths in a record. */
const overheadBytes = 128
/** The producer's buffer reserves more for each record header than its encoded size. */
const bufferMarginBytes = 1024
const limitMaxAgeMs = 5000
const encodingHint =
  'Correct the row, or the transform, converter or registry subject that rejects it.'

/**
 * Lets a source find out in advance which records cannot be encoded, or are too large for the
 * producer or the broker. The source can then omit them and set their table aside instead of
 * failing. Once the source has yielded a batch, it is too late to note the omission: the batch's
 * offsets are already past the record.
 */
export class RecordChecks {
  readonly #run: TaskRun<SourcePlan>
  readonly #encode: Encode
  readonly #encoded = new WeakMap<readonly ConnectRecord[], ProducerRecord[]>()
  readonly #limits = new Map<string, { readonly bytes: number; readonly atMs: number }>()

  constructor(run: TaskRun<SourcePlan>, encode: Encode) {
    this.#run = run
    this.#encode = encode
  }

  /** Reuses the work of `findRejected`. */
  async encode(records: readonly ConnectRecord[]): Promise<ProducerRecord[]> {
    const encoded = this.#encoded.get(records)
    this.#encoded.delete(records)
    return encoded ?? this.#encode(records)
  }

  /** Implements `SourceTaskContext.findRejected`. */
  readonly findRejected = async (records: readonly ConnectRecord[]) => {
    const rejected = new Map<ConnectRecord, DataError>()
    const encoded = await this.#tryEncode(records)
    if (!(encoded instanceof DataError)) {
      this.#encoded.set(records, encoded)
      return rejected
    }
    // Remember the schemas that the registry rejects. Asking again for each row of one table would
    // delay all other tables.
    const bySchema = new Map<unknown, DataError>()
    for (const record of records) {
      const { schema } = record.value
      const result = bySchema.get(schema) ?? (await this.#tryEncode([record]))
      if (!(result instanceof DataError)) continue
      rejected.set(record, result)
      if (schema !== null && result.cause instanceof SchemaRegistryError)
        bySchema.set(schema, result)
    }
    return rejected
  }

  async #tryEncode(records: readonly ConnectRecord[]): Promise<ProducerRecord[] | DataError> {
    try {
      const encoded = await this.#encode(records)
      return (await this.#checkSizes(encoded)) ?? encoded
    } catch (error) {
      // An incompatible schema normally fails the task, whatever `errors.tolerance` says. Here it
      // becomes a `DataError`, because it concerns only one table.
      if (error instanceof SchemaRegistryError && error.status === 409) {
        const hint = "Relax the subject's compatibility, or undo the change of the table."
        return new DataError(error.message, { cause: error, hint })
      }
      if (!(error instanceof DataError)) throw error
      // Replace the usual advice to skip the record, after which sinks would lack the row.
      const { message, cause } = error
      const { hint = encodingHint } = (cause ?? {}) as Partial<DataError>
      return new DataError(message, { cause, hint })
    }
  }

  async #checkSizes(records: readonly ProducerRecord[]): Promise<DataError | undefined> {
    const compression = this.#run.plan.settings['producer.override.compression.type']
    const bufferBytes = this.#run.plan.settings['producer.override.buffer.memory']
    for (const { topic, key, value, headers } of records) {
      if ((key?.length ?? 0) + (value?.length ?? 0) < minCheckedBytes) continue
      const listed = Array.isArray(headers) ? headers.flatMap((it) => [it.key, it.value]) : []
      const parts = [key, value, ...listed].map((it) =>
        Buffer.isBuffer(it) ? it : Buffer.from(it ?? ''),
      )
      const rawBytes = parts.reduce((sum, part) => sum + part.length, overheadBytes)
      const reservedBytes = rawBytes + bufferMarginBytes
      if (reservedBytes > bufferBytes) {
        const message = `A record for ${topic} must be at most ${bufferBytes} bytes before compression, got ${reservedBytes}`
        return new DataError(message, {
          hint: `Set producer.override.buffer.memory=${2 * reservedBytes}, or omit the column with column.exclude.list.`,
        })
      }
      const limit = await this.#limitOf(topic)
      if (rawBytes <= limit) continue
      const bytes = compress(compression, Buffer.concat(parts)).length + overheadBytes
      if (bytes <= limit) continue
      const setting = `max.message.bytes=${2 * bytes}`
      return new DataError(`A record for ${topic} must be at most ${limit} bytes, got ${bytes}`, {
        hint: `Run naru topic set ${topic} ${setting}, or set topic.creation.default.${setting} if the topic does not exist yet. Or omit the column with column.exclude.list.`,
      })
    }
    return undefined
  }

  /** Infinite if the task may not read the limit, which leaves the decision to the broker. */
  async #limitOf(topic: string): Promise<number> {
    const { clock } = this.#run
    const known = this.#limits.get(topic)
    if (known !== undefined && clock.monotonic() - known.atMs < limitMaxAgeMs) return known.bytes
    const text = await this.#describeLimit(topic).catch((error) => {
      if (!NaruError.is(error)) throw error
    })
    const bytes = Number(text) || Infinity
    this.#limits.set(topic, { bytes, atMs: clock.monotonic() })
    return bytes
  }

  async #describeLimit(name: string): Promise<string | null | undefined> {
    const { client, plan } = this.#run
    const { configs, cluster } = client.admin
    if (await client.admin.findTopic(name)) {
      return (await configs.describe({ kind: 'topic', name }, ['max.message.bytes']))[0]?.value
    }
    const planned = plan.topicCreation.settingsOf?.(name).configs['max.message.bytes']
    if (planned !== undefined) return planned
    const { brokers } = await cluster.describe()
    const broker = { kind: 'broker', name: String(brokers[0]?.nodeId) } as const
    return (await configs.describe(broker, ['message.max.bytes']))[0]?.value
  }
}
