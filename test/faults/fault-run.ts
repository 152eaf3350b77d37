/** A cluster that is broken again and again while other people's clients write and read; what they saw is checked in the end. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { committedOffsets } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'
import { createReplicated, differingReplicas, untilWhole } from '../support/replicated-topic.ts'
import { SmallDisk } from '../support/small-disk.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'
import { type Clients, startClients } from './clients/clients.ts'
import { groupSettings, possibleGroups } from './clients/groups.ts'
import { type FaultName, faultSchedule, type Step } from './fault-schedule.ts'
import { inflict, possibleFaults, type Scene } from './faults.ts'
import { disturb } from './member-faults.ts'
import { RecordedHistory } from './recorded-history.ts'

const topic = 'load'
const partitions = 4
const diskMb = 256
/** A dozen programs share a machine with the tests beside them: a broker may be late without being gone. */
const settings = { 'controller.quorum.election.timeout.ms': '1500', ...groupSettings }
/** Each process and each disk waits for the exit of this one. */
const listenersMax = 100
/** For whoever waits for answers, at the start or after a fault is over: a busy machine takes long to start a JVM. */
const recoveryMsMax = 180_000

export interface RunOptions {
  readonly seed: number
  /** Takes the history and what the brokers log. */
  readonly directory: string
  /** What is done to the cluster; without them everything that this machine allows. */
  readonly faults?: readonly FaultName[] | undefined
  /** From the begin of one to that of the next, where they do not take longer. */
  readonly everyMs?: number | undefined
  /** What brokers run in the place of this version. */
  readonly otherVersion?: readonly string[] | undefined
  /** Asked after each fault. */
  readonly isOver: (steps: number) => boolean
  readonly tell: (line: string) => void
}

/** What clients noticed of one kind of fault, from its begin until all have answers again. */
export interface Tally {
  times: number
  acknowledged: number
  /** The longest time in which nothing was acknowledged to anybody. */
  silenceMs: number
}

export interface Outcome {
  readonly tallies: ReadonlyMap<FaultName, Tally>
  readonly acknowledged: number
  /** The longest time in which a group was given nothing of a partition. */
  readonly pauseMs: number
  /** Everything that is wrong, in words; empty when nothing is. */
  readonly findings: string
}

export async function runFaults(options: RunOptions): Promise<Outcome> {
  const file = join(options.directory, 'history.jsonl')
  process.setMaxListeners(listenersMax)
  using disks = new DisposableStack()
  await using cluster = await TestCluster.prepare({ hasProxies: true, settings })
  for (const broker of cluster.brokers) broker.otherVersion = options.otherVersion
  const groups = possibleGroups()
  const scene: Scene = { cluster, topic, partitions, disks: addDisks(cluster, disks), groups }
  try {
    await cluster.startAll()
    await createReplicated(cluster, topic, partitions)
    const running = breakAndMend(scene, file, options)
    const outcome = await running.catch(async (error: Error) => {
      // What clients saw until then may say why.
      throw new Error(`${error.message}\n${await check(file)}`, { cause: error })
    })
    const differing = await differingReplicas(cluster, topic)
    const replicas = differing.map((name) => `the replicas of ${name} differ\n`).join('')
    return { ...outcome, findings: `${replicas}${await check(file)}` }
  } finally {
    for (const { id, log } of cluster.brokers) {
      writeFileSync(join(options.directory, `broker-${id}.log`), log)
    }
  }
}

/** Gives each broker a second log directory, which can be filled up. */
function addDisks(cluster: TestCluster, mounted: DisposableStack): Scene['disks'] {
  const disks: [Scene['cluster']['brokers'][number], SmallDisk][] = []
  for (const broker of cluster.brokers) {
    const disk = SmallDisk.mount(diskMb)
    if (disk === undefined) break
    mounted.use(disk)
    broker.settings.set('log.dirs', `${broker.dataDirectory},${disk.path}`)
    disks.push([broker, disk])
  }
  return new Map(disks)
}

async function breakAndMend(scene: Scene, file: string, options: RunOptions) {
  const { cluster, groups } = scene
  await using history = new RecordedHistory(file, partitions)
  const { bootstrap } = cluster
  const place = { bootstrap, name: topic, partitions }
  await using clients = await startClients(place, groups, history)
  await answered(history)
  await read(history)
  const tallies = await breakWithMembers(scene, clients, history, options)
  await untilWhole(cluster, topic)
  await clients.finishWriting()
  const hasReadAll = () => nobody(history.behind())
  // Who has not is found by the checker, which knows what is missing.
  await eventually('everybody has read everything', hasReadAll, recoveryMsMax).catch(() => {})
  await askCommitted(scene, history)
  history.add({ kind: 'healed', atMs: Date.now() })
  return { tallies, acknowledged: history.acknowledged, pauseMs: history.pauseMs }
}

async function breakAll(
  scene: Scene,
  { librdkafka }: Clients,
  history: RecordedHistory,
  { seed, faults = possibleFaults(scene), everyMs = 0, isOver, tell }: RunOptions,
): Promise<Outcome['tallies']> {
  const tallies = new Map<FaultName, Tally>()
  if (librdkafka === undefined) tell('running without librdkafka: install python3-venv')
  let steps = 0
  for (const step of faultSchedule(seed, partitions, faults)) {
    const turn = pause(everyMs)
    await pause(step.calmMs)
    const before = history.acknowledged
    history.takeSilenceMs()
    history.add({ kind: 'note', atMs: Date.now(), text: JSON.stringify(step) })
    await take(scene, step, history)
    await librdkafka?.catchUp(history.endOffsets, recoveryMsMax)
    await askCommitted(scene, history)
    const acknowledged = history.acknowledged - before
    const silenceMs = history.takeSilenceMs()
    tell(`${step.fault}, ${step.holdMs} ms: ${acknowledged} records, silence ${silenceMs} ms`)
    count(tallies, step.fault, { times: 1, acknowledged, silenceMs })
    if (isOver(++steps)) break
    await turn
  }
  return tallies
}

/** Meanwhile members of groups come and go. In the end all partitions have to be read again soon. */
async function breakWithMembers(
  scene: Scene,
  clients: Clients,
  history: RecordedHistory,
  options: RunOptions,
): Promise<Outcome['tallies']> {
  const isOver = new AbortController()
  const note = (text: string) => history.add({ kind: 'note', atMs: Date.now(), text })
  const disturbing = disturb(clients.members, isOver.signal, { seed: options.seed, tell: note })
  const breaking = breakAll(scene, clients, history, options)
  const end = () => isOver.abort()
  void breaking.then(end, end)
  await disturbing
  const tallies = await breaking
  // Where nobody reads is found by the checker, too.
  await read(history).catch(() => {})
  return tallies
}

/** What the cluster itself says of the offsets of its groups. */
async function askCommitted({ cluster, groups }: Scene, history: RecordedHistory): Promise<void> {
  for (const { name: group } of groups) {
    const beginMs = Date.now()
    for (const [partition, offset] of await committedOffsets(cluster, group, topic)) {
      const what = { client: 'cluster', group, partition, offset }
      history.add({ kind: 'committed', ...what, beginMs, endMs: Date.now() })
    }
  }
}

async function take(scene: Scene, step: Step, history: RecordedHistory): Promise<void> {
  const mend = await inflict(scene, step)
  await pause(step.holdMs)
  await mend()
  await answered(history)
}

/** Resolves when every writer has had something acknowledged, in every partition, that it has sent from now on. */
async function answered(history: RecordedHistory): Promise<void> {
  const nowMs = Date.now()
  const look = () => nobody(history.unansweredSince(nowMs))
  try {
    await eventually('every writer has answers', look, recoveryMsMax)
  } catch (error) {
    throw new Error(`Without: ${history.unansweredSince(nowMs)}`, { cause: error })
  }
}

/** Resolves when every group has been given something of every partition from now on. */
async function read(history: RecordedHistory): Promise<void> {
  const nowMs = Date.now()
  const look = () => nobody(history.unreadSince(nowMs))
  await eventually('every group reads every partition', look, recoveryMsMax)
}

function nobody(names: readonly string[]): true | undefined {
  return names.length === 0 || undefined
}

function count(tallies: Map<FaultName, Tally>, fault: FaultName, more: Tally): void {
  const tally = tallies.get(fault) ?? { times: 0, acknowledged: 0, silenceMs: 0 }
  tallies.set(fault, {
    times: tally.times + more.times,
    acknowledged: tally.acknowledged + more.acknowledged,
    silenceMs: Math.max(tally.silenceMs, more.silenceMs),
  })
}

/** By another program, which shares nothing with this one but the file. */
async function check(file: string): Promise<string> {
  const program = join(root, 'test/faults/checker/main.ts')
  const checker = spawn(process.execPath, [program, file], { stdio: ['ignore', 'pipe', 'inherit'] })
  const printed = checker.stdout.setEncoding('utf8').toArray()
  const [code] = await once(checker, 'close')
  const found = (await printed).join('')
  return code === 0 || found !== '' ? found : `the checker ended with ${code}`
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
