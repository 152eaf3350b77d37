/**
 * How a cluster begins. The nodes that the configuration names as voters contact each other. Only if all of them answer with an empty log,
 * the one with the lowest id writes the first entry, which names them and their disks as the voters. The others start with an empty log,
 * and get it from the founder or from an existing quorum.
 */
import { type Clock, type Logger, max, pause } from '@naru/base'
import type { ReplicaKey } from '@naru/raft'
import type { Hello } from '../peers/frame.ts'
import type { LinkEnd } from '../peers/peer-link.ts'
import type { RaftStorage } from '../storage/raft-storage.ts'
import type { QuorumSettings } from './quorum-settings.ts'
import { replicaKey } from './replica-key.ts'

export interface FoundingOptions {
  readonly nodeId: number
  readonly self: ReplicaKey
  readonly quorum: QuorumSettings
  readonly openStorage: () => Promise<RaftStorage>
  /** Called before this node bootstraps a new cluster. Throws to prevent that. */
  readonly beforeNewCluster?: () => void
  readonly greet: (nodeId: number) => Promise<Hello | LinkEnd>
  /** Called before the first entry is written. */
  readonly onFounding: () => void
  readonly clock: Clock
  readonly logger: Logger
}

const retryMs = 100
const saidEveryMs = 5_000

/** The storage. If this node founds the cluster, the log has the first voters. */
export async function foundedStorage(
  storage: RaftStorage,
  options: FoundingOptions,
): Promise<RaftStorage> {
  const { self, openStorage, onFounding, logger } = options
  if (hasVoters(storage)) return storage
  // A log without voters is of an old version, for a single broker.
  const voters = isEmptyLog(storage) ? await firstVoters(options) : [self]
  if (voters === undefined) return storage
  if (isEmptyLog(storage)) options.beforeNewCluster?.()
  logger.info('quorum-founded', { voters })
  onFounding()
  await writeFirstVoters(storage, self, voters)
  await storage[Symbol.asyncDispose]()
  return openStorage()
}

export function isEmptyLog({ stored }: RaftStorage): boolean {
  return stored.snapshot === undefined && stored.entries.length === 0
}

function hasVoters({ stored }: RaftStorage): boolean {
  return stored.snapshot !== undefined || stored.entries.some(({ kind }) => kind === 'voters')
}

/** Undefined when this node is not the founder. */
async function firstVoters(options: FoundingOptions): Promise<readonly ReplicaKey[] | undefined> {
  const { nodeId, self, quorum, clock, logger } = options
  const { voters, bootstrapServers } = quorum
  if (voters.size === 0 && bootstrapServers.length === 0) return [self]
  if (!voters.has(nodeId) || Math.min(...voters.keys()) !== nodeId) return undefined
  const others = [...voters.keys()].filter((id) => id !== nodeId)
  for (let saidMs = Number.NEGATIVE_INFINITY; ; ) {
    const answers = await Promise.all(others.map((id) => greetNode(options, id)))
    const present = answers.filter((hello) => hello !== undefined)
    if (present.some(({ isEmpty }) => !isEmpty)) return undefined
    if (present.length === others.length) return [self, ...present.map(replicaKey)].sort()
    if (clock.monotonic() - saidMs >= saidEveryMs) {
      saidMs = clock.monotonic()
      const missing = others.filter((id) => !present.some((hello) => hello.nodeId === id))
      logger.info('quorum-waits-for-nodes', { missing })
    }
    await pause(clock, retryMs)
  }
}

async function writeFirstVoters(
  storage: RaftStorage,
  self: ReplicaKey,
  voters: readonly ReplicaKey[],
): Promise<void> {
  const { entries, hardState } = storage.stored
  const last = entries.at(-1)
  const term = max(last?.term ?? 1n, 1n)
  await storage.persist({
    hardState: { term: max(hardState.term, term), vote: self },
    reset: undefined,
    entries: [{ index: (last?.index ?? 0n) + 1n, term, kind: 'voters', voters }],
  })
}

/** The Hello of a named node, if it answers at its address. */
async function greetNode(
  { greet, logger }: FoundingOptions,
  nodeId: number,
): Promise<Hello | undefined> {
  const answer = await greet(nodeId)
  if (typeof answer !== 'object') return undefined
  if (answer.nodeId === nodeId) return answer
  logger.error('quorum-node-has-another-id', { expected: nodeId, found: answer.nodeId })
  return undefined
}
