export type {
  ClockReading,
  CoordinatorCore,
  CoordinatorLog,
  RecordCodec,
  Responder,
} from './coordinator-core.ts'
export { CoordinatorRuntime } from './coordinator-runtime.ts'
