import type { ClusterTime } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { RecordRanges } from '@naru/records'

export type RecordTime = Pick<ClusterTime, 'recordTimeMs'>

/** A broker with a wrong clock leaves records without a timestamp to the other brokers. */
export function rejectIfUndatable(
  { timestamps }: Pick<RecordRanges, 'timestamps'>,
  clusterTime: RecordTime,
): KafkaError | undefined {
  if (clusterTime.recordTimeMs() !== undefined || !timestamps.includes(undefined)) return undefined
  return kafkaErrors.BROKER_NOT_AVAILABLE.withMessage(
    "Cannot date records: the other brokers do not confirm this broker's clock. Retry through another broker, or set the records' timestamps",
  )
}
