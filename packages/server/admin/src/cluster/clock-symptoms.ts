import { pluralize } from '@naru/base'
import type { ClockDispute } from '@naru/metadata'
import type { NodeId } from '@naru/model'

const remedy = 'see docs/guides/CLUSTER.md#clocks'
const units = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const

/** Every broker knows of a dispute, so only one describes each part of it. */
export function describeClockDispute(nodeId: NodeId, dispute: ClockDispute | undefined): string[] {
  if (dispute === undefined) return []
  const { hasMajority, clocks } = dispute
  if (hasMajority) {
    return clocks
      .filter((clock) => clock.nodeId === nodeId)
      .map(({ aheadMs }) => {
        const skew = `${formatSkew(aheadMs)} ${aheadMs > 0 ? 'ahead of' : 'behind'}`
        return `broker ${nodeId} has a clock that is ${skew} the majority's, and deletes nothing by time: ${remedy}`
      })
  }
  const [earliest, ...others] = clocks
  if (earliest?.nodeId !== nodeId) return []
  const skews = others.map((it) => `broker ${it.nodeId} is ${formatSkew(it.aheadMs)} ahead`)
  return [
    `the clocks have no majority, which may suspend retention by time (compared with broker ${nodeId}, ${skews.join(', ')}): ${remedy}`,
  ]
}

function formatSkew(skewMs: number): string {
  const [unit, unitMs] = units.find(([, ms]) => Math.abs(skewMs) >= 1.9 * ms) ?? units[2]
  return pluralize(Math.round(Math.abs(skewMs) / unitMs), unit)
}
