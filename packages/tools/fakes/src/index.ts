export { EventQueue } from './event-queue.ts'
export { LogBroker, type Withholding } from './log-broker.ts'
export { mount } from './mount.ts'
export { healthyNetwork, type NetworkFaults, randomNetworkFaults } from './network-faults.ts'
export {
  healthyObjectStore,
  type ObjectStoreFaults,
  randomObjectStoreFaults,
} from './object-store-faults.ts'
export { type RestorableLog, RestorableLogs } from './restorable-logs.ts'
export { SeededRandom } from './seeded-random.ts'
export { SimulatedClock } from './simulated-clock.ts'
export { type DeviceLimits, SimulatedDevice } from './simulated-device.ts'
export { type DiskClock, SimulatedDisk } from './simulated-disk.ts'
export { SimulatedFile } from './simulated-file.ts'
export type { HostBandwidth } from './simulated-links.ts'
export { SimulatedNetwork } from './simulated-network.ts'
export {
  type ObjectChange,
  type ObjectRequest,
  SimulatedObjectStore,
} from './simulated-object-store.ts'
export { SimulatedProcess } from './simulated-process.ts'
export { SimulatedTransport } from './simulated-transport.ts'
export { TcpProxy } from './tcp-proxy.ts'
export { trustedTime } from './trusted-time.ts'
