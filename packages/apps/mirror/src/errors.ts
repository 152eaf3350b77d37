import { NaruError } from '@naru/client'
import { isError, type KafkaError } from '@naru/model'
import type { Link } from './store.ts'

export const failbackGuide = 'docs/guides/MIRRORING.md#failback'

/** The source or the copy no longer continues what was copied, so no retry can succeed. */
export class DivergenceError extends Error {
  override readonly name = 'DivergenceError'

  readonly reason: string

  /** The target of a rollback is the original, so deleting it is no remedy. */
  constructor(reason: string, link?: Link) {
    const remedy = link?.forks
      ? 'Kafka keeps what has been copied'
      : 'To copy the topic again, delete it on the target'
    super(`${reason}. ${remedy}`)
    this.reason = reason
  }
}

export function recreatedError(link: Link): DivergenceError {
  return new DivergenceError(`Source topic ${link.topic} was deleted and recreated`, link)
}

export function deletedError(topic: string): Error {
  return new Error(`Target topic ${topic} was deleted`)
}

export function hasKafkaError(error: unknown, expected: KafkaError): boolean {
  return NaruError.is(error) && isError(error.kafka, expected)
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
