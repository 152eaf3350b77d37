export { importTopic } from './operations/import-topic.ts'
export type { Promotion } from './operations/promote.ts'
export type { Reversal } from './operations/reverse.ts'
export type {
  GroupStatus,
  MirrorStatus,
  PartitionStatus,
  TopicStatus,
} from './operations/status.ts'
export type { Verification } from './operations/verify.ts'
export { mirrorWorker } from './service.ts'
export type { GroupReset } from './sync/group-alignment.ts'
