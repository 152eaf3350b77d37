// KIP-700. Versions: 1 endpoint type (KIP-919); 2 fenced brokers (KIP-1073).
import { defineApi } from '../api.ts'
import * as s from '../schema.ts'

/** Naru's own tags, far above those that Kafka assigns. */
const hostIdTag = 10_000
const shardIdTag = 10_001
const demotionsTag = 10_002
const includeSymptomsTag = 10_000
const dedicatedControllerIdTag = 10_000
const usesTieredStorageTag = 10_001
const symptomsTag = 10_002
const isHeldTag = 10_003
const retentionWarningsTag = 10_004
const pacingWarningsTag = 10_005

/** Why leaderships were moved away from a running broker, or from one of its log directories. */
const demotion = s.struct({ reason: s.string, directory: s.string })

export const describeClusterApi = defineApi({
  key: 60,
  name: 'DescribeCluster',
  versions: [0, 2],
  flexibleSince: 0,
  request: s.struct({
    includeClusterAuthorizedOperations: s.boolean,
    /** 1 brokers, 2 controllers. */
    endpointType: s.since(1, s.int8, 1),
    includeFencedBrokers: s.since(2, s.boolean, false),
    includeSymptoms: s.tagged(includeSymptomsTag, 2, s.boolean, false),
  }),
  response: s.struct({
    throttleTimeMs: s.int32,
    errorCode: s.int16,
    errorMessage: s.errorMessage,
    endpointType: s.since(1, s.int8, 1),
    clusterId: s.string,
    controllerId: s.int32,
    brokers: s.array(
      s.struct({
        brokerId: s.int32,
        host: s.string,
        port: s.int32,
        rack: s.nullableString,
        isFenced: s.since(2, s.boolean, false),
        hostId: s.tagged(hostIdTag, 2, s.nullableString, null),
        shardId: s.tagged(shardIdTag, 2, s.int32, 0),
        demotions: s.tagged(demotionsTag, 2, s.array(demotion), []),
      }),
    ),
    clusterAuthorizedOperations: s.int32,
    /** The active controller if it is no broker, in which case `controllerId` is any broker. */
    dedicatedControllerId: s.tagged(dedicatedControllerIdTag, 2, s.int32, -1),
    usesTieredStorage: s.tagged(usesTieredStorageTag, 2, s.boolean, false),
    /** Faults of disks, networks, logs or coordinators for which no broker has been demoted. */
    symptoms: s.tagged(symptomsTag, 2, s.array(s.string), []),
    /** Set while a restored cluster serves no records, until it has taken its object store over. */
    isHeld: s.tagged(isHeldTag, 2, s.boolean, false),
    /** With `includeSymptoms`: the queues that keep topics beyond their retention. */
    retentionWarnings: s.tagged(retentionWarningsTag, 2, s.array(s.string), []),
    /** With `includeSymptoms`: the leaders whose producers wait for a follower to catch up. */
    pacingWarnings: s.tagged(pacingWarningsTag, 2, s.array(s.string), []),
  }),
})
