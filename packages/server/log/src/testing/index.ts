export { batchPositions } from './batch-positions.ts'
export { damagesOf } from './file-damage.ts'
export type { LossTolerance } from './log-checker.ts'
export { LogEnvironment } from './log-environment.ts'
