export { fetchClusterLoad, isCordoned, outageOf } from './cluster-load.ts'
export {
  checkDrained,
  type DrainSteps,
  drain,
  fetchVoterPlan,
  handOverVotes,
  setCordon,
  unregisterWhenStopped,
} from './decommission.ts'
export { demoteBrokers, type Handover, isDemotedByOperator, reinstateBrokers } from './demotion.ts'
export {
  cancelMoves,
  electPreferred,
  finishMoves,
  ongoingMoves,
  type Progress,
  startMoves,
} from './moves.ts'
export type { ClusterLoad } from './planner/layout.ts'
export {
  type BrokerChange,
  type BrokerTotals,
  type Goal,
  type Move,
  type Plan,
  planMoves,
  risksOf,
} from './planner/plan.ts'
export type { VoterChange, VoterPlan } from './planner/voter-changes.ts'
export {
  fetchQuorumMove,
  hasSoleRole,
  isFollowing,
  moveQuorum,
  type QuorumMoveStep,
} from './quorum-move.ts'
export { findPersistent, metadataDelayMs, nextPoll, withRetries } from './retry.ts'
export { ScalingError } from './scaling-error.ts'
