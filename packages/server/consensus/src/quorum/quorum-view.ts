import type { Clock } from '@naru/base'
import { impairedVoters, type MetadataImage } from '@naru/metadata'
import type { ImpairedVoter } from '@naru/model'
import type { Progress } from '@naru/raft'
import type { QuorumView } from './quorum-operations.ts'
import type { RaftNode } from './raft-node.ts'
import { directoryIdOf, nodeOf, replicaKey, voterKeyOf } from './replica-key.ts'

/** Observers that have been inactive for longer are omitted. */
const observerTimeoutMs = 2_000

interface Member {
  readonly self: string
  readonly node: RaftNode
}

/** The leader's view of the quorum. */
export function quorumView(member: Member, image: MetadataImage, clock: Clock): QuorumView {
  const { self } = member
  const { raft } = member.node
  const { log, voters, progress } = raft
  const keys = new Set([...voters, ...observersOf(raft, clock.monotonic())])
  const wallMs = (monotonicMs: number | undefined) =>
    monotonicMs === undefined
      ? -1n
      : BigInt(Math.round(clock.now() - (clock.monotonic() - monotonicMs)))
  const nowMs = clock.monotonic()
  const replicaOf = (key: string, tracked: Progress | undefined) => ({
    nodeId: nodeOf(key),
    directoryId: directoryIdOf(key),
    isVoter: voters.includes(key),
    logEndOffset: (key === self ? log.lastIndex : (tracked?.matchIndex ?? -2n)) + 1n,
    lastFetchMs: wallMs(key === self ? nowMs : tracked?.lastContactMs),
    // A recovering voter does not count toward a majority (R12), however much it has replicated.
    // Rule R12 is in docs/internals/REPLICATION.md.
    lastCaughtUpMs: tracked?.isRecovering
      ? -1n
      : wallMs(key === self ? nowMs : tracked?.caughtUpMs),
  })
  return {
    leaderId: nodeOf(self),
    leaderEpoch: Number(raft.term),
    highWatermark: log.commitIndex + 1n,
    replicas: [...keys].sort().map((key) => replicaOf(key, progress.get(key))),
    impairedVoters: impairedVotersOf(member, image),
  }
}

/** As of the last applied entry. Only the leader knows whether other voters are recovering. */
export function impairedVotersOf({ self, node }: Member, image: MetadataImage): ImpairedVoter[] {
  const { raft, appliedIndex } = node
  return impairedVoters(image, raft.votersAt(appliedIndex).map(voterKeyOf), (voter) => {
    const key = replicaKey(voter)
    return key === self ? raft.isRecovering : raft.progress.get(key)?.isRecovering === true
  })
}

/** The active observers. If a node's disk was replaced, only its current replica is included. */
function observersOf({ voters, progress }: RaftNode['raft'], nowMs: number): string[] {
  const newest = new Map<number, string>()
  const lastContactMsOf = (key: string) =>
    progress.get(key)?.lastContactMs ?? Number.NEGATIVE_INFINITY
  for (const [key, { lastContactMs }] of progress) {
    if (voters.includes(key) || nowMs - lastContactMs >= observerTimeoutMs) continue
    const other = newest.get(nodeOf(key))
    if (other === undefined || lastContactMsOf(other) < lastContactMs) newest.set(nodeOf(key), key)
  }
  return [...newest.values()]
}
