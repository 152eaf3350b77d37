import { allSteps, type Step } from './steps.ts'

/** Whether a plan has a step that can leave out a row because of its event time. */
export function mayHaveLateRows(root: Step): boolean {
  const steps = allSteps(root)
  const clocked = steps.flatMap((step) =>
    step.kind === 'windowResults' && step.usesWallClock ? step.input : [],
  )
  return steps.some((step) => {
    switch (step.kind) {
      case 'aggregate':
        return step.window !== undefined && !clocked.includes(step)
      case 'window':
        return step.type === 'SESSION' && !step.usesWallClock
      case 'rank':
        return (step.resultTimeMs ?? step.graceMs) !== undefined
      case 'join':
        return step.within !== undefined || step.lookup?.asOf === 'eventTime'
      case 'updatingJoin':
        return !step.left.isTable || !step.right.isTable
      default:
        return step.kind === 'over'
    }
  })
}
