/** One step of `naru demo rolling-restart`: a controlled shutdown and restart under load. */

import { recoveryTime } from '@naru/monitoring'
import { type DemoContext, replicas } from './demo-context.ts'
import { longestStall } from './failover-times.ts'

/** Times are milliseconds since the shutdown request. */
export interface BrokerRestart {
  readonly broker: number
  /** Time until the process exited. */
  readonly stoppedMs: number
  /** Time until the broker was unfenced and the ISR was full. */
  readonly recoveredMs: number
  /** The longest time without an acknowledgement. */
  readonly stallMs: number
}

const recoveryTimeoutMs = 60_000
/** Acknowledgements to wait for, so that the load is steady before the shutdown. */
const warmUpAcks = 20

/** Restarts the quorum leader last, so that leadership is transferred only once. */
export async function restartOrder({ client }: DemoContext): Promise<number[]> {
  const { brokers } = await client.admin.cluster.describe()
  const { leader } = await client.admin.cluster.quorum()
  const others = brokers.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== leader)
  return [...others, leader]
}

export async function restartBroker(context: DemoContext, broker: number): Promise<BrokerRestart> {
  const { load, events, topic, cluster } = context
  await load.waitForAcks(warmUpAcks)
  const before = { acks: load.acknowledged.length - 1, events: events.count }
  const atMs = Date.now()
  await cluster.control.stop(broker)
  const stoppedMs = Date.now() - atMs
  await cluster.control.restart(broker)
  const expected = { nodeIds: [broker], topic, replicas }
  const recoveredMs = await events.until(
    () => recoveryTime(events.since(before.events), expected),
    {
      description: `broker ${broker} to rejoin the ISR`,
      timeoutMs: recoveryTimeoutMs,
    },
  )
  await load.waitForAcks(1)
  const { durationMs: stallMs } = longestStall(load.since(before.acks))
  return { broker, stoppedMs, recoveredMs: recoveredMs - atMs, stallMs }
}
