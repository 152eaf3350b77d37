export { resolveHostConfig } from './host-config.ts'
export { runOffline } from './offline-quorum.ts'
export { type NodeBrokerOptions, startBroker } from './start-broker.ts'
export { StartupError, toStartupError } from './startup-error.ts'
