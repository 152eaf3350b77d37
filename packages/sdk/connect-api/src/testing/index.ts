/**
 * Drivers that run one task of a connector in the test's process, without brokers.
 *
 * @example
 * ```ts
 * import { defineSink } from '@naru/connect-api'
 * import { SinkDriver } from '@naru/connect-api/testing'
 *
 * const sink = defineSink({ name: 'Null', keys: {}, start: async () => ({ async put() {} }) })
 * await using driver = new SinkDriver(sink, {})
 * await driver.put([{ value: { schema: null, value: 'hello' } }])
 * ```
 *
 * @packageDocumentation
 */

export { SinkDriver, type SinkInput } from './sink-driver.ts'
export { SourceDriver } from './source-driver.ts'
export { configure, type DriverOptions } from './task-context.ts'
