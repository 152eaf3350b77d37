/** The metadata that remains of a deleted tiered topic. See `../topics/retained-logs.ts`. */
import {
  array,
  int16,
  int32,
  int64,
  nullableStruct,
  string,
  struct,
  tagged,
  uuid,
} from '@naru/protocol'

export const configList = array(struct({ name: string, value: string }))

/** What a restore of a deleted topic needs besides its objects. Times are in epoch milliseconds. */
const retainedTopic = struct({
  deletedAtMs: int64,
  expiresAtMs: int64,
  partitions: int32,
  replicationFactor: int16,
  configs: configList,
  /** The log start offsets that the manifests may lack. */
  startOffsets: array(struct({ partition: int32, startOffset: int64, leaderEpoch: int32 })),
})

export const deletedRemoteLog = struct({
  remoteLogId: string,
  topicId: uuid,
  topic: string,
  /**
   * Null once the objects may be deleted. Set only from `naru.version` 15 on, because older brokers
   * ignore the field and would delete the objects at once.
   */
  retained: tagged(0, 0, nullableStruct(retainedTopic), null),
})
