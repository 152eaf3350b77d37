import type { PartitionStorage, StorageAdmin } from '@naru/admin'
import { isError } from '@naru/model'
import type { PartitionStorage as PartitionMessage } from '@naru/proto/admin'
import type { Service } from '../calls/service.ts'
import { nodeIdOf } from '../data/topic-message.ts'
import type { AdminFor } from './local-admin.ts'
import { offsetRangeMessage } from './restore-message.ts'

export type StorageInspector = Pick<StorageAdmin, 'status' | 'verify' | 'listDeleted'>

export function storageService(
  storage: StorageInspector,
  adminFor: AdminFor,
): Service<'naru.admin.v1.StorageService'> {
  return {
    name: 'naru.admin.v1.StorageService',
    unary: {
      GetStorageStatus: async ({ topic }) => {
        const status = await storage.status(topic)
        if (isError(status)) return status
        return {
          ...status,
          partitions: status.partitions.map(partitionMessage),
          requests: status.requests.map((requests) => ({
            kind: requests.kind,
            count: String(requests.count),
            failures: String(requests.failures),
            bytes: String(requests.bytes),
            perMonth: String(requests.perMonth),
            throttledMs: String(requests.throttledMs),
          })),
        }
      },
      RepairStorage: async (request, call) => {
        const skip = request.skip.map(({ startOffset, endOffset }) => {
          return { startOffset: BigInt(startOffset), endOffset: BigInt(endOffset) }
        })
        const repair = await adminFor(call).repairStorage({ ...request, skip })
        if (isError(repair)) return repair
        return {
          objectCount: repair.objectCount,
          reuploaded: repair.reuploaded.map(offsetRangeMessage),
          skipped: repair.skipped.map(offsetRangeMessage),
        }
      },
      ReplaceStore: async (request, call) => (await adminFor(call).replaceStore(request)) ?? {},
      ListDeletedTopics: async ({ topic }) => {
        const deleted = await storage.listDeleted(topic)
        if (isError(deleted)) return deleted
        const topics = deleted.topics.map(({ isRestoring, ...entry }) => ({
          ...entry,
          deletedAtMs: String(entry.deletedAtMs),
          expiresAtMs: String(entry.expiresAtMs),
          restoring: isRestoring,
        }))
        return { ...deleted, topics, deleteDelayMs: String(deleted.deleteDelayMs) }
      },
      EraseDeletedTopic: async ({ topic, topicId }, call) =>
        (await adminFor(call).eraseDeletedTopic(topic, topicId)) ?? {},
    },
    streams: {
      async *VerifyStorage({ topic, deep }, { caller, signal }) {
        const options = { isDeep: deep, principal: caller.context.principal, signal }
        for await (const result of storage.verify(topic, options))
          yield isError(result) ? result : { ...result, sizeBytes: String(result.sizeBytes) }
      },
    },
  }
}

function partitionMessage(status: PartitionStorage): PartitionMessage {
  const { topic, partition, leader, state, reason, ...numbers } = status
  const known = Object.entries(numbers).filter(([, value]) => value >= 0n)
  const fields = Object.fromEntries(known.map(([name, value]) => [name, String(value)]))
  return { ...fields, topic, partition, leaderId: nodeIdOf(leader), state, reason }
}
