import { NaruError } from '@naru/client'
import { isError, type KafkaError } from '@naru/model'
import type { Link } from './store.ts'

export const failbackGuide = 'docs/guides/MIRRORING.md#failback'

/**
 * The source's log and its copy on the target no longer agree, as after a truncation or the
 * recreation of a topic. No retry can succeed, so the message says what an operator can do.
 */
export class DivergenceError extends Error {
  override readonly name = 'DivergenceError'

  readonly reason: string

  /**
   * The usual remedy is to delete the copy. That advice must not be given in a rollback, which is
   * the only case in which `link.forks` is set. Its target is the user's original topic, so the
   * message only says that Kafka's records remain.
   */
  constructor(reason: string, link?: Link) {
    const remedy = link?.forks
      ? 'Kafka keeps what has been copied'
      : 'To copy the topic again, delete it on the target'
    super(`${reason}. ${remedy}`)
    this.reason = reason
  }
}

/** `offset` is how far a partition of the deleted topic was copied, if that is known. */
export function recreatedError(link: Link, offset?: bigint): DivergenceError {
  const loss = offset === undefined ? '' : `; any records from offset ${offset} on were not copied`
  return new DivergenceError(`Source topic ${link.topic} was deleted and recreated${loss}`, link)
}

export function deletedError(topic: string): Error {
  return new Error(`Target topic ${topic} was deleted`)
}

export function hasKafkaError(error: unknown, expected: KafkaError): boolean {
  return NaruError.is(error) && isError(error.kafka, expected)
}

/** Whether a cluster has denied a request, or does not support it. */
export function isDeniedOrUnsupported(error: unknown): boolean {
  if (!NaruError.is(error)) return false
  const name = error.kafka?.name ?? ''
  const isDenied = name.endsWith('_AUTHORIZATION_FAILED')
  return isDenied || name === 'UNSUPPORTED_VERSION' || error.code === 'NARU_UNSUPPORTED'
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
