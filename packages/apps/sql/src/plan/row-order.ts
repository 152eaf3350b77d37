/**
 * Finds the *ordered steps* of a plan, whose results depend on the order in which rows arrive. A
 * window waits for the watermark and so tolerates disorder. In contrast, order matters to a step
 * that keeps the first or last row of each key, expires its state, or computes a table whose row
 * versions a join looks up by event time. Such a step must sort its input if upstream queries write
 * that out of order. See "Chains of applications" in docs/internals/WATERMARKS.md.
 */
import { type AggregateStep, allSteps, type RankStep, type Step } from './steps.ts'

const isGrouping = (step: Step): step is AggregateStep | RankStep =>
  step.kind === 'aggregate' || step.kind === 'rank'

/** Whether the step has an aggregate function such as `LATEST_BY_OFFSET`. */
const foldsInOrder = (step: Step) =>
  step.kind === 'aggregate' && step.calls.some(({ definition }) => 'dependsOnOrder' in definition)

/** The steps that compute the tables that `root` joins by event time. */
export const versionedStepsOf = (root: Step) =>
  allSteps(root).flatMap((step) =>
    step.kind === 'join' && step.lookup?.asOf === 'eventTime' ? allSteps(step.right) : [],
  )

/** @param writesVersions Whether other queries may join the result of `root` by event time. */
export function orderedStepsOf(root: Step, writesVersions: boolean): Step[] {
  const steps = allSteps(root).filter(isGrouping)
  const versioned = new Set(writesVersions ? steps : versionedStepsOf(root))
  const expiring = steps.filter(({ ttlMs }) => ttlMs !== undefined)
  // A later step expires the rows of a windowed subquery by the times of their updates, so order
  // matters to that subquery too.
  const feedsExpiry = new Set(expiring.filter(({ input }) => input.isTable).flatMap(allSteps))
  return steps.filter((step) => {
    if (step.input.isTable) return false
    if (foldsInOrder(step)) return true
    if (step.kind === 'aggregate' && step.window !== undefined) return feedsExpiry.has(step)
    if (step.resultTimeMs !== undefined) return false
    const keepsFirstArrivals = step.kind === 'rank' && !step.isTable && step.graceMs === undefined
    return keepsFirstArrivals || step.ttlMs !== undefined || (step.isTable && versioned.has(step))
  })
}

/** The ordered steps that must sort their input, because a stream before them is unordered. */
export function sortedStepsOf(root: Step, writesVersions: boolean): Set<Step> {
  const isUnordered = (step: Step) => step.kind === 'source' && step.source.isUnordered
  return new Set(
    orderedStepsOf(root, writesVersions).filter((it) => allSteps(it).some(isUnordered)),
  )
}
