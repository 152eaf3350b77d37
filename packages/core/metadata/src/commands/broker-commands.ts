import {
  array,
  boolean,
  int16,
  int32,
  int64,
  nullableString,
  string,
  struct,
  tagged,
  uuid,
} from '@naru/protocol'
import {
  decideControlledShutdown,
  decideCordonedDirectories,
  decideDemotion,
  decideFence,
  decideOfflineDirectories,
  decideUnfence,
  decideUnregister,
} from '../brokers/brokers.ts'
import { decideLostReplicas, lossKinds } from '../brokers/lost-replicas.ts'
import { decideRegisterBroker, shutdownKinds } from '../brokers/registration.ts'
import { decideStorageStamps } from '../brokers/storage-stamps.ts'
import { enumeration } from '../enumeration.ts'
import { decideDirectoryAssignment } from '../partitions/directory-assignment.ts'
import { decideDivergedReplicas } from '../partitions/diverged-replicas.ts'
import { decideUnregisterController } from '../quorum/controllers.ts'
import { decidePendingVoter } from '../quorum/voter-replacement.ts'
import { demotion } from '../records/demotion-codec.ts'
import { decideConfirmDeletion } from '../topics/deletions.ts'
import { defineCommand } from './command-definition.ts'

const key = { nodeId: int32, brokerEpoch: int64 }

/** Broker lifecycle commands, submitted by brokers or by the controller. */
export const brokerCommands = {
  registerBroker: defineCommand({
    request: struct({
      nodeId: int32,
      incarnationId: uuid,
      metadataDirectory: uuid,
      clusterId: string,
      rack: nullableString,
      endpoints: array(struct({ listener: string, host: string, port: int32 })),
      directories: array(
        struct({
          directoryId: uuid,
          shutdownKind: enumeration(shutdownKinds),
          brokerEpoch: int64,
        }),
      ),
      features: array(struct({ name: string, min: int16, max: int16 })),
      /** Set by the controller, from its sessions. */
      isPreviousUnresponsive: boolean,
      hostId: tagged(0, 0, nullableString, null),
      shardId: tagged(1, 0, int32, 0),
    }),
    response: struct({ brokerEpoch: int64 }),
    isIdempotent: true,
    decide: decideRegisterBroker,
  }),
  /** `cause` appears in the event timeline. */
  fenceBroker: defineCommand({
    request: struct({ ...key, cause: string }),
    response: struct({}),
    isIdempotent: true,
    decide: decideFence,
  }),
  unfenceBroker: defineCommand({
    request: struct(key),
    response: struct({}),
    isIdempotent: true,
    decide: decideUnfence,
  }),
  controlledShutdown: defineCommand({
    request: struct(key),
    response: struct({ remaining: int32, transferable: int32 }),
    isIdempotent: true,
    decide: decideControlledShutdown,
  }),
  /** `cause` appears in the event timeline. */
  setDemotion: defineCommand({
    request: struct({ nodeId: int32, demotion, isDemoted: boolean, cause: string }),
    response: struct({}),
    isIdempotent: true,
    decide: decideDemotion,
  }),
  reportOfflineDirectories: defineCommand({
    request: struct({ ...key, directories: array(uuid) }),
    response: struct({}),
    isIdempotent: true,
    decide: decideOfflineDirectories,
  }),
  reportCordonedDirectories: defineCommand({
    request: struct({ ...key, directories: array(uuid) }),
    response: struct({}),
    isIdempotent: true,
    decide: decideCordonedDirectories,
  }),
  assignReplicaDirectory: defineCommand({
    request: struct({
      ...key,
      topicId: uuid,
      partition: int32,
      partitionEpoch: int32,
      directoryId: uuid,
    }),
    response: struct({}),
    isIdempotent: true,
    decide: decideDirectoryAssignment,
  }),
  reportLostReplicas: defineCommand({
    request: struct({
      ...key,
      /** The broker has not followed any leader yet under this registration. */
      isStarting: boolean,
      replicas: array(struct({ topicId: uuid, partition: int32, lost: enumeration(lossKinds) })),
    }),
    response: struct({
      replicas: array(struct({ topicId: uuid, partition: int32, isDiscarded: boolean })),
    }),
    isIdempotent: true,
    decide: decideLostReplicas,
  }),
  reportDivergedReplicas: defineCommand({
    request: struct({
      ...key,
      replicas: array(struct({ topicId: uuid, partition: int32, leaderEpoch: int32 })),
    }),
    response: struct({}),
    isIdempotent: true,
    decide: decideDivergedReplicas,
  }),
  /** Reports storage stamps. Commands are encoded by name, so this one keeps its earlier name. */
  reportStorageGenerations: defineCommand({
    request: struct({
      ...key,
      stamps: array(struct({ storageId: string, stamp: int64 })),
    }),
    response: struct({}),
    isIdempotent: true,
    decide: decideStorageStamps,
  }),
  unregisterBroker: defineCommand({
    request: struct({ nodeId: int32 }),
    response: struct({}),
    isIdempotent: false,
    decide: (image, { nodeId }, context) =>
      image.controllers.has(nodeId)
        ? decideUnregisterController(image, nodeId, context)
        : decideUnregister(image, nodeId, context),
  }),
  setPendingVoter: defineCommand({
    request: struct({ nodeId: int32, directoryId: uuid, isPending: boolean }),
    response: struct({}),
    isIdempotent: false,
    decide: decidePendingVoter,
  }),
  confirmDeletion: defineCommand({
    request: struct({
      nodeId: int32,
      deletions: array(struct({ topicId: uuid, partition: int32 })),
    }),
    response: struct({}),
    isIdempotent: true,
    decide: decideConfirmDeletion,
  }),
}
