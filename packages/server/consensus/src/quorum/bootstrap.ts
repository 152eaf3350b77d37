/**
 * Quorum bootstrap. The configured voters contact each other. Only if all report an empty log, and
 * no other peer has one either, does the one with the lowest ID write the first entry, which lists
 * their node and directory IDs as the voter set. The others start empty and replicate the log from
 * that node or from an existing quorum.
 */
import { type Clock, type Logger, max, sleep } from '@naru/base'
import type { ReplicaKey } from '@naru/raft'
import type { PeerHandshake } from '../peers/frame.ts'
import type { LinkCloseReason } from '../peers/peer-link.ts'
import type { RaftStorage } from '../storage/raft-storage.ts'
import type { QuorumSettings } from './quorum-settings.ts'
import { replicaKey } from './replica-key.ts'

export interface BootstrapOptions {
  readonly nodeId: number
  readonly self: ReplicaKey
  readonly quorum: QuorumSettings
  readonly openStorage: () => Promise<RaftStorage>
  /** Called before this node bootstraps a new cluster. Throws to prevent that. */
  readonly beforeNewCluster?: () => void
  readonly handshake: (nodeId: number) => Promise<PeerHandshake | LinkCloseReason>
  /** Whether any peer so far has had a log, be it a configured voter or not. */
  readonly findCluster: () => Promise<boolean>
  /** Called before the first entry is written. */
  readonly onBootstrap: () => void
  readonly clock: Clock
  readonly logger: Logger
}

const retryBackoffMs = 100
const logIntervalMs = 5_000
/** How often the controller of a recovered quorum contacts the brokers that have not returned. */
export const contactIntervalMs = 150

/** Why an empty node forms no cluster. It may wait forever, although all voters are running. */
const joinMessages = {
  noVoters:
    'Joining the cluster of controller.quorum.bootstrap.servers. To form a new cluster instead, set controller.quorum.voters',
  existingCluster:
    'Joining the cluster of a node that has a metadata log. If a majority of the voters have lost their disks, see docs/guides/RECOVERY.md',
}

/** Writes the initial voter set if this node bootstraps the cluster. Returns the storage to use. */
export async function maybeBootstrap(
  storage: RaftStorage,
  options: BootstrapOptions,
): Promise<RaftStorage> {
  const { self, openStorage, onBootstrap, logger } = options
  if (!isEmptyLog(storage)) return storage
  const voters = await initialVoters(options)
  if (voters === undefined) return storage
  options.beforeNewCluster?.()
  logger.info('quorum-bootstrapped', { voters })
  onBootstrap()
  await writeInitialVoters(storage, self, voters)
  await storage[Symbol.asyncDispose]()
  return openStorage()
}

export function isEmptyLog({ stored }: RaftStorage): boolean {
  return stored.snapshot === undefined && stored.entries.length === 0
}

/** Undefined if this node must not bootstrap the cluster. */
async function initialVoters(
  options: BootstrapOptions,
): Promise<readonly ReplicaKey[] | undefined> {
  const { nodeId, self, quorum, findCluster, clock, logger } = options
  const { voters, bootstrapServers, awaitsSurvivors = true } = quorum
  if (voters.size === 0 && bootstrapServers.length === 0) return [self]
  if (voters.size === 0) logger.info('quorum-joining', { message: joinMessages.noVoters })
  if (!voters.has(nodeId) || Math.min(...voters.keys()) !== nodeId) return undefined
  const others = [...voters.keys()].filter((id) => id !== nodeId)
  // Gives a survivor that is not among the configured voters time to make contact. A survivor that
  // is among them needs none, because every voter must report an empty log.
  const delayMs = awaitsSurvivors && others.length > 0 ? 3 * contactIntervalMs : 0
  const earliestMs = clock.monotonic() + delayMs
  for (let lastLoggedMs = Number.NEGATIVE_INFINITY; ;) {
    const responses = await Promise.all(others.map((id) => probeVoter(options, id)))
    const reachable = responses.filter((handshake) => handshake !== undefined)
    if (await findCluster()) {
      logger.info('quorum-joining', { message: joinMessages.existingCluster })
      return undefined
    }
    if (reachable.length === others.length) {
      if (clock.monotonic() >= earliestMs) return [self, ...reachable.map(replicaKey)].sort()
    } else if (clock.monotonic() - lastLoggedMs >= logIntervalMs) {
      lastLoggedMs = clock.monotonic()
      const missing = others.filter((id) => !reachable.some((handshake) => handshake.nodeId === id))
      logger.info('quorum-awaiting-voters', { missing })
    }
    await sleep(clock, retryBackoffMs)
  }
}

async function writeInitialVoters(
  storage: RaftStorage,
  self: ReplicaKey,
  voters: readonly ReplicaKey[],
): Promise<void> {
  await storage.persist({
    hardState: { term: max(storage.stored.hardState.term, 1n), vote: self },
    reset: undefined,
    entries: [{ index: 1n, term: 1n, kind: 'voters', voters }],
  })
}

/** The node's handshake, or undefined if it is unreachable or reports a different ID. */
async function probeVoter(
  { handshake, logger }: BootstrapOptions,
  nodeId: number,
): Promise<PeerHandshake | undefined> {
  const response = await handshake(nodeId)
  if (typeof response !== 'object') return undefined
  if (response.nodeId === nodeId) return response
  logger.error('quorum-node-has-another-id', { expected: nodeId, actual: response.nodeId })
  return undefined
}
