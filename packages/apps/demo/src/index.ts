/** The parts of the demos that the benchmarks build on. Each demo has its own entry point. */

export { perSecond, runDemo } from './demo-context.ts'
export { runFailoverRound } from './failover-round.ts'
export { type FailoverTarget, failoverTargets } from './failover-target.ts'
export { stallAfter, stallsUntil } from './failover-times.ts'
export { NumberedLoad } from './numbered-load.ts'
export { waitFor } from './wait.ts'
