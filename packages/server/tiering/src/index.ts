export { RemoteLogError } from './errors.ts'
export { PartitionObjects } from './partition-objects.ts'
export type { Bucket, TieringSettings } from './ports.ts'
export { RemoteLogManager } from './remote-log-manager.ts'
