export { resolveHostConfig } from './host-config.ts'
export { type NodeBrokerOptions, startBroker } from './start-broker.ts'
export { StartupError } from './startup-error.ts'
