import { abortable } from '@naru/async'
import { silentLogger } from '@naru/base'
import type { ConfigKeys, TaskContext } from '@naru/connect-api'
import { confine } from '../config/allowed-paths.ts'
import type { ConnectorPlan } from '../config/planner.ts'
import type { WorkerContext } from '../config/worker-keys.ts'
import type { StoredConnector } from '../storage/config-state.ts'

interface Environment {
  readonly context: WorkerContext
  readonly signal: AbortSignal
}

interface Planned {
  readonly stored: StoredConnector
  readonly plan: ConnectorPlan
}

/** A connector's connections beside its tasks. They open on demand, also after a disposal. */
export class Connections<Tables> implements AsyncDisposable {
  readonly #environment: Environment
  readonly #connector: Planned
  readonly #connect: (context: TaskContext<ConfigKeys>) => Promise<Tables>
  #open: { tables: Promise<Tables>; resources: AsyncDisposableStack } | undefined

  constructor(
    environment: Environment,
    connector: Planned,
    connect: (context: TaskContext<ConfigKeys>) => Promise<Tables>,
  ) {
    this.#environment = environment
    this.#connector = connector
    this.#connect = connect
  }

  get tables(): Promise<Tables> {
    const { context, signal } = this.#environment
    if (this.#open !== undefined) return this.#open.tables
    signal.throwIfAborted()
    const { stored, plan } = this.#connector
    const resources = new AsyncDisposableStack()
    const closed = resources.adopt(new AbortController(), (controller) => controller.abort())
    const tables = this.#connect({
      connectorName: stored.name,
      taskId: 0,
      taskCount: 1,
      config: plan.config,
      clock: context.clock,
      // The tasks have logged what there is to say about the tables.
      logger: silentLogger,
      signal: AbortSignal.any([signal, closed.signal]),
      resources,
      reportTable() {},
      resolvePath: (path) =>
        confine(path, context.config['file.allowed.paths'], 'file.allowed.paths'),
    })
    this.#open = { tables: abortable(tables, signal), resources }
    return this.#open.tables
  }

  /** Also ends the scans that are in progress. */
  async [Symbol.asyncDispose](): Promise<void> {
    const resources = this.#open?.resources
    this.#open = undefined
    await resources?.disposeAsync().catch(() => {})
  }
}
