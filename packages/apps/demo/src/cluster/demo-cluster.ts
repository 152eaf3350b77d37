import type { BrokerControl } from '@naru/launcher'
import type { ClusterAccess } from './connection.ts'
import type { WorkerFiles } from './worker-files.ts'

/** The replication factor of the demo topics, and so the number of brokers that a demo needs. */
export const replicas = 3

/** The cluster into which a demo injects faults. */
export interface DemoCluster extends ClusterAccess {
  /** The ids of the brokers. */
  readonly nodeIds: readonly number[]
  readonly control: BrokerControl
  /** The services that run beside the brokers, by name. */
  readonly services: Readonly<Record<string, { readonly url: string }>>
  /** Undefined unless a Connect worker runs, and may write files that the demo can read. */
  readonly workerFiles?: WorkerFiles | undefined
}

/** A user's cluster, as the launcher or Docker engine that runs its processes describes it. */
export interface RunningCluster extends DemoCluster {
  readonly kind: 'naru dev' | 'Docker Compose'
  readonly clusterId: string
  readonly isSecure: boolean
  /** The ports of the brokers on this machine. */
  readonly listeners: readonly { readonly nodeId: number; readonly port: number }[]
  readonly stoppedIds: readonly number[]
}

/** The first listener of each broker, as a bootstrap list. */
export function addressesOf(listeners: RunningCluster['listeners']): string {
  const byBroker = Map.groupBy(listeners, ({ nodeId }) => nodeId)
  return [...byBroker.values()].map(([first]) => `localhost:${first?.port}`).join()
}
