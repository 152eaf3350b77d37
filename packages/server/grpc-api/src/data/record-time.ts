import { agreedClock, type Clock, type ClusterTime } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import type { RecordRanges } from '@naru/records'

export type RecordTime = Pick<ClusterTime, 'recordTimeMs'>

/** The clock that dates records without a timestamp. Without a majority, it is the latest one. */
export function datingClock(ports: {
  readonly clock: Clock
  readonly clusterTime: RecordTime
}): Clock {
  const { clock, clusterTime } = ports
  return agreedClock(clock, { agreedTimeMs: () => clusterTime.recordTimeMs() ?? clock.now() })
}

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
