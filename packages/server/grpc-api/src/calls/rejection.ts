import { kafkaErrors } from '@naru/model'
import type { CallError } from './error-map.ts'

/** A handler result that ends the call with an error status. */
export class Rejection {
  readonly reason: CallError

  constructor(reason: CallError) {
    this.reason = reason
  }
}

/** Rejects a request because of an invalid field, identified by its proto name. */
export function invalidField(field: string, message: string): Rejection {
  return new Rejection({ error: kafkaErrors.INVALID_REQUEST, message, field })
}
