/** Config files of the `naru dev` brokers. Each is written only once, to preserve user edits. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { usageError } from '@naru/cli-kit'
import { controllerPortsOf, hasPorts, portsOf } from '../ports/port-layout.ts'
import {
  configPath,
  type ExistingBroker,
  firstPort,
  shardCount,
  voterIds,
  votersOf,
  withFileErrors,
} from './existing-brokers.ts'

export interface BrokerSpec {
  readonly nodeId: number
  readonly file: string
  /** Contents of the file to create; undefined if it already exists. */
  readonly lines: readonly string[] | undefined
  /** Command-line overrides, as `key=value`. */
  readonly settings: readonly string[]
}

type Properties = Readonly<Record<string, string>>

export interface ClusterPlan {
  /** The number of brokers. */
  readonly count: number
  /** The number of dedicated controllers. Default: 0. */
  readonly controllers?: number
  /** The Kafka port of broker 1, from which all others are derived. Default: as configured. */
  readonly port: number | undefined
  readonly securitySettings?: readonly string[] | undefined
  /** Settings of this run, for each broker whose file does not have the key. */
  readonly defaults?: Properties
}

interface Plan {
  readonly controllers: number
  readonly existing: readonly ExistingBroker[]
  readonly count: number
  /** Kafka port of broker 1. */
  readonly basePort: number
  /** Whether `port` was specified, which overrides the files. */
  readonly hasPortOverride: boolean
  readonly protocol: 'PLAINTEXT' | 'SASL_SSL'
}

/** Relative to the file, so that the cluster's directory can be moved or copied. */
export const storageConfig = { 'naru.base.dir': '.', 'log.dirs': 'data' }

const voters = 'controller.quorum.voters'
const bootstrapServers = 'controller.quorum.bootstrap.servers'
const internalListeners = 'naru.internal.listeners'
export const maxVoters = 3
const replicationFactorKeys = [
  'default.replication.factor',
  'offsets.topic.replication.factor',
  'share.coordinator.state.topic.replication.factor',
  'transaction.state.log.replication.factor',
]

export function planBrokers(
  directory: string,
  existing: readonly ExistingBroker[],
  { count, controllers = 0, port, securitySettings, defaults = {} }: ClusterPlan,
): BrokerSpec[] {
  const basePort = port ?? firstPort(existing)
  const protocol = securitySettings === undefined ? 'PLAINTEXT' : 'SASL_SSL'
  const plan: Plan = {
    existing,
    count,
    controllers,
    basePort,
    protocol,
    hasPortOverride: port !== undefined,
  }
  if (count > 1 && !hasPorts(count, basePort)) {
    throw usageError(
      `Base port ${basePort} is too high for ${count} brokers: all listener ports must be <= 65535`,
    )
  }
  const quorum = quorumConfig(plan)
  return Array.from({ length: count }, (_, index) => {
    const nodeId = index + 1
    const current = existing.find((broker) => broker.nodeId === nodeId)
    const properties = {
      'node.id': String(nodeId),
      ...listenerConfig(nodeId, plan),
      ...quorum,
      ...storageConfig,
      // As in Kafka's sample config. The default delays every new group and service by 3 s.
      'group.initial.rebalance.delay.ms': '0',
    }
    const unset = Object.entries(defaults).filter(([key]) => current?.get(key) === undefined)
    const overrides = { ...Object.fromEntries(unset), ...overridesFor(nodeId, current, plan) }
    return {
      nodeId,
      file: configPath(directory, nodeId),
      lines:
        current === undefined ? [...linesOf(properties), ...(securitySettings ?? [])] : undefined,
      settings: linesOf({ 'naru.log.format': 'json', ...overrides }),
    }
  })
}

export function writeFiles(specs: readonly BrokerSpec[]): void {
  for (const { file, lines } of specs) {
    if (lines === undefined) continue
    withFileErrors(`Cannot write ${file}`, () => {
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, [...lines, ''].join('\n'), { flag: 'wx', mode: 0o600 })
    })
  }
}

/**
 * Returns the quorum config for a new broker. The initial voters are fixed when the first file is
 * written. A cluster that started with one broker has no voter list, so new brokers use that broker
 * as their bootstrap server instead of forming a second cluster.
 */
function quorumConfig(plan: Plan): Properties {
  const { existing, count, basePort } = plan
  if (plan.controllers > 0) return { 'process.roles': 'broker', [bootstrapServers]: seedsOf(plan) }
  const configured = votersOf(existing)
  if (configured !== undefined) return { [voters]: configured }
  const seed = existing[0]
  if (seed !== undefined) {
    const listener = seed.get(internalListeners)
    return { [bootstrapServers]: listener || internalOf(seed.nodeId, basePort) }
  }
  if (count === 1) return {}
  const ids = Array.from({ length: Math.min(count, maxVoters) }, (_, index) => index + 1)
  return { [voters]: votersText(ids, basePort) }
}

/** Returns the overrides: changed ports, and listeners that a file does not configure. */
function overridesFor(nodeId: number, current: ExistingBroker | undefined, plan: Plan): Properties {
  const { count, controllers, basePort, hasPortOverride } = plan
  const keys = listenerConfig(nodeId, plan)
  const isConfigured = (key: string) => current === undefined || current.get(key) !== undefined
  const entries = Object.entries(keys).filter(([key]) => hasPortOverride || !isConfigured(key))
  const overrides: Record<string, string> = Object.fromEntries(entries)
  const ids = voterIds(current?.get(voters))
  const servers = current?.get(bootstrapServers)
  if (hasPortOverride && ids.length > 0) overrides[voters] = votersText(ids, basePort)
  if (hasPortOverride && servers) overrides[bootstrapServers] = seedsOf(plan)
  // A single broker needs no inter-broker listener and starts faster without one.
  const isAlone = count + controllers === 1 && shardCount(current?.get) === 1
  if (isAlone && ids.length === 0 && !servers) overrides[internalListeners] = ''
  // A default replication factor counts voters as future brokers. With fewer brokers than dedicated
  // controllers, the creation of topics would wait for brokers that never come.
  for (const key of count < Math.min(controllers, maxVoters) ? replicationFactorKeys : []) {
    if (current?.get(key) === undefined) overrides[key] = String(count)
  }
  return overrides
}

function listenerConfig(nodeId: number, { basePort, protocol }: Plan): Properties {
  const { kafka, grpc, http } = portsOf(nodeId, basePort)
  const listeners = `${protocol}://localhost:${kafka}`
  if (!hasPorts(nodeId, basePort)) return { listeners }
  return {
    listeners,
    'naru.grpc.listeners': `localhost:${grpc}`,
    [internalListeners]: internalOf(nodeId, basePort),
    'naru.http.listeners': `localhost:${http}`,
  }
}

/** The internal listeners of the dedicated controllers, or else that of broker 1. */
function seedsOf({ controllers, basePort }: Plan): string {
  const ports = Array.from({ length: controllers }, (_, index) =>
    controllerPortsOf(index, basePort),
  )
  return ports.map(({ internal }) => `localhost:${internal}`).join(',') || internalOf(1, basePort)
}

function internalOf(nodeId: number, basePort: number): string {
  return `localhost:${portsOf(nodeId, basePort).internal}`
}

function votersText(ids: readonly number[], basePort: number): string {
  return ids.map((id) => `${id}@${internalOf(id, basePort)}`).join(',')
}

export function linesOf(keys: Properties): string[] {
  return Object.entries(keys).map(([key, value]) => `${key}=${value}`)
}
