import { warn } from '@naru/cli-kit'
import { warnOfError } from '@naru/cli-kit/client'
import { connect, NaruError, type SecurityOptions } from '@naru/client'
import type { ReadyBroker } from '@naru/launcher'
import { maxVoters } from '@naru/launcher'
import { bootstrapOf } from './dev-report.ts'

/**
 * Promotes brokers added to a smaller cluster to voters, so that the quorum tolerates one failure.
 * If a promotion fails, the broker remains an observer and a warning is printed.
 */
export async function promoteObservers(
  brokers: readonly ReadyBroker[],
  security: SecurityOptions,
): Promise<readonly ReadyBroker[]> {
  await using client = await connect(bootstrapOf(brokers[0]), { ...security, onError: warnOfError })
  const { cluster } = client.admin
  const before = await cluster.quorum()
  const { brokers: views } = await cluster.describe()
  const hostOf = (id: number) => views.find(({ nodeId }) => nodeId === id)?.hostId ?? id
  const ids = brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  // A host has at most one voter.
  const voterHosts = new Set(before.voters.map(({ nodeId }) => hostOf(nodeId)))
  for (const [host, [id]] of [...Map.groupBy(ids, hostOf)].slice(0, maxVoters)) {
    if (id === undefined || voterHosts.has(host)) continue
    const observer = before.observers.find(({ nodeId }) => nodeId === id)
    // A former voter whose disk was replaced is skipped, since the controller adds it again.
    const isOwed = before.impairedVoters.some(({ nodeId }) => nodeId === id)
    if (observer?.directoryId === undefined || isOwed) continue
    try {
      await cluster.addVoter({ nodeId: id, directoryId: observer.directoryId })
    } catch (error) {
      if (!(error instanceof NaruError)) throw error
      warn(
        `cannot add broker ${id} as a voter: ${error.message}; retry with \`naru quorum add ${id}\``,
      )
    }
  }
  const { leader: leaderId, leaderEpoch, voters } = await cluster.quorum()
  const quorum = { leaderId, leaderEpoch, voters: voters.map(({ nodeId }) => nodeId) }
  return brokers.map((broker) => ({ ...broker, quorum }))
}
