export { type BrokerOperation, defineOperation } from './broker-operation.ts'
export { BrokerOperations, type PeerCalls } from './broker-operations.ts'
