import { abortable } from '@naru/async'
import { sleep } from '@naru/base'
import type { WorkerDependencies } from './cluster/worker.ts'
import type { WorkerGroup } from './cluster/worker-group.ts'
import type { WorkerContext } from './config/worker-keys.ts'
import type { StoredConnector } from './storage/config-state.ts'
import { traceOf } from './tasks/failures.ts'
import { Connections } from './verify/connections.ts'

const intervalMs = 15_000
const timeoutMs = 10_000

/**
 * Measures the log that other systems keep for the sources. The group's leader does that instead of
 * the tasks, because the log grows when a connector has failed, or is paused or stopped.
 */
export class RetainedLogs {
  /** By connector. A failed measurement leaves the previous one, so that an alert keeps firing. */
  readonly bytes = new Map<string, number>()
  readonly #context: WorkerContext
  readonly #dependencies: WorkerDependencies

  constructor(context: WorkerContext, dependencies: WorkerDependencies, group: WorkerGroup) {
    this.#context = context
    this.#dependencies = dependencies
    void this.#run(group)
  }

  async #run(group: WorkerGroup): Promise<void> {
    const { clock, signal } = this.#context
    while (!signal.aborted) {
      const isLeader = group.assignment?.leader === group.workerId
      const connectors = isLeader ? this.#dependencies.configs.state.connectors : []
      const names = new Set(connectors.map(({ name }) => name))
      for (const name of this.bytes.keys()) if (!names.has(name)) this.bytes.delete(name)
      for (const connector of connectors) await this.#measure(connector)
      await sleep(clock, intervalMs, signal)
    }
  }

  async #measure(stored: StoredConnector): Promise<void> {
    const context = this.#context
    // The task reports an invalid config.
    const plan = await this.#dependencies.planner.plan(stored.config).catch(() => undefined)
    if (plan?.type !== 'source') return
    const measure = plan.connector.retainedBytes?.bind(plan.connector)
    if (measure === undefined) return
    const timeout = new AbortController()
    const timer = context.clock.setTimer(timeoutMs, () => timeout.abort())
    try {
      const environment = { context, signal: timeout.signal }
      await using connections = new Connections(environment, { stored, plan }, measure)
      this.bytes.set(stored.name, await abortable(connections.tables, context.signal))
    } catch (error) {
      const trace = traceOf(error, plan.redact)
      context.logger.debug('retained-log-unknown', { connector: stored.name, trace })
    } finally {
      timer.cancel()
    }
  }
}
