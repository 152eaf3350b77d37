/** The operations on connectors behind the REST API. Kafka calls this the herder. */
import type { RawConfig } from '@naru/connect-api'
import { HttpError } from '@naru/service-kit'
import { InvalidConfigError, type Planner } from '../config/planner.ts'
import { restoreSecrets } from '../config/secrets.ts'
import {
  configRecords,
  type RestartRequest,
  type StoredConnector,
  type TargetState,
} from '../storage/config-state.ts'
import type { ConfigStore } from '../storage/config-store.ts'
import type { StatusStore, StoredStatus } from '../storage/status-store.ts'
import type { Retrying } from '../tasks/retries.ts'
import type { TableSummary } from '../tasks/table-statuses.ts'
import type { Worker } from './worker.ts'
import type { WorkerGroup } from './worker-group.ts'

export interface ConnectorDependencies {
  readonly planner: Planner
  readonly configs: ConfigStore
  readonly statuses: StatusStore
  readonly group: Pick<WorkerGroup, 'assignment'>
  readonly worker: Pick<Worker, 'localStatus'>
}

export interface TaskState extends TableSummary {
  readonly id: number
  readonly state: string
  readonly worker_id: string | null
  readonly trace?: string
  readonly retrying?: Retrying
}

/** The connector changed between the validation of an update and its write. */
class ConcurrentUpdate extends Error {}

export class Connectors {
  readonly #dependencies: ConnectorDependencies

  constructor(dependencies: ConnectorDependencies) {
    this.#dependencies = dependencies
  }

  get all(): StoredConnector[] {
    return this.#dependencies.configs.state.connectors
  }

  /** @throws HttpError 404 */
  get(name: string): StoredConnector {
    return found(name, this.#dependencies.configs.state.get(name))
  }

  async info({ name, config: raw, taskCount }: StoredConnector) {
    const { type, config } = await this.#dependencies.planner.describe(raw)
    const tasks = Array.from({ length: taskCount }, (_, task) => ({ connector: name, task }))
    return { name, config, tasks, type }
  }

  async status(connector: StoredConnector) {
    const { name, taskCount, version, targetState } = connector
    const { planner, group, worker } = this.#dependencies
    const { type } = await planner.describe(connector.config)
    const live = this.#liveTasks(name)
    const tasks = Array.from({ length: taskCount }, (_, id): TaskState => {
      const status = live.get(id)
      if (status?.version !== version) return { id, state: 'UNASSIGNED', worker_id: null }
      const { state, worker_id, trace, tables, table_counts, warning } = status
      const summary = tables && table_counts && { tables, table_counts }
      const { retrying } = worker.localStatus(name, id) ?? status
      return {
        id,
        state,
        worker_id,
        ...(trace !== null && { trace }),
        ...(retrying && { retrying }),
        ...summary,
        ...(warning && { warning }),
      }
    })
    const isRunning =
      targetState === 'STARTED' || (targetState === 'STOPPED' && this.hasTasks(name))
    const state = isRunning ? 'RUNNING' : targetState
    return { name, connector: { state, worker_id: group.assignment?.leader ?? null }, tasks, type }
  }

  /** Whether any live worker still reports a task of the connector. */
  hasTasks(name: string): boolean {
    return this.#liveTasks(name).size > 0
  }

  async create(
    name: string,
    config: RawConfig,
    state: TargetState,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#change(name, signal, async (stored) => {
      if (stored !== undefined) throw new HttpError(409, `Connector ${name} already exists`)
      return [
        configRecords.targetState(name, state),
        ...(await this.#configure(name, config, state)),
      ]
    })
  }

  /** Creates or updates a connector. Resolves with whether it was created. */
  async put(
    name: string,
    derive: (stored: StoredConnector | undefined) => RawConfig,
    signal: AbortSignal,
  ): Promise<boolean> {
    let isNew = false
    await this.#change(name, signal, async (stored) => {
      isNew = stored === undefined
      if (stored === undefined) return this.#configure(name, derive(stored), 'STARTED')
      const { keys } = await this.#dependencies.planner.describe(stored.config)
      const config = restoreSecrets({ ...derive(stored), name }, stored.config, keys)
      const records = await this.#configure(name, config, stored.targetState)
      // Declarative tools repeat their requests, which must not restart the tasks.
      return isSameConfig(config, stored.config) ? [] : records
    })
    return isNew
  }

  setState(name: string, state: TargetState, signal: AbortSignal): Promise<void> {
    return this.#change(name, signal, async (stored) => {
      const { config, targetState } = found(name, stored)
      if (state === targetState) return []
      const record = configRecords.targetState(name, state)
      if (state === 'STOPPED') return [record, configRecords.commit(name, 0)]
      if (targetState !== 'STOPPED') return [record]
      return [record, configRecords.commit(name, await this.#taskCount(config))]
    })
  }

  restart(request: RestartRequest, signal: AbortSignal): Promise<void> {
    return this.#change(request.connector, signal, async (stored) => {
      found(request.connector, stored)
      return [configRecords.restart(request)]
    })
  }

  /** As in Kafka, the offsets remain. */
  async delete(name: string, signal: AbortSignal): Promise<void> {
    const { statuses } = this.#dependencies
    await this.#change(name, signal, async (stored) =>
      configRecords.deletion(found(name, stored).name),
    )
    const live = this.#liveTasks(name)
    const orphans = [...statuses.tasks(name).keys()].filter((id) => !live.has(id))
    await Promise.all([
      statuses.resetTopics(name),
      ...orphans.map((id) => statuses.publish(name, id, null)),
    ])
  }

  #liveTasks(name: string): Map<number, StoredStatus> {
    const { statuses, group } = this.#dependencies
    const { workers = [], delayed = [] } = group.assignment ?? {}
    const isLive = ([id, { worker_id }]: [number, StoredStatus]) =>
      workers.includes(worker_id) && !delayed.includes(`${name}-${id}`)
    return new Map([...statuses.tasks(name)].filter(isLive))
  }

  async #configure(name: string, raw: RawConfig, state: TargetState) {
    const config = { ...raw, name }
    const taskCount = await this.#taskCount(config)
    return [
      configRecords.connector(name, config),
      configRecords.commit(name, state === 'STOPPED' ? 0 : taskCount),
    ]
  }

  async #taskCount(config: RawConfig): Promise<number> {
    const { plan, problems } = await this.#dependencies.planner.validate(config)
    if (plan === undefined) throw new HttpError(400, new InvalidConfigError(problems).message)
    return plan.taskCount
  }

  /** Validation does I/O, so `decide` runs outside of the write and is repeated on a conflict. */
  async #change(
    name: string,
    signal: AbortSignal,
    decide: (
      stored: StoredConnector | undefined,
    ) => Promise<ReturnType<typeof configRecords.deletion>>,
  ): Promise<void> {
    const { configs } = this.#dependencies
    for (;;) {
      await configs.topic.catchUp(signal)
      const basis = configs.state.get(name)
      const records = await decide(basis)
      try {
        if (records.length === 0) return
        return await configs.update((state) => {
          const { version, targetState } = state.get(name) ?? {}
          if (version !== basis?.version || targetState !== basis?.targetState)
            throw new ConcurrentUpdate()
          return records
        }, signal)
      } catch (error) {
        if (!(error instanceof ConcurrentUpdate)) throw error
      }
    }
  }
}

export function found(name: string, connector: StoredConnector | undefined): StoredConnector {
  if (connector === undefined) throw new HttpError(404, `Connector ${name} not found`)
  return connector
}

function isSameConfig(a: RawConfig, b: RawConfig): boolean {
  return Object.keys({ ...a, ...b }).every((key) => a[key] === b[key])
}
