/** The parts of the CLI that the repository's tools build on. Not a stable API. */

export { perSecond } from '../../../demo/src/demo-context.ts'
export { runFailoverRound } from '../../../demo/src/failover-round.ts'
export { type FailoverTarget, failoverTargets } from '../../../demo/src/failover-target.ts'
export { stallAfter, stallsUntil } from '../../../demo/src/failover-times.ts'
export { NumberedLoad } from '../../../demo/src/numbered-load.ts'
export { runDemo } from '../../../demo/src/run-demo.ts'
export { entryPoint } from '../entry-point.ts'
export { findListener, readProcessInfo } from '../../../../tools/bench/src/processes/process-table.ts'
export { type CommandLoader, defineClientCommand, defineCommand } from '../program/command-views.ts'
export { duration, integer, integerList, keyValue } from '../program/options.ts'
export { createProgram, runProgram } from '../program/run-program.ts'
