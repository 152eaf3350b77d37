import {
  array,
  boolean,
  int16,
  int64,
  string,
  struct,
  tagged,
  uuid,
  type ValueOf,
} from '@naru/protocol'
import { sealedCodec } from '@naru/remote-log'

const restoredPartition = struct({
  startOffset: int64,
  endOffset: int64,
  /** The largest record timestamp in the last segment that has one, or -1. */
  lastTimestampMs: int64,
})

const restoredTopic = struct({
  topicId: uuid,
  name: string,
  /** A `RecordSource`. */
  source: string,
  replicationFactor: int16,
  previousReplicationFactor: int16,
  partitions: array(restoredPartition),
  /** `remote.log.copy.disable` was set, so the records may be of any age. */
  isCopyDisabled: tagged(0, 0, boolean, false),
})

const report = struct({
  previousClusterId: string,
  /** When the backup of the metadata last changed. */
  metadataTimestampMs: int64,
  topics: array(restoredTopic),
  /** The remote logs of topics that were tiered after that. They stay in the bucket. */
  unknownRemoteLogIds: array(string),
})

export type RestoredPartition = ValueOf<typeof restoredPartition>
export type RestoredTopic = ValueOf<typeof restoredTopic>
export type RestoreReport = ValueOf<typeof report>

export const reportCodec = sealedCodec<RestoreReport>(report)

/** A report is written once, when every manifest is taken over. Reruns continue from it. */
export function reportKey(ownerEpoch: number): string {
  return `backups/restores/${ownerEpoch}`
}
