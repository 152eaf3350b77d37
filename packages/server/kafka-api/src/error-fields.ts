import type { Rejection } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'

/** The error code and message fields common to most responses. */
export function errorFields(rejection: Rejection | undefined): {
  errorCode: number
  errorMessage: string | null
} {
  if (rejection === undefined) return { errorCode: kafkaErrors.NONE.code, errorMessage: null }
  return { errorCode: rejection.error.code, errorMessage: rejection.message }
}
