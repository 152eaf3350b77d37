/** One round of `naru demo failover`: brokers fail under load, and the cluster recovers. */

import { Failure } from '@naru/cli-kit'
import type { QuorumView } from '@naru/client'
import { failoverTimeline, recoveryTime } from '@naru/monitoring'
import { type DemoContext, replicas } from './demo-context.ts'
import type { FailoverFault, FailoverTarget } from './failover-target.ts'
import { stallAfter } from './failover-times.ts'

/** Times are milliseconds after the fault. */
export interface FailoverRound {
  readonly round: number
  readonly target: FailoverTarget
  readonly fault: FailoverFault
  /** Node ids of the killed or paused brokers. */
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
  { round, target, fault }: Pick<FailoverRound, 'round' | 'target' | 'fault'>,
  onKilled: (killed: readonly number[]) => void,
): Promise<FailoverRound> {
  const { load, events, topic } = context
  const { leader, controller, killed } = await selectVictims(context, target)
  await load.waitForAcks(warmUpAcks)
  const before = { acks: load.acknowledged.length - 1, events: events.count }
  const outage = await (fault === 'pause' ? pause : kill)(context, killed)
  const { atMs } = outage
  onKilled(killed)
  const names = `broker ${killed.join(', ')}`
  // After a full outage, writes cannot resume until the brokers restart.
  const restartingAll = target === 'all' ? outage.end() : undefined
  const stall = await load.until(() => stallAfter(atMs, load.since(before.acks)), {
    description: `an acknowledgement after the failure of ${names}`,
    timeoutMs: recoveryTimeoutMs,
  })
  await (restartingAll ?? outage.end())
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
    fault,
    killed,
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
  return { atMs: paused.atMs, end: async () => paused[Symbol.asyncDispose]() }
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
