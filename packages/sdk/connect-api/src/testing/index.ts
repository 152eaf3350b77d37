export { SinkDriver, type SinkInput } from './sink-driver.ts'
export { SourceDriver } from './source-driver.ts'
export { configure, type DriverOptions } from './task-context.ts'
