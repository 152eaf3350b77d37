export type { Acknowledgement, AcknowledgementBatch, AcknowledgeType } from './acknowledgements.ts'
export { parseAcknowledgements } from './acknowledgements.ts'
export type { DeliveryCounters } from './counters.ts'
export type { LogLineage } from './log-lineage.ts'
export { commonEndOffset, lineageOf } from './log-lineage.ts'
export type { LogRead, RecordRun } from './log-read.ts'
export type { DeadLetterSettings, DeliverySettings, ShareGroupSettings } from './settings.ts'
export type { AcquireRequest, Time } from './share-partition.ts'
export { SharePartition } from './share-partition.ts'
export type {
  DeadLetterCause,
  DeliveredRange,
  OffsetRange,
  ShareSnapshot,
  StoredSnapshot,
  UnfinishedRange,
} from './snapshot.ts'
export { sizeOf, startOffsetOf } from './snapshot.ts'
export type {
  StateChange,
  StateLoad,
  StateWrite,
  StoredProgress,
} from './state/share-coordinator.ts'
export { ShareCoordinator } from './state/share-coordinator.ts'
export { decodeSnapshot, encodeSnapshot } from './state/snapshot-codec.ts'
export type { ShareState, ShareStateRecord } from './state/state-record.ts'
export { shareStateRecordCodec } from './state/state-record.ts'
