/** One step of `naru demo rolling-restart`: a controlled shutdown and restart under load. */

import { waitUntilInSync } from './cluster/in-sync.ts'
import type { DemoContext } from './demo-context.ts'
import { longestStall } from './failover-times.ts'
import { retry } from './wait.ts'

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

/** Acknowledgements to wait for, so that the load is steady before the shutdown. */
const warmUpAcks = 20

/** Restarts the quorum leader last, so that leadership is transferred only once. */
export async function restartOrder({ client, cluster }: DemoContext): Promise<number[]> {
  const { leader } = await retry('a controller', () => client.admin.cluster.quorum())
  return cluster.nodeIds.toSorted((a, b) => Number(a === leader) - Number(b === leader))
}

export async function restartBroker(context: DemoContext, broker: number): Promise<BrokerRestart> {
  const { load, events, topic, cluster } = context
  await load.waitForAcks(warmUpAcks)
  await waitUntilInSync(context.client, cluster.nodeIds)
  const before = { acks: load.acknowledged.length - 1, events: events.count }
  const atMs = Date.now()
  await cluster.control.stop(broker)
  const stoppedMs = Date.now() - atMs
  await cluster.control.restart(broker)
  const recoveredMs = await events.waitForRecovery(before.events, {
    nodeIds: [broker],
    topic,
    atMs,
  })
  await load.waitForAcks(1)
  const { durationMs: stallMs } = longestStall(load.since(before.acks))
  return { broker, stoppedMs, recoveredMs: recoveredMs - atMs, stallMs }
}
