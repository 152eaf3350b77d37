/** One round of `naru demo failover`: brokers are killed under load, and the cluster recovers. */
import type { QuorumView } from '@naru/client'
import { failoverTimeline, recoveryTime } from '@naru/monitoring'
import { Failure } from '../failure.ts'
import { type DemoContext, replicas } from './demo-context.ts'
import type { FailoverTarget } from './failover-target.ts'
import { stallAfter } from './failover-times.ts'

/** Times are milliseconds after the kill. */
export interface FailoverRound {
  readonly round: number
  readonly target: FailoverTarget
  /** Node ids. */
  readonly killed: readonly number[]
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

const recoveryTimeoutMs = 60_000
/** Acknowledgements before each round, so that the load is steady when a broker is killed. */
const warmUpAcks = 10

export async function runFailoverRound(
  context: DemoContext,
  { round, target }: { round: number; target: FailoverTarget },
  onKilled: (killed: readonly number[]) => void,
): Promise<FailoverRound> {
  const { load, events, topic, cluster } = context
  const { leader, controller, killed } = await selectVictims(context, target)
  await load.waitForAcks(warmUpAcks)
  const before = { acks: load.acknowledged.length - 1, events: events.count }
  const killTimes = await Promise.all(killed.map((nodeId) => cluster.control.kill(nodeId)))
  const atMs = Math.min(...killTimes)
  onKilled(killed)
  const names = `broker ${killed.join(', ')}`
  const restart = () => Promise.all(killed.map((nodeId) => cluster.control.restart(nodeId)))
  // After a full outage, writes cannot resume until the brokers restart.
  const restartingAll = target === 'all' ? restart() : undefined
  const stall = await load.until(() => stallAfter(atMs, load.since(before.acks)), {
    description: `an acknowledgement after killing ${names}`,
    timeoutMs: recoveryTimeoutMs,
  })
  const restarting = restartingAll ?? restart()
  await restarting
  const expected = { nodeIds: killed, topic, replicas }
  const recoveredMs = await events.until(
    () => recoveryTime(events.since(before.events), expected),
    {
      description: `${names} to rejoin the ISR`,
      timeoutMs: recoveryTimeoutMs,
    },
  )
  return {
    round,
    target,
    killed,
    ...failoverTimeline(events.since(before.events), { atMs, killed, leader, controller, topic }),
    writtenMs: stall.endMs - atMs,
    stallMs: stall.durationMs,
    recoveredMs: recoveredMs - atMs,
  }
}

/** Selects the brokers to kill, first transferring quorum leadership if the target requires it. */
async function selectVictims({ client, topic }: DemoContext, target: FailoverTarget) {
  const { admin } = client
  const leader = (await admin.describeTopic(topic)).partitions[0]?.leader ?? -1
  if (target === 'all') {
    const { brokers } = await admin.cluster.describe()
    const { leader: controller } = await admin.cluster.quorum()
    return { leader, controller, killed: brokers.map(({ nodeId }) => nodeId) }
  }
  const quorum = await admin.cluster.quorum()
  const controller = target === 'both' ? leader : controllerOtherThan(leader, quorum)
  if (controller !== quorum.leader) await admin.cluster.transferLeader(controller)
  return { leader, controller, killed: [target === 'controller' ? controller : leader] }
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
