/** Converts changed partitions to records. Uses the compact one if only the state has changed. */
import type { PartitionImage, PartitionState } from '../partition-image.ts'
import type { MetadataRecord } from './records.ts'

export interface ChangedPartition {
  readonly before: PartitionImage
  readonly after: PartitionImage
}

/** Preserves the order of the changes. Consecutive changes of a topic share a record. */
export function partitionRecords(changes: readonly ChangedPartition[]): MetadataRecord[] {
  const records: MetadataRecord[] = []
  let topicId = ''
  let states: PartitionState[] = []
  for (const { before, after } of changes) {
    if (!isStateChange(before, after)) {
      records.push({ type: 'partition', ...after })
      topicId = ''
      continue
    }
    if (after.topicId !== topicId) {
      topicId = after.topicId
      states = []
      records.push({ type: 'partitionStates', topicId, partitions: states })
    }
    states.push(after)
  }
  return records
}

/** Whether only the state differs. Unchanged fields are the same objects. */
function isStateChange(before: PartitionImage, after: PartitionImage): boolean {
  return (
    after.replicas === before.replicas &&
    after.directories === before.directories &&
    after.minIsr === before.minIsr &&
    after.isFlushed === before.isFlushed &&
    after.isRecovering === before.isRecovering &&
    after.electionCause === before.electionCause &&
    after.addingReplicas === before.addingReplicas &&
    after.removingReplicas === before.removingReplicas &&
    after.removedReplicas === before.removedReplicas
  )
}
