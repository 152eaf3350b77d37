/**
 * Output of `naru demo failover`: a timeline for one round or a table for several, and a summary.
 */

import { pluralize } from '@naru/base'
import { parts, quantile, styled, type View } from '@naru/cli-kit'
import { type DemoReport, recordFields } from './demo-report.ts'
import type { FailoverRound } from './failover-round.ts'
import type { FailoverTarget } from './failover-target.ts'

export interface FailoverReport extends DemoReport {
  readonly rounds: readonly FailoverRound[]
}

export const roundView: View<FailoverRound> = {
  kind: 'FailoverRounds',
  name: ({ round }) => String(round),
  fields: [
    { name: 'round', type: 'int32', value: ({ round }) => round },
    { name: 'target', type: 'string', value: ({ target }) => target },
    { name: 'fault', type: 'string', in: 'json', value: ({ fault }) => fault },
    { name: 'killed', type: 'int32[]', value: ({ killed }) => killed },
    { name: 'controllerMovedTo', type: 'int32', in: 'json', value: (row) => row.controllerMovedTo },
    { name: 'controller', type: 'int32', in: 'json', value: ({ controller }) => controller },
    { name: 'controllerMs', type: 'int32', in: 'json', value: ({ controllerMs }) => controllerMs },
    { name: 'fencedMs', type: 'int32', value: ({ fencedMs }) => fencedMs },
    { name: 'fenceReason', type: 'string', in: 'json', value: (round) => round.fenceReason },
    { name: 'electedMs', type: 'int32', value: ({ electedMs }) => electedMs },
    { name: 'leader', type: 'int32', value: ({ leader }) => leader },
    { name: 'writtenMs', type: 'int32', value: ({ writtenMs }) => writtenMs },
    { name: 'stallMs', type: 'int32', value: ({ stallMs }) => stallMs },
    { name: 'recoveredMs', type: 'int32', value: ({ recoveredMs }) => recoveredMs },
  ],
}

export const failoverView: View<FailoverReport> = {
  kind: 'FailoverReport',
  name: ({ rounds }) => String(rounds.length),
  parts: parts('rounds', roundView, ({ rounds }) => rounds),
  fields: [
    ...recordFields,
    { name: 'medianStallMs', type: 'int32', value: ({ rounds }) => stalls(rounds).median },
    { name: 'maxStallMs', type: 'int32', value: ({ rounds }) => stalls(rounds).max },
  ],
}

/** Median and maximum write stall in milliseconds. */
function stalls(rounds: readonly FailoverRound[]): { median: number; max: number } {
  const durations = rounds.map(({ stallMs }) => stallMs)
  return { median: quantile(durations, 0.5) ?? 0, max: quantile(durations, 1) ?? 0 }
}

const roles = {
  leader: 'partition leader',
  controller: 'active controller',
  both: 'partition leader and active controller',
  all: 'full outage',
} as const

const faults = {
  kill: { failed: 'killed', signal: 'SIGKILL', returned: 'restarted' },
  pause: { failed: 'paused', signal: 'SIGSTOP', returned: 'resumed' },
} as const

/** Why the demo moves the controller before a fault. */
function reasonForMove(target: FailoverTarget): string {
  if (target === 'leader') return 'so that it survives; --target both fails it too'
  return `so that it is ${target === 'both' ? 'also' : 'not'} the partition leader`
}

export function faultLines({
  killed,
  controllerMovedTo,
  target,
  fault,
}: Pick<FailoverRound, 'killed' | 'controllerMovedTo' | 'target' | 'fault'>): string {
  const { failed, signal } = faults[fault]
  const text = `✗ ${brokersText(killed)} ${failed}`
  const line = stepLine({ ms: 0, text, detail: `${signal}; ${roles[target]}` })
  if (controllerMovedTo === undefined) return line
  return `Moved the controller to broker ${controllerMovedTo}, ${reasonForMove(target)}\n\n${line}`
}

/** Formats the recovery steps in chronological order. */
export function timelineLines(round: FailoverRound): string {
  const { killed, controllerMs, fencedMs, electedMs, leader, writtenMs, recoveredMs } = round
  const steps = [
    {
      ms: controllerMs,
      text: `● broker ${round.controller} is controller`,
      detail: 'elected by the quorum',
    },
    { ms: fencedMs, text: `! broker ${killed[0]} fenced`, detail: round.fenceReason },
    { ms: electedMs, text: `● broker ${leader} is leader`, detail: 'elected from the ISR' },
    { ms: writtenMs, text: '✓ writes resumed', detail: `acknowledged by broker ${leader}` },
    {
      ms: recoveredMs,
      text: `○ ${brokersText(killed)} in sync`,
      detail: `${faults[round.fault].returned} and caught up`,
    },
  ]
  return steps
    .filter((step): step is Step => step.ms !== undefined)
    .sort((a, b) => a.ms - b.ms)
    .map(stepLine)
    .join('')
}

interface Step {
  /** Milliseconds since the kill. */
  readonly ms: number
  readonly text: string
  readonly detail: string
}

function stepLine({ ms, text, detail }: Step): string {
  const time = `${ms.toLocaleString('en')} ms`.padStart(10)
  return `${time}  ${text.padEnd(24)}  ${styled('dim', detail)}\n`
}

/** A round kills either one broker or all of them. */
function brokersText(nodeIds: readonly number[]): string {
  return nodeIds.length === 1 ? `broker ${nodeIds[0]}` : 'all brokers'
}

export function stallSummary(rounds: readonly FailoverRound[]): string {
  const { median, max } = stalls(rounds)
  if (rounds.length === 1) return `\nwrite stall: ${median} ms\n`
  const count = pluralize(rounds.length, 'round')
  return `\n${movesLine(rounds)}write stall over ${count}: median ${median} ms, max ${max} ms\n`
}

function movesLine(rounds: readonly FailoverRound[]): string {
  const moves = rounds.filter(({ controllerMovedTo }) => controllerMovedTo !== undefined)
  if (moves[0] === undefined) return ''
  const reason = reasonForMove(moves[0].target)
  return `controller moved before ${pluralize(moves.length, 'round')}, ${reason}\n`
}
