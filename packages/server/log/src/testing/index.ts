export { batchPositions } from './batch-positions.ts'
export { LogEnvironment, type LossTolerance } from './log-environment.ts'
