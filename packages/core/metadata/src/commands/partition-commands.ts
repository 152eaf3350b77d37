import {
  array,
  boolean,
  int16,
  int32,
  int64,
  nullableArray,
  string,
  struct,
  uuid,
} from '@naru/protocol'
import { enumeration } from '../enumeration.ts'
import { decideAlterPartition } from '../partitions/alter-partition.ts'
import { decideElections, electionKinds } from '../partitions/elections.ts'
import { decideReassignment } from '../partitions/reassignment.ts'
import { defineCommand } from './command-definition.ts'

const partitionResults = struct({
  partitions: array(struct({ topicId: uuid, partition: int32, errorCode: int16, message: string })),
})

/** Partition commands from leaders and operators. Each returns per-partition results. */
export const partitionCommands = {
  alterPartition: defineCommand({
    request: struct({
      nodeId: int32,
      brokerEpoch: int64,
      partitions: array(
        struct({
          topicId: uuid,
          partition: int32,
          leaderEpoch: int32,
          partitionEpoch: int32,
          isr: array(struct({ nodeId: int32, brokerEpoch: int64 })),
          isRecovering: boolean,
          hasFlushed: boolean,
          bump: boolean,
        }),
      ),
    }),
    response: struct({
      partitions: array(
        struct({
          topicId: uuid,
          partition: int32,
          errorCode: int16,
          isr: array(int32),
          leader: int32,
          leaderEpoch: int32,
          partitionEpoch: int32,
          minIsr: int32,
          isFlushed: boolean,
          isRecovering: boolean,
        }),
      ),
    }),
    isIdempotent: false,
    decide: decideAlterPartition,
  }),
  electLeaders: defineCommand({
    request: struct({
      kind: enumeration(electionKinds),
      isManual: boolean,
      partitions: array(
        struct({
          topicId: uuid,
          partition: int32,
          candidates: array(
            struct({ nodeId: int32, brokerEpoch: int64, lastEpoch: int32, logEndOffset: int64 }),
          ),
        }),
      ),
    }),
    response: partitionResults,
    isIdempotent: false,
    decide: decideElections,
  }),
  reassignPartitions: defineCommand({
    request: struct({
      /** KIP-860. */
      allowReplicationFactorChange: boolean,
      partitions: array(
        struct({ topicId: uuid, partition: int32, replicas: nullableArray(int32) }),
      ),
    }),
    response: partitionResults,
    isIdempotent: false,
    decide: decideReassignment,
  }),
}
