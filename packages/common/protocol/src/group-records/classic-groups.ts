import { zeroTopicId } from '@naru/model'
import * as s from '../schema.ts'
import { VersionedMessage } from '../versioned-message.ts'

/** Record type 0 dates from Kafka 0.8 and has the same key layout. */
export const offsetCommitKey = new VersionedMessage({
  name: 'OffsetCommitKey',
  versions: [0, 1],
  type: s.struct({ group: s.string, topic: s.string, partition: s.int32 }),
})

const offsetCommitFields = (expireTimestamp: s.Type<bigint>) =>
  s.struct({
    offset: s.int64,
    leaderEpoch: s.since(3, s.int32, -1),
    metadata: s.string,
    commitTimestamp: s.int64,
    expireTimestamp,
    topicId: s.tagged(0, 4, s.uuid, zeroTopicId),
  })

const kafkaExpireTimestamp = s.between(1, 1, s.int64, -1n)
/** An extension that Kafka skips. None of its versions has both this field and the topic id. */
const taggedExpireTimestamp = s.tagged(0x6e62, 4, s.int64, -1n)

// Versions: 1 explicit expire timestamp; 2 broker-controlled expiry; 3 leader epoch; 4 topic id.
export const offsetCommitValue = new VersionedMessage({
  name: 'OffsetCommitValue',
  versions: [0, 4],
  flexibleSince: 4,
  type: {
    resolve(version) {
      const expireTimestamp = version.isFlexible ? taggedExpireTimestamp : kafkaExpireTimestamp
      return offsetCommitFields(expireTimestamp).resolve(version)
    },
  },
})

export const groupMetadataKey = new VersionedMessage({
  name: 'GroupMetadataKey',
  versions: [2, 2],
  type: s.struct({ group: s.string }),
})

export const groupMetadataValue = new VersionedMessage({
  name: 'GroupMetadataValue',
  versions: [0, 4],
  flexibleSince: 4,
  type: s.struct({
    protocolType: s.string,
    generation: s.int32,
    protocol: s.nullableString,
    leader: s.nullableString,
    currentStateTimestamp: s.since(2, s.int64, -1n),
    members: s.array(
      s.struct({
        memberId: s.string,
        groupInstanceId: s.since(3, s.nullableString, null),
        clientId: s.string,
        clientHost: s.string,
        rebalanceTimeout: s.since(1, s.int32, -1),
        sessionTimeout: s.int32,
        subscription: s.bytes,
        assignment: s.bytes,
      }),
    ),
  }),
})
