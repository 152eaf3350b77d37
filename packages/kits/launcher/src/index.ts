// Re-exported because the launcher's errors are failures, with a process's output as the hint.

export { Failure } from '@naru/cli-kit'
export type { BrokerControl } from './brokers/broker-control.ts'
export {
  type BrokerExit,
  brokerExitFailure,
  checkExits,
  describeExit,
  errorOutput,
  nameOf,
  shutdownTimeoutMs,
} from './brokers/broker-exit.ts'
export { type BrokerSpec, maxVoters, planBrokers, writeFiles } from './brokers/broker-specs.ts'
export { controllerCount, planControllers } from './brokers/controller-specs.ts'
export { brokerCount, checkNotRunning, findBrokers, firstPort } from './brokers/existing-brokers.ts'
export { logFileName, type ReadyBroker } from './brokers/local-broker.ts'
export { LocalCluster } from './brokers/local-cluster.ts'
export { pinPeerAddresses } from './brokers/peer-addresses.ts'
export { environmentWithRegistry } from './brokers/registry-link.ts'
export { checkDirectoryFormat, checkStoragePaths } from './brokers/storage-paths.ts'
export { prepareTieredStorage } from './brokers/tiered-storage.ts'
export { ControlClient } from './control/control-client.ts'
export { ControlServer } from './control/control-server.ts'
export type { DevEnvironment } from './control/protocol.ts'
export { defaultPort, maxBrokers, type Ports, portsOf, servicePort } from './ports/port-layout.ts'
export { isListening, leasePorts, type PortLease } from './ports/port-lease.ts'
export { executableOf } from './processes/executable.ts'
export {
  ForkedServer,
  isolatedEnv,
  type ProcessExit,
} from './processes/forked-server.ts'
export { type Pause, pauseProcess, pauseWith } from './processes/pause.ts'
export { adminOptions, type DevSecurity, prepareSecurity } from './security/dev-security.ts'
export {
  clientCommands,
  ensureSecurityFiles,
  newPassword,
  readPassword,
  securityFiles,
  writeLogin,
} from './security/security-files.ts'
export { installServices, serviceExitFailure } from './services/local-service.ts'
export {
  LocalServices,
  type ReadyService,
  selectServices,
} from './services/local-services.ts'
export {
  launchTemporaryCluster,
  type TemporaryBroker,
  type TemporaryCluster,
  type TemporaryClusterOptions,
} from './temporary/temporary-cluster.ts'
export { createTemporaryDirectory } from './temporary/temporary-directory.ts'
export { type TemporaryService, TemporaryServices } from './temporary/temporary-services.ts'
