/**
 * *Symptoms* are the faults that a broker measures itself, for health reports. Usually the
 * controller demotes a faulty broker, and the report shows that instead. No demotion follows on a
 * single broker, if all brokers share the fault, if one link is broken, or if demotion is disabled.
 */
import { pluralize } from '@naru/base'
import { type CheckedClock, type DiskReport, hungDiskMs } from '@naru/metadata'
import { type BrokerDemotion, describeFault, type NodeId } from '@naru/model'
import { array, string, struct } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { describeClockDispute } from './clock-symptoms.ts'

export interface Measurements {
  readonly disks: readonly DiskReport[]
  /** The brokers with which this one cannot exchange records. */
  readonly unreachablePeers: readonly NodeId[]
  /** The demotions that `naru.auto.demotion.enable=false` spares this broker. Default: none. */
  readonly warnings?: readonly BrokerDemotion[]
  readonly clock?: Pick<CheckedClock, 'dispute' | 'isOutvoted' | 'skewMs'>
}

/** A broker's coordinators, by type. */
export type Coordinators = Readonly<
  Record<
    string,
    { readonly partitionCounts: { readonly failed: number }; readonly failedCheckpoints: number }
  >
>

const symptoms = defineOperation({
  name: 'symptoms',
  request: struct({}),
  response: struct({ symptoms: array(string) }),
  timeoutMs: 1_000,
})

/** Conditions that are worth knowing, and leave the cluster healthy. */
export type WarningKind = 'retention' | 'pacing'

const warningsOperation = (kind: WarningKind) =>
  defineOperation({
    name: `${kind}Warnings`,
    request: struct({}),
    response: struct({ warnings: array(string) }),
    timeoutMs: 1_000,
  })
const warningOperations = {
  retention: warningsOperation('retention'),
  pacing: warningsOperation('pacing'),
}

/** Describes the measured faults that no demotion of the broker or of a peer accounts for. */
export function describeSymptoms(
  nodeId: NodeId,
  { disks, unreachablePeers, warnings = [], clock }: Measurements,
  demotionsOf: (nodeId: NodeId) => readonly BrokerDemotion[],
): string[] {
  const isReported = (id: NodeId, fault: BrokerDemotion) =>
    [...demotionsOf(id), ...(id === nodeId ? warnings : [])].some(
      ({ reason, directory }) => reason === fault.reason && directory === fault.directory,
    )
  const described = disks
    .flatMap(({ path: directory, isFull, stalledMs }) => [
      ...(isFull ? [{ reason: 'disk-full', directory }] : []),
      ...(stalledMs >= hungDiskMs ? [{ reason: 'disk-hung', directory }] : []),
    ])
    .filter((fault) => !isReported(nodeId, fault))
    .map((fault) => describeFault(nodeId, 'cannot write', fault))
  const network = { reason: 'network', directory: '' }
  for (const peer of unreachablePeers) {
    if (!isReported(nodeId, network) && !isReported(peer, network))
      described.push(describeFault(nodeId, `cannot reach broker ${peer}`, network))
  }
  described.push(...describeClockDispute(nodeId, clock?.dispute))
  return [...warnings.map((it) => describeFault(nodeId, 'would be demoted', it)), ...described]
}

/**
 * The partitions of a failed coordinator keep their leader, so the metadata shows no fault. Without
 * checkpoints, a coordinator serves its clients only until idle state has filled its memory.
 */
export function describeFailedCoordinators(nodeId: NodeId, coordinators: Coordinators): string[] {
  return Object.entries(coordinators).flatMap(([type, { partitionCounts, failedCheckpoints }]) => {
    const describe = (count: number, action: string, event: string) => {
      const partitions = `${pluralize(count, 'partition')} of the ${type} coordinator`
      return count === 0
        ? []
        : [`broker ${nodeId} cannot ${action} ${partitions}: see ${event} in its log`]
    }
    return [
      ...describe(partitionCounts.failed, 'serve', 'coordinator-failed'),
      ...describe(failedCheckpoints, 'checkpoint', 'coordinator-checkpoint-failed'),
    ]
  })
}

/**
 * Serves the symptoms of this broker, and returns a function that asks any broker. One that is down
 * has none.
 */
export function serveSymptoms(
  operations: BrokerOperations,
  local: () => readonly string[],
): (nodeId: NodeId) => Promise<readonly string[]> {
  operations.register(symptoms, async () => ({ symptoms: [...local()] }))
  return async (nodeId) => (await operations.call(nodeId, symptoms, {}))?.symptoms ?? []
}

/** Like {@link serveSymptoms}, for warnings. */
export function serveWarnings(
  operations: BrokerOperations,
  local: (kind: WarningKind) => readonly string[],
): (nodeId: NodeId, kind: WarningKind) => Promise<readonly string[]> {
  for (const kind of ['retention', 'pacing'] as const)
    operations.register(warningOperations[kind], async () => ({ warnings: [...local(kind)] }))
  return async (nodeId, kind) =>
    (await operations.call(nodeId, warningOperations[kind], {}))?.warnings ?? []
}
