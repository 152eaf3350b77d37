/** Encodes records of `__consumer_offsets` in Kafka's formats, which its tools can read. */
import { decodeGroupRecord, encodeGroupRecord, type StoredGroupRecord } from '@naru/protocol'
import { fromStoredConsumerRecord, toStoredConsumerRecord } from './consumer/index.ts'
import type { GroupRecord } from './records.ts'
import { fromStoredShareRecord, toStoredShareRecord } from './share/index.ts'

export const groupRecordCodec = {
  encode: (record: GroupRecord) => encodeGroupRecord(toStored(record)),

  /** Undefined for unknown records. */
  decode(key: Buffer, value: Buffer | null): GroupRecord | undefined {
    const stored = decodeGroupRecord({ key, value })
    return stored === undefined ? undefined : fromStored(stored)
  },

  idOf: ({ groupId }: GroupRecord) => groupId,

  showsUse: ({ type, value }: GroupRecord) => type === 'consumerMember' && value !== null,
}

function toStored(record: GroupRecord): StoredGroupRecord {
  const { groupId: group } = record
  if (record.type === 'classicGroup') {
    return { type: 'groupMetadata', key: { group }, value: record.value }
  }
  if (record.type !== 'offset')
    return record.isShareGroup ? toStoredShareRecord(record) : toStoredConsumerRecord(record)
  const { topic, partition } = record
  return { type: 'offsetCommit', key: { group, topic, partition }, value: record.value }
}

function fromStored(stored: StoredGroupRecord): GroupRecord | undefined {
  switch (stored.type) {
    case 'groupMetadata':
      return { type: 'classicGroup', groupId: stored.key.group, value: stored.value }
    case 'offsetCommit': {
      const { group: groupId, topic, partition } = stored.key
      return { type: 'offset', groupId, topic, partition, value: stored.value }
    }
    default:
      return fromStoredConsumerRecord(stored) ?? fromStoredShareRecord(stored)
  }
}
