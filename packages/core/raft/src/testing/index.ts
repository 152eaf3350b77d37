export { TestReplica } from './test-replica.ts'
