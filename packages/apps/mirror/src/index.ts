export type { Promotion } from './operations/promote.ts'
export type { MirrorStatus, PartitionStatus, TopicStatus } from './operations/status.ts'
export type { Verification } from './operations/verify.ts'
export { mirrorWorker } from './service.ts'
