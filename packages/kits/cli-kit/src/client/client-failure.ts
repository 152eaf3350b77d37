import { NaruError, type NaruErrorCode } from '@naru/client'
import { formatAddress } from '@naru/client/internal'
import type { NaruErrorName } from '@naru/model'
import { ScalingError } from '@naru/scaling/error'
import { exitCodes } from '../exit-codes.ts'
import { Failure } from '../failure.ts'

const exitCodeByError: Partial<Record<NaruErrorCode, number>> = {
  NARU_INVALID: exitCodes.usage,
  NARU_UNREACHABLE: exitCodes.unreachable,
  NARU_NOT_KAFKA: exitCodes.unreachable,
  NARU_TIMEOUT: exitCodes.timedOut,
}

const reasons: Record<Exclude<NaruErrorCode, 'NARU_BROKER'>, NaruErrorName> = {
  NARU_INVALID: 'USAGE',
  NARU_UNREACHABLE: 'CONNECTION_LOST',
  NARU_NOT_KAFKA: 'NOT_KAFKA',
  NARU_AUTHENTICATION: 'AUTHENTICATION_FAILED',
  NARU_TIMEOUT: 'REQUEST_TIMEOUT',
  NARU_CLOSED: 'CLOSED',
  NARU_UNSUPPORTED: 'UNSUPPORTED_API',
  NARU_OVERLOADED: 'OVERLOADED',
}

/**
 * Maps a client error to a "Cannot `operation`" failure, and a `ScalingError` to a failure with its
 * own message. Other errors are returned unchanged.
 */
export function clientFailure(
  error: unknown,
  { operation, bootstrap }: { operation: string; bootstrap: Bootstrap },
): unknown {
  if (error instanceof ScalingError)
    return new Failure(error.reason, error.message, { hint: error.hint, cause: error })
  if (!NaruError.is(error)) return error
  const isTimeout = error.kafka?.name === 'REQUEST_TIMED_OUT'
  const exitCode = isTimeout
    ? exitCodes.timedOut
    : (exitCodeByError[error.code] ?? exitCodes.failed)
  const options = {
    exitCode,
    where: formatLocation(error, bootstrap),
    hint: error.hint,
    cause: error,
  }
  if (error.kafka !== undefined && error.code !== 'NARU_AUTHENTICATION')
    return new Failure(error.kafka, error.message, options)
  if (error.code === 'NARU_BROKER') return error
  const reason = error.reason ?? reasons[error.code]
  const hint = reason === 'CONNECTION_REFUSED' ? connectionRefusedHint(bootstrap) : error.hint
  return new Failure(reason, `Cannot ${operation}: ${error.message}`, { ...options, hint })
}

/** The bootstrap address and the source it was read from. */
export interface Bootstrap {
  readonly text: string
  readonly source: string
}

/** The {@link Bootstrap.source} of an address that the user has not chosen. */
export const defaultSource = 'the default'

function connectionRefusedHint({ source }: Bootstrap): string {
  return source === defaultSource
    ? '`naru dev` starts a cluster at these addresses; use -b HOST:PORT for another cluster'
    : 'Start the brokers, or correct the address. A broker listens only once it has found a controller; its log says what it waits for'
}

function formatLocation({ address }: NaruError, { text, source }: Bootstrap): string {
  const cluster = `${text} (${source})`
  if (
    address === undefined ||
    text.split(',').some((entry) => entry.trim() === formatAddress(address))
  )
    return cluster
  return `broker ${formatAddress(address)}, discovered via ${cluster}`
}
