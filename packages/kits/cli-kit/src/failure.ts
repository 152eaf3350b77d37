/** User-facing errors: a message, a location, a hint and a code that `naru errors` explains. */
import { styleText } from 'node:util'
import { type ConfigError, type KafkaError, type NaruErrorName, naruErrors } from '@naru/model'
import { exitCodes } from './exit-codes.ts'
import { escapeIndented, escapeLine } from './output/escape.ts'

interface FailureOptions {
  readonly exitCode?: number
  readonly where?: string | undefined
  readonly hint?: string | undefined
  /** The work that a multi-step command completed before it failed. */
  readonly outcome?: string | undefined
  readonly cause?: unknown
}

export class Failure extends Error {
  override readonly name = 'Failure'
  /** `NARU-…`, or `KAFKA-` followed by the protocol error code. */
  readonly code: string
  readonly reason: string
  readonly exitCode: number
  readonly where: string | undefined
  readonly hint: string | undefined
  readonly outcome: string | undefined
  readonly #kind: NaruErrorName | KafkaError
  /**
   * Set if the command's JSON document already includes this failure, to avoid a second document.
   */
  isInDocument = false

  constructor(kind: NaruErrorName | KafkaError, message: string, options: FailureOptions = {}) {
    super(message, { cause: options.cause })
    const entry = typeof kind === 'string' ? naruErrors[kind] : kafkaEntry(kind)
    this.#kind = kind
    this.code = entry.code
    this.reason = entry.name
    this.exitCode = options.exitCode ?? exitCodes.failed
    this.where = options.where
    this.hint = options.hint ?? entry.remedy
    this.outcome = options.outcome
  }

  /** Returns a copy with a different message and context. */
  withMessage(message: string, options: Omit<FailureOptions, 'exitCode' | 'cause'>): Failure {
    const { exitCode, where, hint, outcome, cause } = this
    return new Failure(this.#kind, message, { exitCode, where, hint, outcome, cause, ...options })
  }

  toJSON(): Record<string, string> {
    const { code, reason, message, where, hint, outcome } = this
    const fields = { code, reason, message, where, hint, outcome, docs: `naru errors ${code}` }
    const parts = Object.entries(fields).filter(
      (part): part is [string, string] => part[1] !== undefined,
    )
    return Object.fromEntries(parts)
  }
}

/** The failures of several names, which the command's JSON output already includes. */
export class ReportedFailures extends AggregateError {
  declare readonly errors: Failure[]
  readonly exitCode: number

  constructor(failures: readonly Failure[], exitCode: number) {
    super(failures, failures.map(({ message }) => message).join('; '))
    this.exitCode = exitCode
  }
}

/** Creates an error for invalid command-line usage. */
export function usageError(message: string, hint?: string): Failure {
  return new Failure('USAGE', message, { exitCode: exitCodes.usage, hint })
}

const configReasons = {
  'NARU-CFG-001': 'UNKNOWN_KEY',
  'NARU-CFG-002': 'UNSUPPORTED_CONFIG',
  'NARU-CFG-003': 'INVALID_SETTING',
} as const

export function configFailure(error: ConfigError): Failure {
  const { message, code, hint } = error
  const options = { exitCode: exitCodes.usage, hint, cause: error }
  return new Failure(configReasons[code], message, options)
}

/** Formats a failure for stderr. */
export function failureText({ message, where, hint, outcome, code }: Failure): string {
  const cross = styleText('red', '✗', { stream: process.stderr })
  // A line break in a broker's error is part of a name. A service may quote a statement.
  const escapeMessage = code.startsWith('KAFKA-') ? escapeLine : escapeIndented
  const lines = [`${cross} ${escapeMessage(message)}`]
  if (where !== undefined) lines.push(`  where: ${escapeLine(where)}`)
  if (outcome !== undefined) lines.push(`  done: ${escapeLine(outcome)}`)
  if (hint !== undefined) lines.push(`  hint: ${escapeIndented(hint)}`)
  lines.push(`  code: ${code}   docs: naru errors ${code}`)
  return `${lines.join('\n')}\n`
}

/** Hints for common Kafka errors. */
const kafkaRemedies: Partial<Record<string, string>> = {
  BROKER_ID_NOT_REGISTERED: '`naru broker list` lists the registered brokers',
  CLUSTER_AUTHORIZATION_FAILED: '`naru acl check` shows which rule denies the operation',
  CORRUPT_MESSAGE:
    '`naru cluster health` names damaged offsets, and `naru storage verify` lists lost objects',
  DUPLICATE_VOTER: '`naru quorum status` shows the voters',
  ELECTION_NOT_NEEDED: '`naru quorum status` shows the current leader',
  GROUP_ID_NOT_FOUND: '`naru group list` lists the existing groups',
  GROUP_SUBSCRIBED_TO_TOPIC: 'Stop the group members that subscribe to the topic first',
  INVALID_CONFIG: 'docs/reference/CONFIG.md lists all configs and their valid values',
  INVALID_PARTITIONS: '--partitions must be >= 1',
  INVALID_REPLICATION_FACTOR:
    '--replicas must not exceed the number of brokers; the shards of a host count as one',
  INVALID_TOPIC_EXCEPTION:
    'Use another name: one that is not reserved or taken, of 1 to 249 letters, digits, dots, underscores and hyphens',
  INVALID_TIMESTAMP: 'Check for clock skew between this machine and the broker',
  MESSAGE_TOO_LARGE:
    'Raise max.message.bytes of the topic (naru topic set), or send smaller batches',
  NON_EMPTY_GROUP: 'Stop the group members first; `naru group members NAME` lists them',
  NOT_ENOUGH_REPLICAS: 'Restore the offline replicas, or lower min.insync.replicas of the topic',
  OFFSET_OUT_OF_RANGE: '`naru topic describe NAME` shows the offset range of each partition',
  REQUEST_TIMED_OUT:
    'Run `naru cluster health`, and check whether the request was applied before retrying',
  TOPIC_ALREADY_EXISTS:
    'Inspect the topic with `naru topic describe NAME`, or alter it with `naru topic set`',
  TRANSACTIONAL_ID_NOT_FOUND: '`naru txn list` lists the transactional ids',
  UNKNOWN_TOPIC_OR_PARTITION: '`naru topic list` lists the existing topics',
  VOTER_NOT_FOUND: '`naru quorum status` shows the voters',
}

export function kafkaEntry(error: KafkaError): { code: string; name: string; remedy?: string } {
  const retryHint = error.retriable ? 'This error is retriable; try again' : undefined
  const remedy = kafkaRemedies[error.name] ?? retryHint
  const entry = { code: `KAFKA-${error.code}`, name: error.name }
  return remedy === undefined ? entry : { ...entry, remedy }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
