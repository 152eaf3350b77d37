import { groupCheckpointMutations, transactionCheckpointMutations } from './checkpoints.ts'
import { clockMutations } from './clocks.ts'
import { clusterMutations } from './cluster.ts'
import { clusterRestoreMutations, simulatedRestoreMutations } from './cluster-restore.ts'
import { compactionMutations } from './compaction.ts'
import { controllerMutations } from './controller.ts'
import { demotionMutations } from './demotion.ts'
import { flowControlMutations } from './flow-control.ts'
import { groupMutations } from './groups.ts'
import { historyMutations } from './histories.ts'
import { logMutations } from './log.ts'
import type { Mutation } from './mutation.ts'
import { partitionMutations } from './partition.ts'
import { producerMutations } from './producers.ts'
import { raftMutations } from './raft.ts'
import { replicationMutations } from './replication.ts'
import { restoredBrokerMutations, restoredRaftMutations } from './restores.ts'
import { retentionMutations } from './retention.ts'
import { shareMutations } from './shares.ts'
import { tieringMutations } from './tiering.ts'
import { transactionMutations } from './transactions.ts'

/** Mutations by the component whose simulation should detect them. */
export const mutations: ReadonlyMap<string, readonly Mutation[]> = new Map([
  ['cluster', clusterMutations],
  ['clocks', clockMutations],
  ['groups', [...groupMutations, ...groupCheckpointMutations]],
  ['log', [...logMutations, ...compactionMutations, ...retentionMutations]],
  ['partition', partitionMutations],
  ['producers', producerMutations],
  ['raft', [...raftMutations, ...restoredRaftMutations]],
  ['replication', [...replicationMutations, ...restoredBrokerMutations]],
  ['controller', controllerMutations],
  ['sick-brokers', demotionMutations],
  ['busy-links', flowControlMutations],
  ['transactions', [...transactionMutations, ...transactionCheckpointMutations]],
  ['shares', shareMutations],
  ['tiering', [...tieringMutations, ...clusterRestoreMutations]],
  ['restore', simulatedRestoreMutations],
  ['disasters', historyMutations],
])

export function mutationNamed(rule: string): Mutation {
  const match = [...mutations.values()].flat().find((mutation) => mutation.rule === rule)
  if (match === undefined) throw new Error(`Unknown mutation "${rule}"`)
  return match
}
