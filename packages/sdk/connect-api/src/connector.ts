import type { Clock, Logger } from '@naru/base'
import type { ConfigKeys, ConfigOf, ConfigProblem } from './config.ts'
import type { TableStatus } from './table-status.ts'

/** The name and the config keys, which sources and sinks both have. */
export interface ConnectorBase<Keys extends ConfigKeys> {
  /** The value of `connector.class`, such as `PostgresSource`. */
  readonly name: string
  /** The Java classes whose configs this connector accepts. */
  readonly aliases?: readonly string[]
  /** Any other key that the worker does not define is rejected by name. */
  readonly keys: Keys
  /**
   * Checks what the keys cannot express, without I/O. Returns the problems, or none if the config
   * is valid.
   */
  validate?(config: ConfigOf<Keys>): readonly ConfigProblem[]
  /** Limits `tasks.max`. */
  readonly maxTasks?: number
}

/** What the worker provides to a task, for as long as the task runs. */
export interface TaskContext<Keys> {
  readonly connectorName: string
  /** From 0 to `taskCount - 1`. The tasks of a source divide the work by this id. */
  readonly taskId: number
  readonly taskCount: number
  readonly config: ConfigOf<Keys>
  readonly clock: Clock
  readonly logger: Logger
  /** Aborted when the task must stop. Every wait must end then. */
  readonly signal: AbortSignal
  /** Disposed of after the task's last commit, also if it fails. */
  readonly resources: AsyncDisposableStack
  /**
   * Resolves a local path from the config. Connectors must open no other paths.
   * @throws ConnectError if it leads outside the worker's allowed directories.
   */
  resolvePath(path: string): Promise<string>
  /**
   * Shows the state of a table in the task's status and metrics, until the next call for that table
   * or the end of the task. A table that waits or is set aside makes the connector unhealthy
   * (docs/reference/connectors/table-states.md).
   * @param table The qualified name in the source database.
   * @param status Undefined if the table no longer concerns the task, as after it was dropped.
   */
  reportTable(table: string, status: TableStatus | undefined): void
  /**
   * Shows a risk in the task's status, until the next call or the end of the task. The connector
   * stays healthy. Everyone who may read the status sees the text, so it must not quote a record.
   * @param warning Undefined if the risk is gone.
   */
  reportWarning?(warning: string | undefined): void
  /**
   * Shows in the task's status that an operation has failed and is being repeated. `retryInTask`
   * calls this. Call it yourself only for a driver that retries on its own.
   * @param operation Any object that identifies the operation.
   * @param error Undefined once the operation has succeeded or been given up.
   */
  reportRetry?(operation: object, error: unknown): void
}
