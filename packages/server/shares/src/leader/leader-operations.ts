/** The inter-broker operations of the leaders of share-partitions. */
import type { MetadataRuntime } from '@naru/consensus'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { int32, int64, string, struct, uuid } from '@naru/protocol'
import type { LeaderChannel } from '../leader-channel.ts'
import type { SharePartitionId } from '../ports.ts'
import { lineageType } from '../state/state-operations.ts'
import type { SharePartitions } from './share-partitions.ts'

export type LeaderOperations = ReturnType<typeof registerLeaderOperations>

const partitionId = { topicId: uuid, partition: int32 }
const messageBytes = 160

export function registerLeaderOperations(
  channel: LeaderChannel,
  metadata: Pick<MetadataRuntime, 'image'>,
  local: () => Pick<SharePartitions, 'locate' | 'resume'>,
) {
  const route = ({ topicId, partition }: SharePartitionId): number | KafkaError => {
    const leader = metadata.image.topicsById.get(topicId)?.partitions[partition]?.leader ?? -1
    return leader < 0 ? kafkaErrors.LEADER_NOT_AVAILABLE : leader
  }
  return {
    locate: channel.register({
      name: 'locateShareOffset',
      request: struct({ ...partitionId, startOffset: int64 }),
      response: lineageType,
      sizeOf: () => messageBytes,
      route,
      handle: (request) => local().locate(request),
    }),
    resume: channel.register({
      name: 'resumeDeadLetters',
      request: struct({ ...partitionId, groupId: string, principal: string }),
      sizeOf: ({ groupId }) => messageBytes + groupId.length,
      route,
      handle: async (request) => local().resume(request),
    }),
  }
}
