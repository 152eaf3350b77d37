/** Injects gray failures one at a time, and checks the cluster's reaction and the operation log. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterEvent } from '@naru/client'
import { formatDemotion } from '@naru/model'
import { eventSubject, eventText } from '@naru/monitoring'
import { eventually } from '../../support/eventually.ts'
import { isDivergent } from '../../support/replicated-topic.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { TestPki } from '../../support/test-pki.ts'
import { OperationRecorder, runChecker } from '../operation-recorder.ts'
import { DefaultClients } from './default-clients.ts'
import { formatStep, type GrayFault, grayFaults, type Step, type Target } from './gray-faults.ts'
import { impactTable, type Timeline } from './impact-table.ts'
import type { LoopDisk } from './loop-disk.ts'
import { RoutedNetwork } from './routed-network.ts'
import type { SandboxOptions } from './sandbox.ts'
import {
  assignments,
  brokerIds,
  configureBroker,
  firstDiskPartition,
  Operator,
  topic,
} from './secured-cluster.ts'

/** Generous enough for a loaded machine, and for a client that waits out its request timeout. */
const progressTimeoutMs = 90_000
/** A demotion lasts longer with each relapse. */
const restoreTimeoutMs = 900_000
/** The healthy period before a fault, relative to its duration, which yields the normal latency. */
const healthyShare = 0.1

const startMs = performance.now()

function log(line: string): void {
  console.log(`${((performance.now() - startMs) / 1_000).toFixed(1).padStart(7)} s  ${line}`)
}

function logEvent(event: ClusterEvent): void {
  if (!('topic' in event) || event.topic === topic)
    log(`  ${eventSubject(event)}: ${eventText(event)}`)
}

interface Context {
  readonly operator: Operator
  readonly clients: DefaultClients
  readonly recorder: OperationRecorder
  /** Anomalies that do not prevent further steps. */
  readonly problems: string[]
}

/** Prints its progress and the impact of each fault, and returns the anomalies. */
export async function runGrayFailures(options: SandboxOptions): Promise<string[]> {
  const file = join(options.directory, 'operations.jsonl')
  const problems: string[] = []
  // The sandbox disposes of the cluster. With a hung disk, this process could not.
  const cluster = await TestCluster.prepare()
  try {
    await using recorder = new OperationRecorder(file, assignments.length)
    await runWorkload(cluster, recorder, problems, options)
  } catch (error) {
    problems.push(String((error as Error).stack))
  }
  for (const broker of cluster.brokers)
    writeFileSync(join(options.directory, `broker-${broker.id}.log`), broker.log)
  return [...problems, await runChecker(file)].filter((problem) => problem !== '')
}

async function runWorkload(
  cluster: TestCluster,
  recorder: OperationRecorder,
  problems: string[],
  { steps, seconds, directory, controlGroup }: SandboxOptions,
): Promise<void> {
  const pki = new TestPki()
  const network = await RoutedNetwork.create()
  const disks = new Map<number, LoopDisk[]>()
  for (const broker of cluster.brokers)
    disks.set(broker.id, await configureBroker(broker, network, pki))
  await cluster.startAll()
  await using operator = await Operator.connect(pki)
  await operator.createTopic(cluster)
  await using clients = new DefaultClients(recorder)
  await clients.start(pki.caFile, directory)
  operator.follow(logEvent).catch((error) => problems.push(`Cannot follow the events: ${error}`))
  const context = { operator, clients, recorder, problems }
  const timelines: Timeline[] = []
  await waitForClients(clients)
  try {
    for (const step of steps) {
      const { victimId } = grayFaults[step.fault]
      const disk = disks.get(victimId)?.at(-1) as LoopDisk
      const target = { victim: cluster.broker(victimId), disk, network, controlGroup }
      timelines.push(await runStep(context, step, target, 1_000 * seconds))
    }
  } finally {
    console.log(`\n${impactTable(timelines, clients)}\n`)
  }
  await clients.stopProducers()
  // Ignore a timeout: the checker reports lagging consumers in more detail.
  await eventually('consumers catch up', () => recorder.lagging().length === 0 || undefined).catch(
    () => {},
  )
  recorder.add({ kind: 'healed', atMs: Date.now() })
  console.log(`${recorder.acknowledged} acknowledged records`)
  if (clients.failedSends > 0) problems.push(`${clients.failedSends} sends failed`)
  const names = assignments.map(({ partition }) => `${topic}-${partition}`)
  await eventually('the replicas are identical', () =>
    names.some((name) => isDivergent(cluster, name)) ? undefined : true,
  )
}

async function runStep(
  { operator, clients, recorder, problems }: Context,
  step: Step,
  target: Target,
  durationMs: number,
): Promise<Timeline> {
  const name = formatStep(step)
  const fault: GrayFault = grayFaults[step.fault]
  const note = (text: string) => {
    log(`${name}: ${text}`)
    recorder.add({ kind: 'note', atMs: Date.now(), text: `${name}: ${text}` })
  }
  await operator.assignRoles(step.isController ? fault.victimId : brokerIds.witness)
  await waitForClients(clients)
  const healthyMs = Date.now()
  await sleep(healthyShare * durationMs)

  note(`injecting on broker ${fault.victimId}`)
  const injectedMs = Date.now()
  const events = () => operator.events.filter(({ timestampMs = 0 }) => timestampMs >= injectedMs)
  const heal = await fault.inject(target)
  const detectedMs = await waitForDetection(fault, events)
  await waitForClients(clients)
  note('all clients have resumed')
  await sleep(Math.max(0, injectedMs + durationMs - Date.now()))
  if (step.fault.endsWith('-of-two') && hasLostHealthyDisk(target, events(), injectedMs))
    problems.push(`${name}: the healthy disk lost its leadership`)

  note('healing')
  const healedMs = Date.now()
  await heal()
  await eventually(
    'the victim is reinstated',
    () => isReinstated(events()) || undefined,
    restoreTimeoutMs,
  )
  await operator.waitForFullIsr()
  await waitForClients(clients)
  problems.push(...wrongDemotions(fault, target, events()).map((text) => `${name}: ${text}`))
  return { name, healthyMs, injectedMs, detectedMs, healedMs, recoveredMs: Date.now() }
}

/** Returns the time of the event that names the victim, if the fault calls for one. */
async function waitForDetection(
  { detectedBy, victimId }: GrayFault,
  events: () => readonly ClusterEvent[],
): Promise<number | undefined> {
  if (detectedBy === undefined) return undefined
  const find = () =>
    events().find((event) => event.type === detectedBy && event.nodeId === victimId)
  const event = await eventually(`${detectedBy} for broker ${victimId}`, find, progressTimeoutMs)
  return event.timestampMs
}

/** Waits until every client has completed a new operation on every partition. */
async function waitForClients(clients: DefaultClients): Promise<void> {
  const nowMs = Date.now()
  await eventually(
    () => `progress of ${clients.stalledSince(nowMs).join(', ')}`,
    () => clients.stalledSince(nowMs).length === 0 || undefined,
    progressTimeoutMs,
  )
}

/** Whether every demotion among the events has ended. */
function isReinstated(events: readonly ClusterEvent[]): boolean {
  const demoted = new Set<string>()
  for (const event of events) {
    if (event.type !== 'brokerDemoted' && event.type !== 'brokerReinstated') continue
    const key = `${event.nodeId} ${formatDemotion(event)}`
    if (event.type === 'brokerDemoted') demoted.add(key)
    else demoted.delete(key)
  }
  return demoted.size === 0
}

/** The demotions of another broker or disk than the victim's, or for another reason. */
function wrongDemotions(
  { victimId, reason }: GrayFault,
  { disk }: Target,
  events: readonly ClusterEvent[],
): string[] {
  const directory = reason === 'network' ? '' : disk.logDirectory
  return events
    .filter((event) => event.type === 'brokerDemoted')
    .filter(
      (event) =>
        event.nodeId !== victimId || event.reason !== reason || event.directory !== directory,
    )
    .map((event) => `unexpected event: ${eventSubject(event)}: ${eventText(event)}`)
}

/** Whether the broker with two disks lost the leadership of the partition on its healthy one. */
function hasLostHealthyDisk(
  { victim }: Target,
  events: readonly ClusterEvent[],
  sinceMs: number,
): boolean {
  // A loaded machine can suspend a broker for so long that it is rightly fenced.
  const wasPaused = victim.process
    .events('process-paused')
    .some(({ time }) => Date.parse(String(time)) >= sinceMs)
  const hasMoved = events.some(
    (event) =>
      event.type === 'leaderElected' &&
      event.topic === topic &&
      event.partition === firstDiskPartition,
  )
  return hasMoved && !wasPaused
}
