/** What a task is, and what it needs from its worker. */
import type { Clock, Logger } from '@naru/base'
import type { Client } from '@naru/client'
import type {
  ConfigKeys,
  RawConfig,
  ResendRequest,
  SourceTableState,
  TableStatus,
  TaskContext,
} from '@naru/connect-api'
import type { ConnectorPlan, Planner } from '../config/planner.ts'
import type { WorkerConfig, WorkerContext } from '../config/worker-keys.ts'
import type { OffsetStore } from '../storage/offset-store.ts'

export interface TaskSpec {
  readonly connector: string
  readonly id: number
  readonly taskCount: number
  /** Identifies the generation of the connector's tasks. */
  readonly version: number
  readonly config: RawConfig
}

export interface TaskStatus {
  readonly state: 'RUNNING' | 'PAUSED' | 'RESTARTING' | 'FAILED'
  /** Why the task failed or restarts. Redacted. */
  readonly trace?: string
}

/** A table of a source connector, with the topic that it has after the source's transforms. */
export interface Origin extends SourceTableState {
  readonly connector: string
  /** Whether the source runs without the table, as after a change of its filters. */
  readonly isUnlisted: boolean
  /** Set while the source shows the table as waiting or set aside. */
  readonly problem?: TableStatus | undefined
}

/**
 * The version in a reload request that asks only for one record with an empty table's columns. It
 * is below every real version, so the source does not reload the table.
 */
export const descriptionOnly = -1

/** Links the sinks of a cluster to the sources of their tables. */
export interface Origins {
  list(): Promise<readonly Origin[]>
  /**
   * Asks the sources to send each table again in full, unless they have done so since the given
   * table version. Repeating a request therefore has no effect.
   */
  requestReloads(versions: ReadonlyMap<Origin, number>, signal: AbortSignal): Promise<void>
  requestsFor(connector: string): ReadonlyMap<string, number>
}

export interface TaskHost
  extends Pick<
    WorkerContext,
    'clock' | 'logger' | 'config' | 'openClient' | 'fetch' | 'anonymousFetch'
  > {
  readonly planner: Planner
  readonly offsets: OffsetStore
  /** Undefined outside of a cluster. */
  readonly origins?: Origins
  /** Resolves when no task of another generation can commit. Rejects if this one is outdated. */
  fenceZombies(spec: TaskSpec, signal: AbortSignal): Promise<void>
  /** A source has sent records, or a sink has accepted them. */
  onRecords(spec: TaskSpec, topic: string, count: number): void
  /** An invalid record was skipped, or a connector has dropped a record. */
  onSkipped(spec: TaskSpec): void
  /** A transform has dropped a record. */
  onFiltered?(spec: TaskSpec): void
  /** The task has processed its input up to this time, in epoch milliseconds. */
  onProgress?(spec: TaskSpec, timestampMs: number): void
  resendRequest?(spec: TaskSpec): ResendRequest | undefined
}

/** One run of a task, from its start to its stop or failure. */
export interface TaskRun<Plan extends ConnectorPlan = ConnectorPlan> {
  readonly host: TaskHost
  readonly spec: TaskSpec
  readonly plan: Plan
  /** The task's own client, so that an abandoned task can be cut off. */
  readonly client: Client
  readonly clock: Clock
  readonly logger: Logger
  /** Aborted when the task must stop. */
  readonly signal: AbortSignal
  /** What the connector receives, except for its signal. */
  readonly context: Omit<TaskContext<ConfigKeys>, 'signal'>
  /** The run has stored records that the previous one had not. */
  onAdvance?(): void
}

export function transactionalIdOf(worker: WorkerConfig, connector: string, taskId: number): string {
  return `${worker['group.id']}-${connector}-${taskId}`
}

export function sinkGroupOf(config: RawConfig): string {
  return config['consumer.override.group.id']?.trim() || `connect-${config['name']}`
}

export function sessionOptions(worker: WorkerConfig) {
  const sessionTimeoutMs = worker['session.timeout.ms']
  const heartbeatIntervalMs = Math.min(worker['heartbeat.interval.ms'], sessionTimeoutMs / 3)
  return { sessionTimeoutMs, heartbeatIntervalMs }
}
