import { NaruError } from '@naru/client'
import { isError, type KafkaError } from '@naru/model'

export const failbackGuide = 'docs/guides/RECOVERY.md#failback'

/** The source or the copy no longer continues what was copied, so no retry can succeed. */
export class DivergenceError extends Error {
  override readonly name = 'DivergenceError'

  constructor(reason: string) {
    super(`${reason}. To copy the topic again, delete it on the target`)
  }
}

export function recreatedError(topic: string): DivergenceError {
  return new DivergenceError(`Source topic ${topic} was deleted and recreated`)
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
