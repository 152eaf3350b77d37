import { isDeepStrictEqual } from 'node:util'
import { SerialQueue } from '@naru/async'
import { sleep } from '@naru/base'
import type { Planner } from '../config/planner.ts'
import type { WorkerContext } from '../config/worker-keys.ts'
import type { RestartRequest } from '../storage/config-state.ts'
import type { ConfigStore } from '../storage/config-store.ts'
import type { OffsetStore } from '../storage/offset-store.ts'
import type { StatusStore } from '../storage/status-store.ts'
import type { Retrying } from '../tasks/retries.ts'
import { Supervisor } from '../tasks/supervisor.ts'
import type { Origins, TaskHost, TaskSpec, TaskStatus } from '../tasks/task.ts'
import { settlesWithin } from '../tasks/waiting.ts'
import { WorkerGroup } from './worker-group.ts'

export interface WorkerDependencies {
  readonly planner: Planner
  readonly configs: ConfigStore
  readonly offsets: OffsetStore
  readonly statuses: StatusStore
  readonly origins: Origins
  readonly fenceZombies: TaskHost['fenceZombies']
}

interface DesiredTask {
  readonly spec: TaskSpec
  readonly isPaused: boolean
}

interface LocalTask extends DesiredTask {
  /** A paused task is not running, and holds no connections. */
  supervisor?: Supervisor
  status?: TaskStatus
  mustRestart?: boolean
}

const statusRepairIntervalMs = 2000
const statusTimeoutMs = 1000

/** Runs the tasks that the group assigns to this worker, in their current version and state. */
export class Worker implements AsyncDisposable {
  readonly group: WorkerGroup
  /** By connector. */
  readonly counters = new Map<string, { records: number; skipped: number; filtered: number }>()
  /** By task. An entry outlasts a failure or a pause, during which the lag grows. */
  readonly #progressMs = new Map<string, number>()
  readonly #context: WorkerContext
  readonly #dependencies: WorkerDependencies
  readonly #host: TaskHost
  readonly #tasks = new Map<string, LocalTask>()
  readonly #reconciliations = new SerialQueue()
  #owned = new Set<string>()

  constructor(context: WorkerContext, dependencies: WorkerDependencies) {
    const { configs, statuses } = dependencies
    this.#context = context
    this.#dependencies = dependencies
    this.#host = {
      ...context,
      ...dependencies,
      onRecords: ({ connector, id }, topic, count) => {
        this.#countersOf(connector).records += count
        if (context.config['topic.tracking.enable']) statuses.trackTopic(connector, id, topic)
      },
      onFiltered: ({ connector }) => void this.#countersOf(connector).filtered++,
      onSkipped: ({ connector }) => void this.#countersOf(connector).skipped++,
      onProgress: ({ connector, id }, ms) => void this.#progressMs.set(`${connector}-${id}`, ms),
      resendRequest: ({ connector }) => configs.state.resendRequest(connector),
    }
    this.group = new WorkerGroup(context, {
      tasks: () => [...this.#allTasks().keys()],
      catchUp: () => configs.topic.catchUp(),
      onAssigned: (owned) => {
        this.#owned = new Set(owned)
        return this.#reconcile()
      },
      onLost: () => {
        this.#owned.clear()
        for (const { supervisor } of this.#tasks.values()) supervisor?.abandon()
        this.#tasks.clear()
      },
    })
    configs.events.setMaxListeners(0)
    configs.events.on(
      'change',
      () => void this.#reconcile().then(() => this.group.onConfigChanged()),
    )
    configs.events.on('restart', (request) => this.#restart(request))
    void this.#repairStatuses()
  }

  /** For each task, its connector, and 1 if it is in the state. */
  *countTasks(state: TaskStatus['state']): Generator<[string, number]> {
    for (const { spec, status } of this.#tasks.values())
      yield [spec.connector, Number(status?.state === state)]
  }

  /** For each task, its connector, and 1 if it is retrying. */
  *countRetrying(): Generator<[string, number]> {
    for (const task of this.#tasks.values())
      yield [task.spec.connector, Number(retryingOf(task) !== undefined)]
  }

  /**
   * Undefined unless this worker runs the task. Unlike the status topic, the result stays current
   * while the brokers are down.
   */
  localStatus(connector: string, id: number): { retrying: Retrying | undefined } | undefined {
    const task = this.#tasks.get(`${connector}-${id}`)
    return task && { retrying: retryingOf(task) }
  }

  /** By connector, the greatest lag among the tasks that report their progress. */
  lagSeconds(): Map<string, number> {
    const lags = new Map<string, number>()
    for (const [name, { spec }] of this.#tasks) {
      const progressMs = this.#progressMs.get(name)
      if (progressMs === undefined) continue
      const seconds = (this.#context.clock.now() - progressMs) / 1000
      lags.set(spec.connector, Math.max(lags.get(spec.connector) ?? 0, seconds))
    }
    return lags
  }

  /** The number of each task's tables in each state. */
  *countTables(): Generator<[{ connector: string; state: string }, number]> {
    for (const { spec, supervisor } of this.#tasks.values()) {
      for (const [state, count] of Object.entries(supervisor?.tables.table_counts ?? {})) {
        yield [{ connector: spec.connector, state: state.toLowerCase() }, count]
      }
    }
  }

  /** The tasks commit and stop before the worker leaves the group. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#reconcile()
    await this.group.leave()
  }

  /** Ordered by task id first, so that a rebalance takes tasks from all connectors alike. */
  #allTasks(): Map<string, DesiredTask> {
    const tasks = this.#dependencies.configs.state.connectors.flatMap(
      ({ name: connector, config, taskCount, version, targetState }) =>
        Array.from({ length: taskCount }, (_, id) => ({
          spec: { connector, id, taskCount, version, config },
          isPaused: targetState !== 'STARTED',
        })),
    )
    tasks.sort((a, b) => a.spec.id - b.spec.id)
    return new Map(tasks.map((task) => [`${task.spec.connector}-${task.spec.id}`, task]))
  }

  #desiredTasks(): Map<string, DesiredTask> {
    const isStopping = this.#context.signal.aborted
    return new Map([...this.#allTasks()].filter(([name]) => !isStopping && this.#owned.has(name)))
  }

  #reconcile(): Promise<void> {
    return this.#reconciliations.run(async () => {
      const desired = this.#desiredTasks()
      const outdated = [...this.#tasks].filter(([name, { spec, isPaused, mustRestart }]) => {
        const target = desired.get(name)
        return mustRestart || target?.spec.version !== spec.version || target.isPaused !== isPaused
      })
      await Promise.all(outdated.map(([name, task]) => this.#stop(name, task)))
      for (const [name, task] of this.#desiredTasks()) {
        if (!this.#tasks.has(name)) this.#start(name, { ...task })
      }
      this.#pruneMetrics()
    })
  }

  #countersOf(connector: string) {
    const counters = this.counters.get(connector) ?? { records: 0, skipped: 0, filtered: 0 }
    this.counters.set(connector, counters)
    return counters
  }

  #pruneMetrics(): void {
    const connectors = new Set(this.#tasks.values().map(({ spec }) => spec.connector))
    for (const name of this.counters.keys()) if (!connectors.has(name)) this.counters.delete(name)
    for (const name of this.#progressMs.keys())
      if (!this.#tasks.has(name)) this.#progressMs.delete(name)
  }

  #start(name: string, task: LocalTask): void {
    const onStatus = (status: TaskStatus) => {
      task.status = status
      if (this.#tasks.get(name) === task) void this.#publish(task)
    }
    this.#tasks.set(name, task)
    // Prometheus sees the first increase only if the series has started at zero.
    this.#countersOf(task.spec.connector)
    if (task.isPaused) onStatus({ state: 'PAUSED' })
    else task.supervisor = new Supervisor(this.#host, task.spec, onStatus)
  }

  async #stop(name: string, { spec, supervisor }: LocalTask): Promise<void> {
    await supervisor?.stop()
    if (!this.#tasks.delete(name) || this.#desiredTasks().has(name)) return
    const unassigned = this.#dependencies.statuses.publish(spec.connector, spec.id, null)
    await settlesWithin(this.#context.clock, statusTimeoutMs, unassigned)
  }

  #restart({ connector, onlyFailed, task: id }: RestartRequest): void {
    for (const task of this.#tasks.values()) {
      const isSelected = task.spec.connector === connector && (id ?? task.spec.id) === task.spec.id
      if (!isSelected || task.isPaused || (onlyFailed && task.status?.state !== 'FAILED')) continue
      task.mustRestart = true
      task.status = { state: 'RESTARTING' }
      void this.#publish(task)
    }
    void this.#reconcile()
  }

  async #publish(task: LocalTask, { onlyIfChanged = false } = {}): Promise<void> {
    const { spec, status, supervisor } = task
    if (status === undefined) return
    const { statuses } = this.#dependencies
    const retrying = retryingOf(task)
    const record = {
      state: status.state,
      trace: status.trace ?? null,
      worker_id: this.group.workerId,
      generation: this.group.assignment?.generation ?? -1,
      version: spec.version,
      ...(status.state === 'RUNNING' && supervisor?.tables),
      ...(retrying && { retrying }),
    }
    const stored = { ...statuses.tasks(spec.connector).get(spec.id), generation: record.generation }
    if (onlyIfChanged && isDeepStrictEqual(stored, record)) return
    await statuses.publish(spec.connector, spec.id, record)
  }

  /** Tables and retries change, a write may fail, and a former owner may overwrite a status. */
  async #repairStatuses(): Promise<void> {
    const { clock, signal } = this.#context
    while (!signal.aborted) {
      await Promise.all(
        [...this.#tasks.values()].map((task) => this.#publish(task, { onlyIfChanged: true })),
      )
      await sleep(clock, statusRepairIntervalMs, signal)
    }
  }
}

function retryingOf({ status, supervisor }: LocalTask): Retrying | undefined {
  return status?.state === 'FAILED' ? undefined : supervisor?.retrying
}
