import { isError, type KafkaError, kafkaErrors } from '@naru/model'

/** Before KIP-588, a fenced producer is reported as INVALID_PRODUCER_EPOCH. */
export function transactionErrorCode(
  error: KafkaError | undefined,
  supportsFenced: boolean,
): number {
  const isUnknownToClient = !supportsFenced && isError(error, kafkaErrors.PRODUCER_FENCED)
  return (isUnknownToClient ? kafkaErrors.INVALID_PRODUCER_EPOCH : (error ?? kafkaErrors.NONE)).code
}
