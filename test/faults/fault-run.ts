/** Injects faults into a cluster under third-party client load, then checks the operation log. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { committedOffsets } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'
import { createReplicated, divergentReplicas, waitForFullIsr } from '../support/replicated-topic.ts'
import { SmallDisk } from '../support/small-disk.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { type Clients, type Rates, startClients } from './clients/clients.ts'
import { availableGroups, groupSettings } from './clients/groups.ts'
import { type FaultName, faultSchedule, type Step } from './fault-schedule.ts'
import { type ClusterContext, inject, supportedFaults } from './faults.ts'
import { injectMemberFaults } from './member-faults.ts'
import { OperationRecorder, runChecker } from './operation-recorder.ts'

const topic = 'load'
const partitions = 4
const diskMb = 256
/** A long election timeout, because a dozen processes share the machine with other tests. */
const baseSettings = { 'controller.quorum.election.timeout.ms': '1500', ...groupSettings }
/** Every subprocess and mounted disk registers an exit listener. */
const maxListeners = 100
/** Applies at startup and after each fault. A JVM starts slowly on a busy machine. */
const recoveryTimeoutMs = 180_000

export interface RunOptions {
  readonly seed: number
  /** The output directory for the operation log and the broker and client logs. */
  readonly directory: string
  /** The faults to inject. Defaults to all that this machine supports. */
  readonly faults?: readonly FaultName[] | undefined
  /** If above 1, each of the three brokers is a host with this many shards. */
  readonly shards?: number | undefined
  readonly rates?: Rates | undefined
  /** The minimum time between the starts of two steps. */
  readonly intervalMs?: number | undefined
  /** The pause after each fault of a group member. */
  readonly memberPauseMs?: number
  /** Additional broker configs. */
  readonly settings?: Readonly<Record<string, string>>
  /** The number of dedicated controllers. By default, the brokers vote. */
  readonly controllers?: number | undefined
  /** An alternative broker entry point and its arguments. */
  readonly entryPoint?: readonly string[] | undefined
  /** Called after each fault. */
  readonly isDone: (steps: number) => boolean
  readonly log: (line: string) => void
}

/** The client impact of one fault type, from injection until all producers have recovered. */
export interface FaultStats {
  injections: number
  acknowledged: number
  /** The longest period in which no producer received an acknowledgement. */
  maxAckGapMs: number
}

export interface RunResult {
  readonly stats: ReadonlyMap<FaultName, FaultStats>
  readonly acknowledged: number
  /** The longest period in which a group received no records from a partition. */
  readonly maxConsumeGapMs: number
  /** The anomalies as text; empty if there are none. */
  readonly findings: string
}

export async function runFaults(options: RunOptions): Promise<RunResult> {
  const file = join(options.directory, 'operations.jsonl')
  process.setMaxListeners(maxListeners)
  using disks = new DisposableStack()
  const { shards, controllers } = options
  const settings = { ...baseSettings, ...options.settings }
  const layout = { hasProxies: true, settings, shards, controllers }
  await using cluster = await TestCluster.prepare(layout)
  for (const node of cluster.nodes) node.entryPoint = options.entryPoint
  const groups = availableGroups()
  const context: ClusterContext = {
    cluster,
    topic,
    partitions,
    disks: addDisks(cluster, disks),
    groups,
  }
  try {
    await cluster.startAll()
    await createReplicated(cluster, topic, partitions)
    const running = runWorkload(context, file, options)
    const outcome = await running.catch(async (error: Error) => {
      // The operation log so far may explain the failure.
      throw new Error(`${error.message}\n${await runChecker(file)}`, { cause: error })
    })
    const divergent = await divergentReplicas(cluster, topic)
    const replicas = divergent.map((name) => `the replicas of ${name} differ\n`).join('')
    return { ...outcome, findings: `${replicas}${await runChecker(file)}` }
  } finally {
    for (const { id, log } of cluster.nodes) {
      writeFileSync(join(options.directory, `broker-${id}.log`), log)
    }
  }
}

/** Gives each broker a second log directory, which can be filled up. */
function addDisks(cluster: TestCluster, mounted: DisposableStack): ClusterContext['disks'] {
  const disks: [ClusterContext['cluster']['brokers'][number], SmallDisk][] = []
  for (const broker of cluster.brokers) {
    const disk = SmallDisk.mount(diskMb * broker.nodeIds.length)
    if (disk === undefined) break
    mounted.use(disk)
    broker.settings.set('log.dirs', `${broker.dataDirectory},${disk.path}`)
    disks.push([broker, disk])
  }
  return new Map(disks)
}

async function runWorkload(context: ClusterContext, file: string, options: RunOptions) {
  const { cluster, groups } = context
  await using recorder = new OperationRecorder(file, partitions)
  const { bootstrap } = cluster
  const target = { bootstrap, name: topic, partitions }
  await using clients = await startClients(target, groups, recorder, options)
  await waitForProducers(recorder)
  await waitForGroups(recorder)
  const stats = await injectFaults(context, clients, recorder, options)
  await waitForFullIsr(cluster, topic)
  await clients.stopProducers()
  const hasReadAll = () => isEmpty(recorder.lagging())
  // Ignore a timeout: the checker reports lagging consumers in more detail.
  await eventually('all consumers catch up', hasReadAll, recoveryTimeoutMs).catch(() => {})
  await recordCommittedOffsets(context, recorder)
  recorder.add({ kind: 'healed', atMs: Date.now() })
  return { stats, acknowledged: recorder.acknowledged, maxConsumeGapMs: recorder.maxConsumeGapMs }
}

async function injectBrokerFaults(
  context: ClusterContext,
  { librdkafka }: Clients,
  recorder: OperationRecorder,
  { seed, faults = supportedFaults(context), intervalMs = 0, isDone, log }: RunOptions,
): Promise<RunResult['stats']> {
  const stats = new Map<FaultName, FaultStats>()
  if (librdkafka === undefined) log('running without librdkafka: install python3-venv')
  let steps = 0
  for (const step of faultSchedule(seed, partitions, faults)) {
    const interval = sleep(intervalMs)
    await sleep(step.delayMs)
    const before = recorder.acknowledged
    recorder.takeMaxAckGapMs()
    recorder.add({ kind: 'note', atMs: Date.now(), text: JSON.stringify(step) })
    await runStep(context, step, recorder)
    await librdkafka?.catchUp(recorder.endOffsets, recoveryTimeoutMs)
    await recordCommittedOffsets(context, recorder)
    const acknowledged = recorder.acknowledged - before
    const maxAckGapMs = recorder.takeMaxAckGapMs()
    log(
      `${step.fault}, ${step.durationMs} ms: ${acknowledged} records, max ack gap ${maxAckGapMs} ms`,
    )
    addStats(stats, step.fault, { injections: 1, acknowledged, maxAckGapMs })
    if (isDone(++steps)) break
    await interval
  }
  return stats
}

/** Injects broker and group member faults concurrently, then waits for the groups to resume. */
async function injectFaults(
  context: ClusterContext,
  clients: Clients,
  recorder: OperationRecorder,
  options: RunOptions,
): Promise<RunResult['stats']> {
  const shutdown = new AbortController()
  const annotate = (text: string) => recorder.add({ kind: 'note', atMs: Date.now(), text })
  const memberFaults = injectMemberFaults(clients.members, shutdown.signal, {
    seed: options.seed,
    pauseMs: options.memberPauseMs ?? 0,
    log: annotate,
  })
  const brokerFaults = injectBrokerFaults(context, clients, recorder, options)
  const end = () => shutdown.abort()
  void brokerFaults.then(end, end)
  await memberFaults
  const stats = await brokerFaults
  // Ignore a timeout: the checker reports abandoned partitions.
  await waitForGroups(recorder).catch(() => {})
  return stats
}

/** Adds the committed offsets that the coordinators report to the operation log. */
async function recordCommittedOffsets(
  { cluster, groups }: ClusterContext,
  recorder: OperationRecorder,
): Promise<void> {
  for (const { name: group } of groups) {
    const beginMs = Date.now()
    for (const [partition, offset] of await committedOffsets(cluster, group, topic)) {
      const fields = { client: 'cluster', group, partition, offset }
      recorder.add({ kind: 'committed', ...fields, beginMs, endMs: Date.now() })
    }
  }
}

async function runStep(
  context: ClusterContext,
  step: Step,
  recorder: OperationRecorder,
): Promise<void> {
  const heal = await inject(
    { ...context, waitForProducers: () => waitForProducers(recorder) },
    step,
  )
  await sleep(step.durationMs)
  await heal()
  await waitForProducers(recorder)
}

/** Waits until a new send of every producer has been acknowledged on every partition. */
async function waitForProducers(recorder: OperationRecorder): Promise<void> {
  const nowMs = Date.now()
  const hasProgressed = () => isEmpty(recorder.unacknowledgedSince(nowMs))
  try {
    await eventually('every producer receives acknowledgements', hasProgressed, recoveryTimeoutMs)
  } catch (error) {
    throw new Error(`No acknowledgements for ${recorder.unacknowledgedSince(nowMs)}`, {
      cause: error,
    })
  }
}

/** Waits until every group has received new records from every partition. */
async function waitForGroups(recorder: OperationRecorder): Promise<void> {
  const nowMs = Date.now()
  const hasProgressed = () => isEmpty(recorder.unreadSince(nowMs))
  await eventually('every group reads every partition', hasProgressed, recoveryTimeoutMs)
}

function isEmpty(names: readonly string[]): true | undefined {
  return names.length === 0 || undefined
}

function addStats(stats: Map<FaultName, FaultStats>, fault: FaultName, delta: FaultStats): void {
  const previous = stats.get(fault) ?? { injections: 0, acknowledged: 0, maxAckGapMs: 0 }
  stats.set(fault, {
    injections: previous.injections + delta.injections,
    acknowledged: previous.acknowledged + delta.acknowledged,
    maxAckGapMs: Math.max(previous.maxAckGapMs, delta.maxAckGapMs),
  })
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
