/** Maps errors of the internal Kafka client to call errors. */
import { GapError, type NaruError, type NaruErrorCode } from '@naru/client'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'

const kafkaErrorByClientCode: Readonly<Record<NaruErrorCode, KafkaError>> = {
  NARU_INVALID: kafkaErrors.INVALID_REQUEST,
  NARU_UNREACHABLE: kafkaErrors.NETWORK_EXCEPTION,
  NARU_NOT_KAFKA: kafkaErrors.UNKNOWN_SERVER_ERROR,
  NARU_TIMEOUT: kafkaErrors.REQUEST_TIMED_OUT,
  NARU_CLOSED: kafkaErrors.BROKER_NOT_AVAILABLE,
  NARU_UNSUPPORTED: kafkaErrors.UNSUPPORTED_VERSION,
  NARU_BROKER: kafkaErrors.UNKNOWN_SERVER_ERROR,
  NARU_AUTHENTICATION: kafkaErrors.BROKER_NOT_AVAILABLE,
  NARU_OVERLOADED: kafkaErrors.THROTTLING_QUOTA_EXCEEDED,
}

export function toKafkaError(error: NaruError): KafkaError {
  const { code, kafka = kafkaErrorByClientCode[code], message, outcome } = error
  if (error instanceof GapError) return kafka.withMessage(message).withDetails({ gap: error })
  // Many clients automatically retry transient errors, so an operation that may have been applied
  // must not be reported as one.
  const isIndeterminate =
    outcome === 'unknown' && !isError(kafka, kafkaErrors.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
  return (isIndeterminate ? kafkaErrors.REQUEST_TIMED_OUT : kafka).withMessage(message)
}
