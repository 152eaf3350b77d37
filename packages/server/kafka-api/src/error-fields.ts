import { type KafkaError, kafkaErrors } from '@naru/model'

/** The error code and message fields common to most responses. */
export function errorFields(rejection: KafkaError | undefined): {
  errorCode: number
  errorMessage: string | null
} {
  if (rejection === undefined) return { errorCode: kafkaErrors.NONE.code, errorMessage: null }
  return { errorCode: rejection.code, errorMessage: rejection.message }
}
