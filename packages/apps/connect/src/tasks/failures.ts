import { NaruError, TransactionError } from '@naru/client'
import { ConnectError } from '@naru/connect-api'

const maxTraceLength = 8192
const maxCauses = 4

/** Between the attempts of a sink at a table that is set aside. */
export const trialBackoff = { initialMs: 1000, maxMs: 30_000 }

/** Whether a restart from the committed offsets may succeed without an operator. */
export function isTransient(error: unknown): boolean {
  // By name, because a plugin may have its own copy of the API.
  if (error instanceof Error && error.name === 'RetriableError') return true
  if (!NaruError.is(error)) return false
  if (error.kafka === undefined) return recoverableCodes.includes(error.code)
  const isUnknownCommit = error instanceof TransactionError && error.kind === 'unknown-commit'
  return error.kafka.retriable || isUnknownCommit || recoverableErrors.includes(error.kafka.name)
}

const recoverableCodes: readonly string[] = ['NARU_UNREACHABLE', 'NARU_TIMEOUT', 'NARU_OVERLOADED']

/** The producer or the group membership is gone, and a new one resumes safely. */
const recoverableErrors: readonly string[] = [
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'INVALID_TXN_STATE',
  'TRANSACTION_ABORTABLE',
  'UNKNOWN_PRODUCER_ID',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'REBALANCE_IN_PROGRESS',
]

/** What happened, what to do and the causes. Only an unexpected error includes its stack. */
export function traceOf(error: unknown, redact: (text: string) => string): string {
  const isExpected = error instanceof ConnectError || NaruError.is(error)
  const { hint, stack } = (error ?? {}) as Partial<ConnectError>
  const lines = [isExpected || hint ? String(error) : (stack ?? String(error))]
  if (hint && !(error instanceof TransactionError)) lines.push(`Hint: ${hint}`)
  let cause = error
  for (let depth = 0; depth < maxCauses && cause instanceof Error && cause.cause; depth++) {
    cause = cause.cause
    if (!lines[0]?.includes(messageOf(cause))) lines.push(`Caused by: ${cause}`)
  }
  return redact(lines.join('\n')).slice(0, maxTraceLength)
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
