import { resolve } from 'node:path'
import { type Clock, type Logger, silentLogger } from '@naru/base'
import { foregroundClock } from '@naru/platform'
import {
  type ConfigKeys,
  type ConfigOf,
  parseConfig,
  type RawConfig,
  unknownKeys,
} from '../config.ts'
import type { ConnectorBase, TaskContext } from '../connector.ts'
import { ConnectError } from '../errors.ts'
import type { TableStatus } from '../table-status.ts'

/** What a driver reports to the task in place of a worker. */
export interface DriverOptions {
  /** Default: 0. */
  readonly taskId?: number
  /** Default: 1. The driver still runs only the task `taskId`. */
  readonly taskCount?: number
  /** `errors.tolerance`. Default: `none`. */
  readonly tolerance?: 'none' | 'all'
  /** Whether a source runs under exactly-once. Default: false. */
  readonly exactlyOnce?: boolean
  /** Default: the system's clock. */
  readonly clock?: Clock
  /** Default: nothing is logged. */
  readonly logger?: Logger
}

/**
 * Validates the connector's own keys as a worker does. Omit the worker's keys, such as `topics`.
 * @throws ConnectError with every problem.
 */
export function configure<Keys extends ConfigKeys>(
  connector: ConnectorBase<Keys>,
  raw: RawConfig,
): ConfigOf<Keys> {
  const parsed = parseConfig(connector.keys, raw)
  const problems = [...parsed.problems, ...unknownKeys(connector.keys, Object.keys(raw))]
  if (problems.length === 0) problems.push(...(connector.validate?.(parsed.config) ?? []))
  if (problems.length === 0) return parsed.config
  throw new ConnectError(problems.map(({ message }) => message).join('\n'))
}

export function taskContext<Keys>(
  config: ConfigOf<Keys>,
  signal: AbortSignal,
  options: DriverOptions,
  tables = new Map<string, TableStatus>(),
): TaskContext<Keys> {
  const { taskId = 0, taskCount = 1, clock = foregroundClock, logger = silentLogger } = options
  return {
    connectorName: 'test',
    taskId,
    taskCount,
    config,
    clock,
    logger,
    signal,
    resources: new AsyncDisposableStack(),
    resolvePath: async (path) => resolve(path),
    reportTable: (table, status) =>
      void (status ? tables.set(table, status) : tables.delete(table)),
  }
}
