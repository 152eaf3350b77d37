export { assignment, type SingleReplica, startReplica } from './single-replica.ts'
export { TestLog } from './test-log.ts'
