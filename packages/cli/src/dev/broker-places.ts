/** The configuration files of the brokers of `naru dev`. Each is written once, so that a person's changes stay. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { usage } from '../failure.ts'
import {
  attempt,
  type FoundBroker,
  fileOf,
  firstPort,
  voterIds,
  votersOf,
} from './found-brokers.ts'
import { hasPorts, portsOf } from './port-rule.ts'

export interface BrokerPlace {
  readonly nodeId: number
  readonly file: string
  /** Lines of a new file. Undefined: the file exists. */
  readonly lines: readonly string[] | undefined
  /** What the start says over it, as `key=value`. */
  readonly settings: readonly string[]
}

type Keys = Readonly<Record<string, string>>

interface Plan {
  readonly found: readonly FoundBroker[]
  readonly count: number
  /** Kafka port of broker 1. */
  readonly first: number
  /** Whether `port` was given, which wins over the files. */
  readonly isMoved: boolean
}

const voters = 'controller.quorum.voters'
const bootstrapServers = 'controller.quorum.bootstrap.servers'
const internalListeners = 'naru.internal.listeners'
export const votersMax = 3

/** `port`: the Kafka port of broker 1; the others follow from it. Undefined: the ports in the files. */
export function planBrokers(
  directory: string,
  found: readonly FoundBroker[],
  { count, port }: { count: number; port: number | undefined },
): BrokerPlace[] {
  const first = port ?? firstPort(found)
  const plan = { found, count, first, isMoved: port !== undefined }
  if (count > 1 && !hasPorts(count, first)) {
    throw usage(`There are no ports for ${count} brokers from ${first} on`)
  }
  const quorum = quorumKeys(plan)
  return Array.from({ length: count }, (_, index) => {
    const nodeId = index + 1
    const there = found.find((each) => each.nodeId === nodeId)
    const written = {
      'node.id': String(nodeId),
      ...listenerKeys(nodeId, first),
      ...quorum,
      'log.dirs': join(directory, `broker-${nodeId}`, 'data'),
    }
    return {
      nodeId,
      file: fileOf(directory, nodeId),
      lines: there === undefined ? linesOf(written) : undefined,
      settings: linesOf({ 'naru.log.format': 'json', ...keysOver(nodeId, there, plan) }),
    }
  })
}

export function writeFiles(places: readonly BrokerPlace[]): void {
  for (const { file, lines } of places) {
    if (lines === undefined) continue
    attempt(`Cannot write ${file}`, () => {
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, [...lines, ''].join('\n'), { flag: 'wx' })
    })
  }
}

/**
 * How a new broker finds the cluster. The first voters are fixed when the first file is written. A cluster that began as a single broker
 * has no such list: the others look for that broker, instead of founding a second cluster.
 */
function quorumKeys({ found, count, first }: Plan): Keys {
  const named = votersOf(found)
  if (named !== undefined) return { [voters]: named }
  const founder = found[0]
  if (founder !== undefined) {
    const own = founder.get(internalListeners)
    return { [bootstrapServers]: own || internalOf(founder.nodeId, first) }
  }
  if (count === 1) return {}
  const ids = Array.from({ length: Math.min(count, votersMax) }, (_, index) => index + 1)
  return { [voters]: votersText(ids, first) }
}

/** Settings that win over the file: other ports, and listeners that files of earlier versions lack. */
function keysOver(nodeId: number, there: FoundBroker | undefined, plan: Plan): Keys {
  const { count, first, isMoved } = plan
  const keys = listenerKeys(nodeId, first)
  const isSaid = (key: string) => there === undefined || there.get(key) !== undefined
  const over = Object.entries(keys).filter(([key]) => isMoved || !isSaid(key))
  const set: Record<string, string> = Object.fromEntries(over)
  const ids = voterIds(there?.get(voters))
  const servers = there?.get(bootstrapServers)
  if (isMoved && ids.length > 0) set[voters] = votersText(ids, first)
  if (isMoved && servers) set[bootstrapServers] = internalOf(1, first)
  // A single broker needs no listener for other brokers, and starts faster without.
  if (count === 1 && ids.length === 0 && !servers) set[internalListeners] = ''
  return set
}

function listenerKeys(nodeId: number, first: number): Keys {
  const { kafka, grpc, http } = portsOf(nodeId, first)
  const listeners = `PLAINTEXT://localhost:${kafka}`
  if (!hasPorts(nodeId, first)) return { listeners }
  return {
    listeners,
    'naru.grpc.listeners': `localhost:${grpc}`,
    [internalListeners]: internalOf(nodeId, first),
    'naru.http.listeners': `localhost:${http}`,
  }
}

function internalOf(nodeId: number, first: number): string {
  return `localhost:${portsOf(nodeId, first).internal}`
}

function votersText(ids: readonly number[], first: number): string {
  return ids.map((id) => `${id}@${internalOf(id, first)}`).join(',')
}

function linesOf(keys: Keys): string[] {
  return Object.entries(keys).map(([key, value]) => `${key}=${value}`)
}
