import { allSteps, type Step } from './steps.ts'

/** The steps whose result for a row does not depend on earlier rows of a stream. */
const rowSteps = new Set<Step['kind']>([
  'source',
  'filter',
  'project',
  'explode',
  'subquery',
  'union',
  'rekey',
  'convertKey',
  'repartition',
])

/** Whether the results of a plan depend on earlier rows of a stream. Tables can be read again. */
export const hasStreamState = (root: Step) => allSteps(root).some(remembersStream)

function remembersStream(step: Step): boolean {
  if (step.kind === 'join') return !step.left.isTable && !step.right.isTable
  return !rowSteps.has(step.kind) && allSteps(step).some(({ isTable }) => !isTable)
}
