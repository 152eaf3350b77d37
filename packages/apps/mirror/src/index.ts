export { importTopic } from './operations/import-topic.ts'
export type { Reversal } from './operations/reverse.ts'
export type {
  GroupStatus,
  MirrorStatus,
  PartitionStatus,
  TopicStatus,
} from './operations/status.ts'
export type { Verification } from './operations/verify.ts'
export type {
  PromotedTopic,
  Promotion,
  PromotionEvent,
  PromotionRequest,
  PromotionStep,
} from './promotion/protocol.ts'
export { mirrorWorker } from './service.ts'
export type { GroupReset } from './sync/group-alignment.ts'
