/**
 * Maps fields of both protocols to what they mean, so that a value from one response can be used in
 * a request of another API. A field without a rule is its own role.
 */

/** Matched in order against `Api.field.subfield`. */
const rules: readonly (readonly [RegExp, string])[] = [
  [/^DescribeQuorum.*topicName$/, 'metadataTopic'],
  [/configs\.(name|key)$|\.(configurationKeys|keys)$/, 'configName'],
  [/updateMask\.paths$/, 'lastConfigName'],
  [/configs\.value$/, 'configValue'],
  [/protocols\.name$|\.serverAssignor$/, 'protocolName'],
  [/Operation\.name$/, 'operationName'],
  [/Features\.name$/, 'feature'],
  [/(listeners|headers)\.name$/, 'label'],
  [/\.(name|topics?|(subscribedT|t)opicNames?)$/, 'topic'],
  [/Share.*\.groupIds?$/, 'shareGroup'],
  [/^Share.*\.memberId$/, 'shareMemberId'],
  [/^Share.*\.memberEpoch$/, 'shareMemberEpoch'],
  [/^Share.*\.(first|last)Offset$/, 'acquiredOffset'],
  [/\.(groups?|groupIds?|groupsNames|coordinatorKeys)$|^FindCoordinator\.key$/, 'group'],
  [/^TxnOffsetCommit\.generationIdOrMemberEpoch$/, 'unset'],
  [/\.(generationId|generationIdOrMemberEpoch)$/, 'memberEpoch'],
  [/[tT]ransactionalIds?$/, 'transactionalId'],
  [/ProducerId$|\.producerIdFilters$/, 'producerId'],
  [/ProducerEpoch$/, 'producerEpoch'],
  [/\.groupInstanceId$/, 'instanceId'],
  [/\.(numPartitions|count)$|^(Create|Update)Topic\.partitions$/, 'partitionCount'],
  [/\.(partitions?|partitionIndex(es)?|index)$/, 'partition'],
  [/\.(brokerIds?|replicas|replicaIds|voterId)$/, 'nodeId'],
  [/\.(replicaId|currentLeaderEpoch|lastFetchedEpoch|retentionTimeMs)$/, 'unset'],
  [/(\.offset|Offset|\.highWatermark)$/, 'offset'],
  [/[mM]axBytes$/, 'maxBytes'],
  [/irectoryId$/, 'directoryId'],
  [/\.nextPageToken$/, 'pageToken'],
  [/^Create.*\.assignments$|\.(replicaState|forgottenTopicsData)$|^Tail\.cursor$/, 'usuallyEmpty'],
  [/^Consume\.start\.(processingTimeout|memberId|creditRecords)$/, 'usuallyEmpty'],
  [/^Receive\.start\.(processingTimeout|creditRecords)$/, 'usuallyEmpty'],
  [/^ConsumerGroupHeartbeat.*\.topicPartitions$/, 'memberAssignment'],
]

const cache = new Map<string, string>()

export function roleOf(path: string): string {
  let role = cache.get(path)
  if (role === undefined) {
    role = rules.find(([rule]) => rule.test(path))?.[1] ?? path.slice(path.lastIndexOf('.') + 1)
    cache.set(path, role)
  }
  return role
}
