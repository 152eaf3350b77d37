/** The records of `__consumer_offsets`, byte-compatible with Apache Kafka and its tools. */
import { ByteReader } from '@naru/base'
import type { VersionedMessage } from '../versioned-message.ts'
import * as classic from './classic-groups.ts'
import * as consumer from './consumer-groups.ts'
import * as share from './share-groups.ts'

/** A record type's schemas and the value version to write, which matches Kafka 4.3. */
interface Kind<K, V> {
  readonly key: VersionedMessage<K>
  readonly value: VersionedMessage<V>
  readonly version: number
}

function kind<K, V>(
  key: VersionedMessage<K>,
  value: VersionedMessage<V>,
  version = value.definition.versions[1],
): Kind<K, V> {
  return { key, value, version }
}

const kinds = {
  offsetCommit: kind(classic.offsetCommitKey, classic.offsetCommitValue),
  groupMetadata: kind(classic.groupMetadataKey, classic.groupMetadataValue, 3),
  consumerGroupMetadata: kind(consumer.metadataKey, consumer.metadataValue),
  consumerGroupPartitionMetadata: kind(
    consumer.partitionMetadataKey,
    consumer.partitionMetadataValue,
  ),
  consumerGroupMemberMetadata: kind(consumer.memberMetadataKey, consumer.memberMetadataValue),
  consumerGroupTargetAssignmentMetadata: kind(
    consumer.targetMetadataKey,
    consumer.targetMetadataValue,
  ),
  consumerGroupTargetAssignmentMember: kind(consumer.targetMemberKey, consumer.targetMemberValue),
  consumerGroupCurrentMemberAssignment: kind(
    consumer.currentAssignmentKey,
    consumer.currentAssignmentValue,
  ),
  consumerGroupRegularExpression: kind(
    consumer.regularExpressionKey,
    consumer.regularExpressionValue,
  ),
  shareGroupMemberMetadata: kind(share.memberMetadataKey, share.memberMetadataValue),
  shareGroupMetadata: kind(share.metadataKey, share.metadataValue),
  shareGroupTargetAssignmentMetadata: kind(share.targetMetadataKey, share.targetMetadataValue),
  shareGroupTargetAssignmentMember: kind(share.targetMemberKey, share.targetMemberValue),
  shareGroupCurrentMemberAssignment: kind(share.currentAssignmentKey, share.currentAssignmentValue),
}

type Kinds = typeof kinds
type RecordOf<T extends keyof Kinds> =
  Kinds[T] extends Kind<infer K, infer V>
    ? {
        readonly type: T
        readonly key: K
        /** Null is a tombstone. */
        readonly value: V | null
      }
    : never

export type StoredGroupRecord = { [T in keyof Kinds]: RecordOf<T> }[keyof Kinds]

export interface KeyAndValue {
  readonly key: Buffer
  readonly value: Buffer | null
}

export function encodeGroupRecord({ type, key, value }: StoredGroupRecord): KeyAndValue {
  const { key: keys, value: values, version } = kinds[type] as Kind<unknown, unknown>
  return {
    key: keys.encode(keys.definition.versions[1], key),
    value: value === null ? null : values.encode(version, value),
  }
}

/** A key's version is the type of its record. */
const kindsByRecordType = new Map(
  Object.entries(kinds).flatMap(([type, kind]) => {
    const [first, last] = kind.key.definition.versions
    return Array.from(
      { length: last - first + 1 },
      (_, i) => [first + i, { type, ...kind }] as const,
    )
  }),
)

/** Returns undefined for unsupported record types, such as those of streams groups. */
export function decodeGroupRecord(stored: KeyAndValue): StoredGroupRecord | undefined {
  const kind = kindsByRecordType.get(new ByteReader(stored.key).int16())
  if (kind === undefined) return undefined
  return {
    type: kind.type,
    key: kind.key.decode(stored.key),
    value: stored.value === null ? null : kind.value.decode(stored.value),
  } as StoredGroupRecord
}

/** All key and value schemas. */
export const groupRecordMessages = Object.values(kinds).flatMap(({ key, value }) => [key, value])
