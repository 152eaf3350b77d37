import { type KafkaError, kafkaErrors } from '@naru/model'

/** Rejects a request because of an invalid field, identified by its proto name. */
export function invalidField(field: string, message: string): KafkaError {
  return kafkaErrors.INVALID_REQUEST.withMessage(message).withDetails({ field })
}
