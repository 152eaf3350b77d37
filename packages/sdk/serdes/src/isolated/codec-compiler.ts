/**
 * Converts between JSON and the wire format with schemas that cannot be trusted. A hostile schema
 * or record could block the event loop, but isolating every conversion would be slow. Work is
 * therefore first tried *inline*, on the event loop within tight limits. If it exceeds one, it is
 * repeated in the sandbox, which runs codec-tasks.ts.
 */
import { type Clock, TimeSlicer } from '@naru/base'
import { NaruError } from '@naru/client'
import {
  Pacer,
  ResourceLimitError,
  Sandbox,
  SandboxUnavailableError,
} from '@naru/platform/isolation'
import type { SchemaSource, SchemaType } from '@naru/schemas'
import { compileSchema, sourceLength } from '../compile.ts'
import { SchemaError, SerializationError } from '../errors.ts'
import type { DecimalStyle } from '../format.ts'
import type { CodecLimits } from '../limits.ts'
import { RecordCodec } from '../record-codec.ts'
import { moduleUrl, type RegisteredSource, type Tasks } from './codec-tasks.ts'

export interface Codec {
  readonly id: number
  readonly schemaType: SchemaType
  readonly name: string | undefined
  /** The weight in a cache. */
  readonly size: number
  fromJson(text: string): Promise<Buffer>
  toJson(data: Buffer, decimals?: DecimalStyle): Promise<string>
}

/** A codec that only writes if there is an `error`, as for a schema with read rules. */
export function refusingReads(codec: Codec, error: Error | undefined): Codec {
  return error === undefined ? codec : { ...codec, toJson: () => Promise.reject(error) }
}

const inlineLimits: CodecLimits = {
  compileTimeoutMs: 250,
  validateTimeoutMs: 25,
  maxValues: 100_000,
}
/** A longer schema is never inline, because no timeout covers what a codec derives on first use. */
const maxInlineSchemaLength = 64 << 10
const maxInlineRecordLength = 1 << 20
/** A parsed schema can be far larger than its text. Its compile time estimates that memory. */
const weightPerCompileMs = 2048

export class CodecCompiler implements Disposable {
  readonly #clock: Clock
  readonly #compilations: Pacer
  /** For codecs that have exceeded a limit, so that the others do not queue behind them. */
  readonly #slowConversions: Pacer
  readonly #slicer: TimeSlicer
  readonly #sandbox: Sandbox<Tasks>
  #nextKey = 0

  constructor(clock: Clock, nodeFlags: readonly string[] = []) {
    this.#clock = clock
    this.#compilations = new Pacer(clock)
    this.#slowConversions = new Pacer(clock)
    this.#slicer = new TimeSlicer(clock)
    this.#sandbox = new Sandbox({ moduleUrl, clock, nodeFlags })
  }

  /** Returns the record name. Rejects a schema that cannot be used. */
  async nameOf(source: SchemaSource): Promise<string | undefined> {
    return (await this.#compile(source)).name
  }

  /**
   * Compiles a registered schema. Rejects with `SchemaError` if it cannot be used, and the codec's
   * methods with `SerializationError`. Both reject with NARU_OVERLOADED if the sandbox is needed
   * but unavailable.
   */
  async codec({ id, source }: RegisteredSource): Promise<Codec> {
    const { name, size, compiled } = await this.#compile(source)
    const inline = compiled && new RecordCodec(id, compiled)
    const key = this.#nextKey++
    let isSlow = false
    const tryInline = async <T>(length: number, convert: (codec: RecordCodec) => T) => {
      if (inline === undefined || length > maxInlineRecordLength) return undefined
      if (!isSlow && this.#slicer.shouldYield()) await this.#slicer.yield()
      try {
        return isSlow ? await this.#slowConversions.run(() => convert(inline)) : convert(inline)
      } catch (error) {
        ignoreLimit(error as Error)
        isSlow = true
        return undefined
      }
    }
    const rethrow = rethrowAs(SerializationError)
    return {
      id,
      schemaType: source.schemaType ?? 'AVRO',
      name,
      size,
      fromJson: async (text) =>
        (await tryInline(text.length, (codec) => codec.fromJson(text))) ??
        this.#sandbox.run('fromJson', { key, id, source, text }).catch(rethrow),
      toJson: async (data, decimals = 'encoded') =>
        (await tryInline(data.length, (codec) => codec.render(data, decimals))) ??
        this.#sandbox.run('toJson', { key, id, source, data, decimals }).catch(rethrow),
    }
  }

  [Symbol.dispose](): void {
    this.#sandbox[Symbol.dispose]()
  }

  async #compile(source: SchemaSource) {
    const size = sourceLength(source)
    if (size <= maxInlineSchemaLength) {
      const inline = await this.#compilations
        .run(() => this.#compileInline(source))
        .catch(ignoreLimit)
      if (inline !== undefined) return inline
    }
    const name = await this.#sandbox.run('nameOf', source).catch(rethrowAs(SchemaError))
    return { name, size, compiled: undefined }
  }

  async #compileInline(source: SchemaSource) {
    const startedAt = this.#clock.monotonic()
    const compiled = await compileSchema(source, undefined, inlineLimits)
    const elapsedMs = Math.min(this.#clock.monotonic() - startedAt, inlineLimits.compileTimeoutMs)
    const size = compiled.size + Math.ceil(elapsedMs * weightPerCompileMs)
    return { name: compiled.name, size, compiled }
  }
}

function ignoreLimit(error: Error): undefined {
  if (!(error.cause instanceof ResourceLimitError)) throw error
}

/** Restores the class that an error loses in the sandbox. The message already includes the path. */
function rethrowAs(type: new (message: string) => Error): (error: Error) => never {
  return (error) => {
    const { name, message } = error
    if (error instanceof SandboxUnavailableError) {
      throw new NaruError('NARU_OVERLOADED', `Cannot process a complex schema now: ${message}`)
    }
    const isInvalid = ['SchemaError', 'SerializationError', 'ResourceLimitError'].includes(name)
    throw isInvalid ? Object.assign(new type(message), { message }) : error
  }
}
