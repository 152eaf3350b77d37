export type { ClusterRestorer } from '@naru/tiering'
export type { Broker } from './broker.ts'
export { createBroker } from './broker.ts'
export type { BrokerConfig } from './config/config.ts'
export { resolveConfig } from './config/config.ts'
export { environmentSettings } from './config/environment.ts'
export type { BrokerOptions } from './context.ts'
export {
  assertStopped,
  describeRecovery,
  type RecoveryReport,
  recoverQuorum,
} from './recovery/recover-quorum.ts'
export { describeRejoin, recordedRecovery, rejoinQuorum } from './recovery/rejoin-quorum.ts'
export type { OfflineOptions } from './recovery/stopped-broker.ts'
export { noSecurity } from './security/security.ts'
export { DirectoryValidationError } from './storage/validation.ts'
export type { OperatorServices } from './test-hooks.ts'
