/**
 * Derives the grace periods of windows and joins from the *lag* of their sources. A source with
 * `WATERMARK FOR ts AS ts - INTERVAL '5' SECOND` has a lag of 5 s: its rows may be that far out of
 * order without being late.
 */
import { defaultGraceMs } from '@naru/streams/internal'
import { SqlError } from '../errors.ts'
import type { WindowClause } from '../parser/ast.ts'
import { allSteps, inputsOf, type Step } from './steps.ts'

/** Whether the step emits its rows as the watermark passes them, and so in order. */
function emitsOnClose(step: Step): boolean {
  if (step.kind === 'window') return step.type === 'SESSION'
  if (step.kind === 'rank') return (step.resultTimeMs ?? step.graceMs) !== undefined
  return step.kind === 'windowResults' || step.kind === 'over'
}

/** Whether some results of a plan appear only when the watermark has passed them. */
export const waitsForWatermark = (root: Step) =>
  allSteps(root).some(
    (step) =>
      emitsOnClose(step) ||
      (step.kind === 'aggregate' && step.emitsFinal) ||
      (step.kind === 'join' && step.type !== 'INNER' && step.within?.graceMs !== undefined),
  )

/** The inputs that determine a step's event time. A table that a stream looks up is not one. */
function timedInputsOf(step: Step): readonly Step[] {
  const isLookup = step.kind === 'join' && !step.isTable && step.right.isTable
  return isLookup ? [step.left] : inputsOf(step)
}

/** The names of the sources whose time reaches a step. */
export function timedSourcesOf(step: Step): string[] {
  return step.kind === 'source' ? [step.source.name] : timedInputsOf(step).flatMap(timedSourcesOf)
}

function longestLagOf(step: Step, undeclaredMs: number | undefined): number | undefined {
  if (step.kind === 'source') return step.source.watermarkLagMs ?? undeclaredMs
  if (emitsOnClose(step)) return 0
  const lags = timedInputsOf(step).flatMap((input) => longestLagOf(input, undeclaredMs) ?? [])
  return lags.length === 0 ? undefined : Math.max(...lags)
}

/** The longest lag that the sources of a step declare with `WATERMARK FOR`, if any does. */
export const watermarkLagOf = (step: Step) => longestLagOf(step, undefined)

/**
 * How far the rows of the steps may be out of order, and so the grace period of a window or a join
 * after them. A source that declares no lag has the default one.
 */
export const graceOf = (...steps: Step[]) =>
  Math.max(...steps.map((step) => longestLagOf(step, defaultGraceMs) ?? defaultGraceMs))

/** Gives a window the default lag, if neither it nor its sources declare one. */
export const withDefaultLag = (window: WindowClause, input: Step): WindowClause =>
  watermarkLagOf(input) === undefined
    ? { ...window, graceMs: window.graceMs ?? defaultGraceMs }
    : window

/** @throws SqlError if `GRACE PERIOD` would make rows late that their source declares on time. */
export function checkGrace(
  { graceMs = Infinity, at }: Pick<WindowClause, 'graceMs' | 'at'>,
  inputs: readonly Step[],
): void {
  const lagMs = Math.max(...inputs.map((input) => watermarkLagOf(input) ?? 0))
  if (graceMs >= lagMs) return
  const message = `GRACE PERIOD must be at least the lag of the watermark, ${lagMs} ms, got ${graceMs} ms`
  throw new SqlError('INVALID_WINDOW', message, { at, hint: 'Omit it to use that lag.' })
}
