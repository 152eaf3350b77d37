/** The rule by which every demo selects its cluster. */

import { pluralize } from '@naru/base'
import { Failure, resolveUserPath } from '@naru/cli-kit'
import { bootstrapOf, clientConfig, defaultSource } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import type { ClusterView } from '@naru/client'
import { isDemotedByOperator } from '@naru/scaling'
import type { demoCommand } from '../demo-command.ts'
import { retry } from '../wait.ts'
import { findComposeCluster } from './compose-cluster.ts'
import { type ClusterAccess, connectTo } from './connection.ts'
import { type RunningCluster, replicas } from './demo-cluster.ts'
import { findDevCluster } from './dev-cluster.ts'

/** What a demo needs beyond three brokers. */
export interface Requirements {
  /** Why the demo cannot use a cluster, completing "the cluster ...". */
  readonly findObstacle?: (cluster: RunningCluster) => string | undefined
  /** Set by a demo that changes a whole cluster, and so never uses a running one. */
  readonly temporary?: {
    readonly reason: string
    /** Further brokers, numbered from 4, which the scenario starts. */
    readonly spareIds: readonly number[]
    readonly isSecure: boolean
  }
}

interface Selection {
  /** Undefined if the demo has to start a temporary cluster. */
  readonly running?: RunningCluster
  /** The first line of the output. */
  readonly announcement: string
}

const localMachine = { findDevCluster, findComposeCluster, describeCluster }

/**
 * Selects the cluster at the address that the user has given, else that of `naru dev`, else that of
 * Docker Compose, else a temporary one. Without an address, a cluster counts if it has the default
 * ports or the default directory, which excludes those that tests are running.
 *
 * @throws Failure if the given address is not that of a local cluster that the demo can use.
 */
export async function selectCluster(
  options: Omit<OptionsOf<typeof demoCommand>, 'format'>,
  { findObstacle, temporary }: Requirements,
  machine = localMachine,
): Promise<Selection> {
  if (temporary !== undefined) return { announcement: announceTemporary(temporary.reason) }
  if (options.temporary) return { announcement: announceTemporary('--temporary is set') }
  const { text, source } = bootstrapOf(options)
  const isGiven = source !== defaultSource
  const fallBack = (reason: string): Selection => {
    if (!isGiven) return { announcement: announceTemporary(reason) }
    throw new Failure('BROKERS_NOT_LOCAL', `Cannot run the demo at ${text} (${source}): ${reason}`)
  }
  const ports = loopbackPorts(text)
  if (ports === undefined)
    return fallBack('a demo kills brokers, so the address must be localhost:PORT')
  const found =
    (await machine.findDevCluster(ports, isGiven ? undefined : resolveUserPath('.naru'))) ??
    (await machine.findComposeCluster(ports))
  if (found === undefined) return fallBack('no naru dev or Docker Compose cluster was found')

  const name = `the ${found.kind} cluster`
  const cluster = { ...found, commandConfig: clientConfig(options).file ?? found.commandConfig }
  if (cluster.isSecure && cluster.commandConfig === undefined)
    return fallBack(`${name} is secured, and --command-config is not set`)
  const view = await machine.describeCluster(cluster)
  const obstacle = findMismatch(cluster, view) ?? findObstacle?.(cluster)
  if (obstacle !== undefined) return fallBack(`${name} ${obstacle}`)
  // A broker that was decommissioned is no longer registered, and must stay down.
  const nodeIds = view.brokers.map(({ nodeId }) => nodeId)
  const stoppedIds = cluster.stoppedIds.filter((nodeId) => nodeIds.includes(nodeId))
  const url = cluster.services['console']?.url
  return {
    running: { ...cluster, nodeIds, stoppedIds },
    announcement: `Using ${name} at ${cluster.bootstrap} · ${url ? `console ${url}` : 'no console'}\n`,
  }
}

export function announceTemporary(reason: string): string {
  return `Using a temporary cluster, because ${reason} · no console\n`
}

/**
 * Checks that the responding brokers are the processes that the demo would kill, and can lose one.
 * The port alone is no proof: that of a stopped broker may now be a tunnel to another cluster.
 */
function findMismatch(
  cluster: RunningCluster,
  { clusterId, brokers }: ClusterView,
): string | undefined {
  if (clusterId !== cluster.clusterId)
    return `has id ${cluster.clusterId}, but cluster ${clusterId} responds at its address`
  const foreign = brokers.find(
    ({ nodeId, port }) => !cluster.listeners.some((it) => it.nodeId === nodeId && it.port === port),
  )
  if (foreign !== undefined)
    return `includes broker ${foreign.nodeId}, which the demo cannot restart`
  if (brokers.length < replicas)
    return `has ${pluralize(brokers.length, 'broker')}, and the demo needs ${replicas}`
  const demoted = brokers.find(isDemotedByOperator)
  return demoted && `includes broker ${demoted.nodeId}, which is demoted`
}

/** Undefined if any address is that of another machine. */
function loopbackPorts(addresses: string): number[] | undefined {
  const pattern = /^(?:\w+:\/\/)?(?:localhost|127\.0\.0\.1|\[::1\]):(\d+)$/i
  const ports = addresses.split(',').map((address) => Number(pattern.exec(address.trim())?.[1]))
  return ports.every((port) => port > 0 && port < 2 ** 16) ? ports : undefined
}

async function describeCluster(cluster: ClusterAccess): Promise<ClusterView> {
  await using client = await connectTo(cluster)
  return await retry('the list of brokers', () => client.admin.cluster.describe())
}
