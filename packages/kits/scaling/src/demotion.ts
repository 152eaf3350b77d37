/**
 * Demotes and reinstates brokers, and waits until the leaders have moved. A demoted broker keeps
 * running, but gives up its partition leaderships and the controller role wherever another node can
 * take them. *Reinstating* undoes that. Both can be repeated.
 */
import {
  type Admin,
  type BrokerView,
  type ClusterView,
  formatPartition,
  type PartitionView,
} from '@naru/client'
import { outageOf } from './cluster-load.ts'
import { electPreferred } from './moves.ts'
import { findPersistent, metadataDelayMs, withRetries } from './retry.ts'

/** Covers three attempts of a demoted controller to transfer its role. */
const handoverTimeoutMs = 15_000

/** The state of a broker after its demotion or reinstatement. */
export interface Handover {
  readonly broker: BrokerView
  /** The number of partitions that the broker leads. */
  readonly leaders: number
  /** The partitions whose leadership has not moved away from the broker, or back to it. */
  readonly unmoved: readonly { readonly partition: string; readonly reason: string }[]
  /** Why the broker is still the controller, if it is and should not be. */
  readonly controllerReason?: string
}

interface ClusterState {
  readonly cluster: ClusterView
  readonly partitions: readonly PartitionView[]
  readonly voterIds: readonly number[]
}

const inProgress = 'the handover has not finished yet'

export async function demoteBrokers(admin: Admin, nodeIds: readonly number[]): Promise<Handover[]> {
  for (const nodeId of nodeIds) await withRetries(() => admin.cluster.demoteBroker(nodeId))
  let handovers: Handover[] = []
  await findPersistent(async () => {
    const state = await fetchState(admin)
    handovers = brokersOf(state.cluster, nodeIds).map((broker) => demotionOf(broker, state))
    return handovers.find(
      ({ broker, unmoved, controllerReason }) =>
        !isDemotedByOperator(broker) ||
        controllerReason === inProgress ||
        unmoved.some(({ reason }) => reason === inProgress),
    )
  }, handoverTimeoutMs)
  return handovers
}

/** Elects the brokers wherever they are the preferred leader, once they are in sync. */
export async function reinstateBrokers(
  admin: Admin,
  nodeIds: readonly number[],
): Promise<Handover[]> {
  for (const nodeId of nodeIds) await withRetries(() => admin.cluster.reinstateBroker(nodeId))
  const preferred = new Set(
    (await withRetries(() => admin.partitions.list()))
      .filter(({ replicas: [first = -1] }) => nodeIds.includes(first))
      .map(formatPartition),
  )
  // A broker that still shows the demotion would make the election skip these partitions.
  await findPersistent(
    async () => brokersOf(await admin.cluster.describe(), nodeIds).find(isDemotedByOperator),
    metadataDelayMs,
  )
  await electPreferred(admin, (name) => preferred.has(name))
  const state = await withRetries(() => fetchState(admin))
  return brokersOf(state.cluster, nodeIds).map((broker) => reinstatementOf(broker, state))
}

async function fetchState(admin: Admin): Promise<ClusterState> {
  const { voters } = await admin.cluster.quorum()
  const cluster = await admin.cluster.describe()
  const partitions = await admin.partitions.list()
  return { cluster, partitions, voterIds: voters.map(({ nodeId }) => nodeId) }
}

function demotionOf(broker: BrokerView, { cluster, partitions, voterIds }: ClusterState): Handover {
  const { nodeId } = broker
  const unfit = cluster.brokers.filter(outageOf).map((other) => other.nodeId)
  const hasSuccessor = (ids: readonly number[]) =>
    ids.some((id) => id !== nodeId && !unfit.includes(id))
  const reasonOf = ({ replicas, isr }: PartitionView) => {
    if (replicas.length === 1) return 'there is no other replica'
    if (isr.length === 1) return 'no other replica is in sync'
    return hasSuccessor(isr) ? inProgress : 'the other in-sync replicas are demoted too'
  }
  const unmoved = partitions
    .filter(({ leader }) => leader === nodeId)
    .map((partition) => ({ partition: formatPartition(partition), reason: reasonOf(partition) }))
  const handover = { broker, leaders: unmoved.length, unmoved }
  if (cluster.controller !== nodeId) return handover
  const controllerReason = hasSuccessor(voterIds) ? inProgress : 'no fitter voter is available'
  return { ...handover, controllerReason }
}

function reinstatementOf(broker: BrokerView, { partitions }: ClusterState): Handover {
  const { nodeId } = broker
  const outage = outageOf(broker)
  const reason = outage === undefined ? 'it has not caught up yet' : `it is still ${outage}`
  const unmoved = partitions
    .filter(({ leader, replicas }) => replicas[0] === nodeId && leader !== nodeId)
    .map((partition) => ({ partition: formatPartition(partition), reason }))
  return { broker, leaders: partitions.filter(({ leader }) => leader === nodeId).length, unmoved }
}

function brokersOf({ brokers }: ClusterView, nodeIds: readonly number[]): BrokerView[] {
  return brokers.filter(({ nodeId }) => nodeIds.includes(nodeId))
}

export function isDemotedByOperator({ demotions = [] }: BrokerView): boolean {
  return demotions.some(({ reason }) => reason === 'operator')
}
