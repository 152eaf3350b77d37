/** Serdes that validate with a Standard Schema (https://standardschema.dev). */

import { isDeepStrictEqual } from 'node:util'
import { decodeUtf8 } from '@naru/base'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { NaruError } from '../errors.ts'
import type { Deserializer, SerdeContext, Serializer } from '../serde.ts'
import { isPlainObject } from '../validation.ts'
import { parseExactJson, stringifyExactJson } from './exact-json.ts'

/** A serde that writes `Input` and reads `Output`, as a schema with defaults or transforms does. */
export interface TypedSerde<Input, Output> extends Serializer<Input>, Deserializer<Output> {}

const maxReportedIssues = 3

/**
 * A key or value does not match its schema. A send rejects with this error; in a consumer it is the
 * `cause` of a `DeserializationError`.
 */
export class ValidationError extends NaruError {
  /** The issues that the schema library reported. */
  readonly issues: readonly StandardSchemaV1.Issue[]

  constructor({ topic, isKey }: SerdeContext, issues: readonly StandardSchemaV1.Issue[]) {
    const reported = issues.slice(0, maxReportedIssues).map(formatIssue)
    if (issues.length > reported.length) reported.push(`${issues.length - reported.length} more`)
    const subject = `${isKey ? 'key' : 'value'} for topic ${topic}`
    super('NARU_INVALID', `Invalid ${subject}: ${reported.join('; ')}`, {
      hint: 'A schema validates the stored form, in which a Date is a string and a bigint a number',
    })
    this.issues = issues
  }
}

function formatIssue({ path = [], message }: StandardSchemaV1.Issue): string {
  const steps = path.map((step) => String(typeof step === 'object' ? step.key : step))
  return (steps.length === 0 ? message : `${steps.join('.')}: ${message}`).slice(0, 300)
}

interface TextFormat {
  stringify(value: unknown, isKey: boolean): string
  parse(text: string): unknown
}

const plainText: TextFormat = {
  stringify(value) {
    if (typeof value === 'string' && value.isWellFormed()) return value
    const got = typeof value === 'string' ? 'a lone surrogate' : typeof value
    throw new TypeError(`expected text, got ${got}; use validatedJson(schema) for other keys`)
  },
  parse: (text) => text,
}

/**
 * Returns a serde of JSON that validates with a schema of Zod, Valibot or another Standard Schema
 * library, when it writes and when it reads. Both fail with a `ValidationError`.
 *
 * A value is written only if a consumer would read the result that the schema gave the producer.
 * The fields of a key are sorted, so that equal keys have equal bytes. Bigints are written as
 * integers, and integers beyond `Number.MAX_SAFE_INTEGER` reach the schema as bigints.
 */
export function validatedJson<Input, Output>(
  schema: StandardSchemaV1<Input, Output>,
): TypedSerde<Input, Output> {
  return new ValidatedSerde(schema, { stringify: stringifyExactJson, parse: parseExactJson })
}

/** Like `validatedJson`, for strings that are stored as UTF-8 without quotes. */
export function validatedText<Input, Output>(
  schema: StandardSchemaV1<Input, Output>,
): TypedSerde<Input, Output> {
  return new ValidatedSerde(schema, plainText)
}

export function isStandardSchema(value: unknown): value is StandardSchemaV1 {
  return typeof Object(value)['~standard']?.validate === 'function'
}

/** Returns promises only if the schema does. */
class ValidatedSerde<Input, Output> implements TypedSerde<Input, Output> {
  readonly #schema: StandardSchemaV1<Input, Output>
  readonly #format: TextFormat

  constructor(schema: StandardSchemaV1<Input, Output>, format: TextFormat) {
    if (!isStandardSchema(schema))
      throw new NaruError('NARU_INVALID', `schema must be a Standard Schema, got ${typeof schema}`)
    this.#schema = schema
    this.#format = format
  }

  /**
   * Prefers to store the schema's output, which has its defaults and lacks unknown fields. If the
   * schema would transform that a second time, stores the input, if possible without the fields
   * that the output lacks.
   */
  serialize(value: Input, context: SerdeContext): Buffer | Promise<Buffer> {
    const input = reportingTo(context, () => this.#format.stringify(value, context.isKey))
    return andThen(this.#read(input, context), (output) => {
      const normalized = this.#tryStringify(output, context.isKey)
      if (normalized === input) return Buffer.from(input)
      const stripped = () =>
        this.#tryStringify(withFieldsOf(output, this.#format.parse(input)), context.isKey)
      return this.#firstThatReadsAs(output, [() => normalized, stripped, () => input], context)
    })
  }

  deserialize(data: Buffer, context: SerdeContext): Output | Promise<Output> {
    const text = reportingTo(context, () => decodeUtf8(data))
    return this.#read(text, context)
  }

  #read(text: string, context: SerdeContext): Output | Promise<Output> {
    const value = reportingTo(context, () => this.#format.parse(text))
    return andThen(this.#schema['~standard'].validate(value), (result) => {
      if (result.issues) throw new ValidationError(context, result.issues)
      return result.value
    })
  }

  #firstThatReadsAs(
    output: Output,
    [candidate, ...others]: readonly (() => string | undefined)[],
    context: SerdeContext,
  ): Buffer | Promise<Buffer> {
    if (candidate === undefined) {
      const message = 'the schema must give the same result on every read, but its results differ'
      throw new ValidationError(context, [{ message }])
    }
    const text = candidate()
    if (text === undefined) return this.#firstThatReadsAs(output, others, context)
    return andThen(this.#schema['~standard'].validate(this.#format.parse(text)), (result) =>
      !result.issues && isDeepStrictEqual(result.value, output)
        ? Buffer.from(text)
        : this.#firstThatReadsAs(output, others, context),
    )
  }

  /** Returns undefined if a transform has produced something that the format cannot hold. */
  #tryStringify(output: unknown, isKey: boolean): string | undefined {
    try {
      return this.#format.stringify(output, isKey)
    } catch {
      return undefined
    }
  }
}

/** Returns `input` without the fields, at any depth, that `output` lacks. */
function withFieldsOf(output: unknown, input: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output))
    return input.map((item, index) => withFieldsOf(output[index], item))
  if (!isPlainObject(input) || !isPlainObject(output)) return input
  const fields = output as Record<string, unknown>
  const kept = Object.entries(input as object).filter(([name]) => Object.hasOwn(fields, name))
  return Object.fromEntries(kept.map(([name, item]) => [name, withFieldsOf(fields[name], item)]))
}

function reportingTo<T>(context: SerdeContext, convert: () => T): T {
  try {
    return convert()
  } catch (error) {
    throw new ValidationError(context, [{ message: (error as Error).message }])
  }
}

function andThen<T, R>(value: T | Promise<T>, next: (value: T) => R | Promise<R>): R | Promise<R> {
  return value instanceof Promise ? value.then(next) : next(value)
}
