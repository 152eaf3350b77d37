/** One round of `naru demo failover`: brokers fail under load, and the cluster recovers. */

import { Failure } from '@naru/cli-kit'
import { NaruError, type QuorumView } from '@naru/client'
import { failoverTimeline } from '@naru/monitoring'
import { checkInSync } from './cluster/in-sync.ts'
import type { DemoContext } from './demo-context.ts'
import type { FailoverFault, FailoverTarget } from './failover-target.ts'
import { stallAfter } from './failover-times.ts'
import { NotYet, waitFor } from './wait.ts'

/** Times are milliseconds after the fault. */
export interface FailoverRound {
  readonly round: number
  readonly target: FailoverTarget
  readonly fault: FailoverFault
  /** Node ids of the killed or paused brokers. */
  readonly killed: readonly number[]
  /** The node that the demo made the controller before the fault; undefined if none. */
  readonly controllerMovedTo: number | undefined
  /** The new quorum leader; undefined if unchanged. */
  readonly controller: number | undefined
  readonly controllerMs: number | undefined
  /** Undefined if the broker was already fenced, which can happen on an overloaded machine. */
  readonly fencedMs: number | undefined
  readonly fenceReason: string
  /** Undefined if the partition leader did not change. */
  readonly electedMs: number | undefined
  /** The partition leader after the failover. */
  readonly leader: number
  /** Time until the first acknowledgement from the new leader. */
  readonly writtenMs: number
  /** The longest time without an acknowledgement. */
  readonly stallMs: number
  /** Time until all brokers were unfenced and the ISR was full. */
  readonly recoveredMs: number
}

/** Acknowledgements before each round, so that the load is steady when a broker is killed. */
const warmUpAcks = 10

export async function runFailoverRound(
  context: DemoContext,
  { round, target, fault }: Pick<FailoverRound, 'round' | 'target' | 'fault'>,
  onKilled: (victims: Pick<FailoverRound, 'killed' | 'controllerMovedTo'>) => void,
): Promise<FailoverRound> {
  const { load, events, topic } = context
  await load.waitForAcks(warmUpAcks)
  const { leader, controller, killed, controllerMovedTo } = await selectVictims(context, target)
  const before = { acks: load.acknowledged.length - 1, events: events.count }
  const outage = await (fault === 'pause' ? pause : kill)(context, killed)
  const { atMs } = outage
  onKilled({ killed, controllerMovedTo })
  const names = `broker ${killed.join(', ')}`
  // After a full outage, writes cannot resume until the brokers restart.
  if (target === 'all') await outage.end()
  const stall = await waitFor(`an acknowledgement after the failure of ${names}`, () =>
    stallAfter(atMs, load.since(before.acks)),
  )
  if (target !== 'all') await outage.end()
  const recoveredMs = await events.waitForRecovery(before.events, { nodeIds: killed, topic, atMs })
  return {
    round,
    target,
    fault,
    killed,
    controllerMovedTo,
    ...failoverTimeline(events.since(before.events), { atMs, killed, leader, controller, topic }),
    writtenMs: stall.endMs - atMs,
    stallMs: stall.durationMs,
    recoveredMs: recoveredMs - atMs,
  }
}

/** If the demo ends first, its disposal brings the brokers back. */
interface Outage {
  readonly atMs: number
  end(): Promise<unknown>
}

async function kill(
  { cluster: { control } }: DemoContext,
  nodeIds: readonly number[],
): Promise<Outage> {
  const times = await Promise.all(nodeIds.map((nodeId) => control.kill(nodeId)))
  const end = () => Promise.all(nodeIds.map((nodeId) => control.restart(nodeId)))
  return { atMs: Math.min(...times), end }
}

async function pause(context: DemoContext, [nodeId]: readonly number[]): Promise<Outage> {
  const paused = await context.pause(nodeId as number)
  const end = async () => {
    // Writes do not wait for a broker outside the ISR. If such a broker were resumed before the
    // controller has missed it, there would be no recovery to wait for.
    await waitFor(`broker ${nodeId} to be fenced`, async () => {
      const { brokers } = await context.client.admin.cluster.describe()
      return brokers.some((broker) => broker.nodeId === nodeId && broker.isFenced)
    })
    await paused[Symbol.asyncDispose]()
  }
  return { atMs: paused.atMs, end }
}

/**
 * Selects the brokers to kill, first transferring quorum leadership if the target requires it. On a
 * busy machine a transfer can time out, and an election can undo it or move the partition's leader,
 * so only the roles that the cluster reports afterwards count.
 */
export async function selectVictims(
  { client, cluster, topic }: Pick<DemoContext, 'client' | 'cluster' | 'topic'>,
  target: FailoverTarget,
) {
  const { admin } = client
  let isMoved = false
  const subject = `a broker to have the role of --target ${target}`
  const victims = await waitFor(subject, async (reportProgress) => {
    await checkInSync(client, cluster.nodeIds, reportProgress)
    const quorum = await admin.cluster.quorum()
    const leader = (await admin.describeTopic(topic)).partitions[0]?.leader ?? -1
    if (leader < 0) throw new NotYet(`${topic} has no leader`)
    if (target === 'all') return { leader, controller: quorum.leader, killed: cluster.nodeIds }
    const controller = target === 'both' ? leader : controllerOtherThan(leader, quorum)
    const isVotingBroker =
      cluster.nodeIds.includes(controller) &&
      quorum.voters.some(({ nodeId }) => nodeId === controller)
    if (target !== 'leader' && !isVotingBroker) {
      const message = `--target ${target} requires node ${controller} to be both a broker and a voter`
      throw new Failure('NO_RECOVERY', message, { hint: 'Use --target leader, or --temporary' })
    }
    if (controller === quorum.leader)
      return { leader, controller, killed: [target === 'controller' ? controller : leader] }
    isMoved = true
    await admin.cluster.transferLeader(controller).catch((error: unknown) => {
      // The voter is demoted, which ends when it has recovered from the load.
      const isDemoted = NaruError.is(error) && error.kafka?.name === 'INVALID_REQUEST'
      throw isDemoted ? new NotYet(error.message) : error
    })
    return undefined
  })
  return { ...victims, controllerMovedTo: isMoved ? victims.controller : undefined }
}

function controllerOtherThan(leader: number, { leader: controller, voters }: QuorumView): number {
  if (controller !== leader) return controller
  const other = voters.find(({ nodeId }) => nodeId !== leader)
  if (other !== undefined) return other.nodeId
  throw new Failure(
    'NO_RECOVERY',
    'Controller failover requires multiple voters, but the quorum has only one',
  )
}
