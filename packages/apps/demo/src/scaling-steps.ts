/** The steps of `naru demo scale-out`, built from those of the scaling commands. */

import { describeMoves, formatPlan, progressPrinter } from '@naru/cli-kit/plan-view'
import {
  checkDrained,
  electPreferred,
  fetchClusterLoad,
  fetchVoterPlan,
  finishMoves,
  type Goal,
  handOverVotes,
  planMoves,
  setCordon,
  startMoves,
  unregisterWhenStopped,
} from '@naru/scaling'
import { waitUntilInSync } from './cluster/in-sync.ts'
import type { DemoContext } from './demo-context.ts'
import { retry } from './wait.ts'

/** The state after a step, as the cluster reports it. The lists are parallel. */
export interface ScalingStep {
  readonly brokers: readonly number[]
  readonly replicas: readonly number[]
  readonly leaders: readonly number[]
  readonly voters: readonly number[]
  /** The broker that was killed during the moves. */
  readonly killed: number | undefined
}

export interface StepOptions {
  readonly nodeIds: readonly number[]
  readonly isKilling: boolean
  readonly print: (text: string) => void
}

/** Makes the moves last a few seconds. */
const throttle = 2 * 2 ** 20

/** Kills the controller during the moves. */
export async function scaleOut(context: DemoContext, options: StepOptions): Promise<ScalingStep> {
  const { admin } = context.client
  const { nodeIds, isKilling, print } = options
  print(`starting brokers ${nodeIds.join(', ')} · naru cluster rebalance\n`)
  await Promise.all(nodeIds.map((nodeId) => context.cluster.control.restart(nodeId)))
  await waitUntilInSync(context.client, nodeIds)
  const killed = isKilling ? (await admin.cluster.quorum()).leader : undefined
  await move(context, { kind: 'rebalance' }, { killed, print })
  return { ...(await measure(context)), killed }
}

/** Kills a broker that is receiving replicas. */
export async function scaleIn(context: DemoContext, options: StepOptions): Promise<ScalingStep> {
  const { admin } = context.client
  const { nodeIds, isKilling, print } = options
  print(`naru broker decommission ${nodeIds.join(' ')}\n`)
  const { brokers } = await measure(context)
  const killed = isKilling ? brokers.findLast((nodeId) => !nodeIds.includes(nodeId)) : undefined
  const votes = await fetchVoterPlan(admin, nodeIds)
  await setCordon(admin, nodeIds, { isOn: true })
  await move(context, { kind: 'decommission', nodeIds }, { killed, print })
  await checkDrained(admin, nodeIds)
  await handOverVotes(admin, nodeIds, votes)
  await Promise.all(nodeIds.map((nodeId) => context.cluster.control.stop(nodeId)))
  await unregisterWhenStopped(admin, nodeIds, () => {})
  return { ...(await measure(context)), killed }
}

async function move(
  context: DemoContext,
  goal: Goal,
  { killed, print }: Pick<ScalingStep, 'killed'> & Pick<StepOptions, 'print'>,
): Promise<void> {
  const { admin } = context.client
  const plan = planMoves(await fetchClusterLoad(admin), goal)
  const { moves } = plan
  print(`${formatPlan(plan, 'table')}  ${describeMoves(moves)}\n`)
  await startMoves(admin, moves, throttle)
  if (killed !== undefined) {
    await context.cluster.control.kill(killed)
    print(`  killed broker ${killed} (SIGKILL), restarting it\n`)
    await context.cluster.control.restart(killed)
  }
  await finishMoves(admin, { goal, moves }, progressPrinter(print))
}

async function measure(context: DemoContext): Promise<Omit<ScalingStep, 'killed'>> {
  const { admin } = context.client
  // A restarted broker regains its leaderships only after it has caught up.
  await waitUntilInSync(context.client, [])
  await electPreferred(admin)
  return retry('the layout of the cluster', async () => {
    const brokers = (await admin.cluster.describe()).brokers.map(({ nodeId }) => nodeId)
    const { voters } = await admin.cluster.quorum()
    const partitions = await admin.partitions.list()
    return {
      brokers,
      replicas: brokers.map(
        (id) => partitions.filter(({ replicas }) => replicas.includes(id)).length,
      ),
      leaders: brokers.map((id) => partitions.filter(({ leader }) => leader === id).length),
      voters: voters.map(({ nodeId }) => nodeId).sort((a, b) => a - b),
    }
  })
}
