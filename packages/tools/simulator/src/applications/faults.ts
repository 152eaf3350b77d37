/** Faults between the applications and the brokers. */
import type { SeededRandom } from '@naru/fakes'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { type Application, delayGraceMs } from './application.ts'
import { timeouts } from './application-options.ts'

export interface FaultTarget {
  readonly cluster: ReplicationCluster
  readonly random: SeededRandom
  readonly applications: readonly Application[]
}

export interface InjectedFault {
  readonly description: string
  readonly durationMs: number
  heal?(): void
}

type Fault = (target: FaultTarget) => InjectedFault

/** Around each timeout. */
const durationsMs = [300, timeouts.requestMs + 500, timeouts.retryMs + 1_000, 12_000]
const outagesMs = [...durationsMs, 30_000, 70_000, 300_000]

function crash({ cluster, random }: FaultTarget, nodes: readonly ClusterNode[]) {
  const isPowerLost = random.chance(0.3)
  for (const node of nodes) cluster.kill(node, { isPowerLost })
  return () => {
    for (const node of nodes) cluster.start(node)
  }
}

function shutDown(target: FaultTarget, nodes: readonly ClusterNode[]) {
  for (const node of nodes) node.stop()
  return () => crash(target, nodes)()
}

function freeze({ cluster }: FaultTarget, nodes: readonly ClusterNode[]) {
  for (const { host } of nodes) cluster.network.stop(host)
  return () => {
    for (const { host } of nodes) cluster.network.resume(host)
  }
}

const stopBrokers: Fault = (target) => {
  const { cluster, random } = target
  const nodes = random.chance(0.6) ? cluster.nodes : [random.pick(cluster.nodes)]
  const stop = random.pick([crash, crash, shutDown, freeze, freeze])
  return {
    description: `${stop.name} ${nodes.map(({ host }) => host)}`,
    durationMs: random.pick(nodes.length === cluster.nodes.length ? outagesMs : durationsMs),
    heal: stop(target, nodes),
  }
}

const hangConnections: Fault = ({ applications, random }) => {
  const chance = random.pick([0.3, 1])
  for (const { network } of applications) network.hang(() => random.chance(chance))
  return { description: `hang connections with chance ${chance}`, durationMs: 0 }
}

const isolateApplication: Fault = ({ applications, cluster, random }) => {
  const { name, network } = random.pick(applications)
  const { host } = random.pick(cluster.nodes)
  const isPartial = random.chance(0.3)
  network.restrictTo((other) => isPartial && other !== host)
  return {
    description: `isolate ${name} from ${isPartial ? host : 'all brokers'}`,
    durationMs: random.pick(durationsMs),
    heal: () => network.restrictTo(() => true),
  }
}

const pauseApplication: Fault = ({ applications, random }) => {
  const application = random.pick(applications)
  const durationMs = random.pick(durationsMs)
  application.pause(durationMs)
  return { description: `pause ${application.name}`, durationMs }
}

const loseWrites: Fault = ({ cluster: { transport }, random }) => {
  transport.lossChance = random.pick([0.05, 0.3])
  return {
    description: `lose writes with chance ${transport.lossChance}`,
    durationMs: random.pick(durationsMs),
    heal: () => {
      transport.lossChance = 0
    },
  }
}

export const delayTraffic: Fault = ({ cluster: { transport }, random, applications }) => {
  // `Application.call` grants the same time to the calls that start during the fault.
  for (const application of applications) application.extendDeadlines(delayGraceMs)
  const { maxLatencyMs } = transport
  transport.maxLatencyMs = random.pick([0.3, 1, 2]) * timeouts.requestMs
  return {
    description: `delay traffic by up to ${transport.maxLatencyMs} ms`,
    durationMs: random.pick(durationsMs),
    heal: () => {
      transport.maxLatencyMs = maxLatencyMs
    },
  }
}

export const faults: readonly Fault[] = [
  stopBrokers,
  stopBrokers,
  stopBrokers,
  hangConnections,
  isolateApplication,
  pauseApplication,
  loseWrites,
  delayTraffic,
]
