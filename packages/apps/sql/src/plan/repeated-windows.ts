/**
 * Finds the window aggregations that a query computes more than once, so that the topology can
 * compute them once. That is common: a query for the most popular item of each window joins the
 * counts with their own maximum, and so has the subquery for the counts twice.
 *
 * The plan keeps both copies, because it identifies the bounds of a window by the name of its step
 * (see time-attributes.ts), and the two sides of a join can have the rows of different windows.
 */
import { findAll, identityOf, isCallOf, type Typed } from '../analyzer/typed.ts'
import { explain } from './explain.ts'
import { allSteps, expressionsOf, type Step, type WindowResultsStep } from './steps.ts'

const statelessKinds = new Set(['source', 'filter', 'project', 'explode', 'subquery', 'retime'])

/** Such as `RANDOM()` and `NOW()`, which each copy must evaluate for itself. */
const isVolatile = (node: Typed) => isCallOf('scalar')(node) && node.operands.length === 0

/** A text that is equal for steps with the same rows. Undefined if the step cannot be shared. */
function signatureOf(step: WindowResultsStep): string | undefined {
  const expressions = allSteps(step).flatMap(expressionsOf)
  const isShareable =
    step.mayBeShared &&
    !step.usesWallClock &&
    allSteps(step.input.input).every(({ kind }) => statelessKinds.has(kind)) &&
    expressions.every((expression) => findAll(expression, isVolatile).length === 0)
  // The text of the expressions counts too. Otherwise, `x` and `CAST(x AS BIGINT)` would become
  // equal when `x` is widened, and a running query would lose the state of one copy.
  return isShareable ? explain(step) + expressions.map(identityOf) : undefined
}

/** Maps each repetition to the first step that has the same rows. */
export function repeatedWindowsOf(root: Step): Map<WindowResultsStep, WindowResultsStep> {
  const steps = allSteps(root).filter((step) => step.kind === 'windowResults')
  const repetitions = new Map<WindowResultsStep, WindowResultsStep>()
  for (const [signature, [first, ...others]] of Map.groupBy(steps, signatureOf)) {
    if (signature === undefined) continue
    for (const other of others) repetitions.set(other, first as WindowResultsStep)
  }
  return repetitions
}
