import { AssertionError, isAssertionFailure } from '@naru/base'
import { HttpError } from '@naru/service-kit/thread'
import { ProcessingError, type RecordPosition } from '@naru/streams'
import { StepError } from '@naru/streams/internal'
import type { Remedy } from '../../engine/resume.ts'
import { SqlError } from '../../errors.ts'
import { isOutage, RecordError } from '../../topology/failure-policy.ts'
import { skipIdOf } from '../../topology/skips.ts'
import { codeOf } from '../http/error-body.ts'

/** The watchdog has stopped a query, which would exceed the limit again if it were restarted. */
export class QueryLimitError extends SqlError {
  /** The record that was being processed, if the query could still tell. */
  readonly record: RecordPosition | undefined

  constructor(reason: string, record?: RecordPosition) {
    const where = record && ` at offset ${record.offset} of ${record.topic}-${record.partition}`
    super('LIMIT_EXCEEDED', `The query was stopped${where ?? ''}, because ${reason}`)
    this.record = record
  }
}

/** A persistent query has held up its thread, and is to continue on the one for slow queries. */
export class EvictionError extends Error {
  override readonly name = 'EvictionError'
}

/** A message could not be cloned, so the other thread has not received it. */
export class CloneError extends Error {
  override readonly name = 'CloneError'
}

/** The thread of a job has ended. The job is not known to be at fault, and may be run again. */
export class ThreadLostError extends HttpError {
  /** Whether the watchdog ended the thread because of another job. */
  readonly hasCulprit: boolean

  constructor(reason: string, hasCulprit: boolean) {
    super(50300, `The thread of the query was ended, because ${reason}`)
    this.hasCulprit = hasCulprit
  }

  /** The same error for the client, which no longer leads to another attempt. */
  final(): HttpError {
    return new HttpError(this.errorCode, this.message)
  }
}

/** Structured cloning keeps neither the class of an error nor its fields. */
export interface EncodedError {
  readonly message: string
  readonly stack?: string | undefined
  readonly sql?: Pick<SqlError, 'code' | 'at' | 'hint'>
  readonly errorCode?: number | undefined
  readonly isAssertion?: boolean
  /** The record at fault, at which the query would fail again if it were restarted. */
  readonly record?: RecordPosition | undefined
  readonly remedy?: Remedy | undefined
}

/** An error of another thread. */
export type RemoteError = Error & Pick<EncodedError, 'record' | 'remedy'>

function remedyOf(error: Error): Remedy | undefined {
  if (error instanceof StepError && error.isSkippable)
    return isOutage(error.cause) ? undefined : { skip: skipIdOf(error) }
  const cause = error instanceof ProcessingError ? error.cause : error
  return cause instanceof RecordError ? { skip: undefined } : undefined
}

export function encodeError(error: unknown): EncodedError {
  if (!(error instanceof Error)) return { message: String(error) }
  const { message, stack } = error
  if (error instanceof SqlError)
    return { message, sql: { code: error.code, at: error.at, hint: error.hint } }
  const record =
    error instanceof ProcessingError && !isOutage(error.cause)
      ? { topic: error.topic, partition: error.partition, offset: error.offset }
      : undefined
  return {
    message,
    stack,
    record,
    remedy: remedyOf(error),
    errorCode: codeOf(error),
    isAssertion: isAssertionFailure(error),
  }
}

export function decodeError(encoded: EncodedError): RemoteError {
  const { message, stack = message, sql, errorCode, record, remedy } = encoded
  if (sql !== undefined) return new SqlError(sql.code, message, sql)
  if (encoded.isAssertion) return Object.assign(new AssertionError(message), { stack })
  const error = errorCode === undefined ? new Error(message) : new HttpError(errorCode, message)
  return Object.assign(error, { stack, record, remedy })
}
