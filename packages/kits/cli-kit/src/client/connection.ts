import { TransportError } from '@naru/base'
import { type Client, type ConnectOptions, connect, NaruError, type TopicView } from '@naru/client'
import { brokerError, textErrorLog } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { keepAlive } from '@naru/platform'
import { warn } from '../output/style.ts'
import type { OptionsOf } from '../program/options.ts'
import type { clientCommand } from '../program/result-command.ts'
import { suggestion } from '../suggestion.ts'
import type { ConfirmationOptions } from '../terminal/confirmation.ts'
import { bootstrapOf } from './addresses.ts'
import { clientConfig } from './client-config.ts'
import { clientFailure } from './client-failure.ts'

export interface ConnectionOptions extends OptionsOf<typeof clientCommand> {
  /** A shorter timeout for each request. The first connection may still take `timeout`. */
  readonly requestMs?: number
  /** Total retry time per call. Defaults to half of the request timeout. */
  readonly retryMs?: number
}

/** Options of mutating commands. */
export type ChangeOptions = ConnectionOptions & ConfirmationOptions

/** The `onError` of a command's client: prints warnings, at a bounded rate. */
export const warnOfError: NonNullable<ConnectOptions['onError']> = textErrorLog(
  (summary, details) => warn(summary, details.join('\n') || undefined),
).report

/**
 * Runs a command with a connected client. Errors are reported as "Cannot `operation`"; the command
 * can apply the same mapping to partial failures with `asFailure`.
 */
export async function withClient<T>(
  options: ConnectionOptions,
  operation: string,
  command: (client: Client, asFailure: (error: unknown) => unknown) => Promise<T>,
): Promise<T> {
  const bootstrap = bootstrapOf(options)
  const asFailure = (error: unknown) => clientFailure(error, { operation, bootstrap })
  const { timeout, requestMs = timeout } = options
  using _ = keepAlive()
  try {
    await using client = await connectWithin(timeout, bootstrap.text, {
      ...clientConfig(options).security(),
      clientId: 'naru-cli',
      onError: warnOfError,
      requestTimeoutMs: requestMs,
      retryTimeoutMs: options.retryMs ?? requestMs / 2,
    })
    return await command(client, asFailure)
  } catch (error) {
    throw asFailure(error)
  }
}

/** Repeats an attempt that has timed out. The next one continues its lookup of the host. */
async function connectWithin(
  timeoutMs: number,
  addresses: string,
  options: ConnectOptions & { readonly requestTimeoutMs: number },
): Promise<Client> {
  try {
    return await connect(addresses, options)
  } catch (error) {
    const remainingMs = timeoutMs - options.requestTimeoutMs
    if (!hasTimedOut(error) || remainingMs <= 0) throw error
    return connectWithin(remainingMs, addresses, options)
  }
}

/** Whether the connection to any of the addresses has timed out. */
function hasTimedOut(error: unknown): boolean {
  if (error instanceof TransportError) return error.code === 'ETIMEDOUT'
  if (error instanceof AggregateError) return error.errors.some(hasTimedOut)
  return NaruError.is(error) && hasTimedOut(error.cause)
}

/** Describes a topic. Throws with a spelling suggestion if it does not exist. */
export async function requireTopic(
  { admin }: Client,
  name: string,
  operation: string,
): Promise<TopicView> {
  const metadata = await admin.findTopic(name)
  if (metadata !== undefined) return metadata
  const names = (await admin.listTopics()).map((topic) => topic.name)
  const details = { message: `topic ${name} does not exist`, hint: unknownTopicHint(name, names) }
  throw brokerError(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, operation, details)
}

export function checkPartition(
  { name, partitions }: TopicView,
  partition: number | undefined,
  operation: string,
): void {
  if (partition === undefined || partitions.some((entry) => entry.partition === partition)) return
  const message = `${name} has no partition ${partition}`
  const hint = `Topic ${name} has partitions 0 to ${partitions.length - 1}`
  throw brokerError(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, operation, { message, hint })
}

export function unknownTopicHint(name: string, names: readonly string[]): string {
  const isEmpty = names.length === 0
  const noTopicsHint = `No topics found; create one with naru topic create ${name}`
  return suggestion(
    name,
    names,
    isEmpty ? noTopicsHint : '`naru topic list` lists the existing topics',
  )
}
