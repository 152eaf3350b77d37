import { isDeepStrictEqual } from 'node:util'
import { backoffMs, isAssertionFailure, type Logger, sleep } from '@naru/base'
import { RetriableError } from '@naru/connect-api'
import { loadKeyStores } from '@naru/connect-api/internal'
import { validityProblem } from '@naru/platform/key-material'
import { confine } from '../config/allowed-paths.ts'
import type { CommonSettings } from '../config/connector-keys.ts'
import type { ConnectorPlan } from '../config/planner.ts'
import { redactingLogger } from '../config/secrets.ts'
import { isTransient, traceOf } from './failures.ts'
import { Retries, type Retrying, stableRunMs } from './retries.ts'
import { runSink } from './sink-runner.ts'
import { runSource } from './source-runner.ts'
import { TableStatuses, type TableSummary } from './table-statuses.ts'
import type { TaskHost, TaskSpec, TaskStatus } from './task.ts'
import { settlesWithin } from './waiting.ts'

/** The delay before the given consecutive restart, from 0. Undefined if the task must fail. */
export function restartDelayMs(
  settings: CommonSettings,
  error: unknown,
  attempt: number,
): number | undefined {
  if (isAssertionFailure(error)) return undefined
  const policy = settings['errors.task.restart.policy']
  const maxAttempts = settings['errors.task.restart.max.attempts']
  const isEligible = policy === 'always' || (policy === 'retriable' && isTransient(error))
  if (!isEligible || (maxAttempts >= 0 && attempt >= maxAttempts)) return undefined
  const initialMs = settings['errors.task.restart.backoff.ms']
  const maxMs = settings['errors.task.restart.backoff.max.ms']
  const minMs = error instanceof RetriableError ? error.retryAfterMs : 0
  return Math.max(minMs, backoffMs({ initialMs, maxMs }, attempt))
}

/** Runs one task, and restarts it after transient failures and when its secrets change. */
export class Supervisor {
  /** Resolves when the task has stopped, has failed for good, or has exhausted its source. */
  readonly done: Promise<void>
  readonly #host: TaskHost
  readonly #spec: TaskSpec
  readonly #onStatus: (status: TaskStatus) => void
  readonly #stopping = new AbortController()
  readonly #abandoning = new AbortController()
  readonly #retries: Retries
  #tables: TableStatuses | undefined

  constructor(host: TaskHost, spec: TaskSpec, onStatus: (status: TaskStatus) => void) {
    this.#host = host
    this.#spec = spec
    this.#onStatus = onStatus
    this.#retries = new Retries(host.clock)
    this.done = this.#supervise()
  }

  /** What the task's latest run has reported. */
  get tables(): TableSummary {
    return this.#tables?.summary ?? {}
  }

  get retrying(): Retrying | undefined {
    return this.#retries.current
  }

  /** Lets the task commit and clean up, and abandons it if that takes too long. */
  async stop(): Promise<void> {
    const { clock, config, logger } = this.#host
    this.#stopping.abort()
    if (await settlesWithin(clock, config['task.shutdown.graceful.timeout.ms'], this.done)) return
    logger.warn('task-abandoned', this.#logFields)
    this.abandon()
  }

  /** Cuts the task off from the brokers at once, so that it commits nothing more. */
  abandon(): void {
    this.#abandoning.abort()
    this.#stopping.abort()
  }

  get #logFields() {
    return { connector: this.#spec.connector, task: this.#spec.id }
  }

  async #supervise(): Promise<void> {
    const { clock, planner } = this.#host
    const { signal } = this.#stopping
    let plan: ConnectorPlan | undefined
    for (let attempt = 0; !signal.aborted; attempt++) {
      const startMs = clock.monotonic()
      try {
        const isFirst = plan === undefined && this.#spec.id === 0
        plan = await planner.plan(this.#spec.config)
        for (const { message } of isFirst ? plan.warnings : []) {
          this.#host.logger.warn('config-key-ignored', { ...this.#logFields, reason: message })
        }
        if ((await this.#runOnce(plan)) === 'ended') return
      } catch (error) {
        if (signal.aborted && !isAssertionFailure(error)) return
        if (clock.monotonic() - startMs > stableRunMs) attempt = 0
        const delayMs = plan && restartDelayMs(plan.settings, error, attempt)
        const trace = traceOf(error, plan?.redact ?? String)
        if (delayMs === undefined) {
          this.#host.logger.error('task-failed', { ...this.#logFields, trace })
          return this.#onStatus({ state: 'FAILED', trace })
        }
        this.#host.logger.warn('task-restarting', { ...this.#logFields, delayMs, trace })
        this.#retries.onRestart(error)
        this.#onStatus({ state: 'RESTARTING', trace })
        await sleep(clock, delayMs, signal)
      }
    }
  }

  async #runOnce(plan: ConnectorPlan): Promise<'ended' | 'reloaded'> {
    const [host, spec] = [this.#host, this.#spec]
    const { clock } = host
    const logger = redactingLogger(host.logger, plan.redact, this.#logFields)
    const retries = this.#retries
    retries.onRun(plan.redact)
    await using cleanup = new AsyncDisposableStack()
    const clientId = `connector-${spec.connector}-${spec.id}`
    const client = await host.openClient(clientId, retries.onClientEvent)
    const ended = cleanup.adopt(new AbortController(), (controller) => controller.abort())
    cleanup.defer(() => client.destroy())
    this.#abandoning.signal.addEventListener('abort', () => void client.destroy(), ended)
    this.#stopping.signal.throwIfAborted()
    const resources = new AsyncDisposableStack()
    cleanup.defer(() =>
      resources.disposeAsync().catch((err) => logger.warn('task-cleanup-failed', { err })),
    )

    const reload = new AbortController()
    const keys = await this.#keyStoresOf(plan)
    void this.#watchSecrets({ plan, keys }, logger, ended.signal).then(() => reload.abort())
    this.#tables = new TableStatuses(logger, plan.redact)
    const context = {
      connectorName: spec.connector,
      taskId: spec.id,
      taskCount: spec.taskCount,
      config: plan.config,
      clock,
      logger,
      resources,
      resolvePath: this.#resolvePath,
      reportTable: this.#tables.report,
      reportWarning: this.#tables.warn,
      reportRetry: retries.report,
    }
    const signal = AbortSignal.any([this.#stopping.signal, reload.signal])
    const run = {
      host,
      spec,
      client,
      clock,
      logger,
      signal,
      context,
      onAdvance: retries.onProgress,
    }
    logger.info('task-started')
    this.#onStatus({ state: 'RUNNING' })
    try {
      await (plan.type === 'source' ? runSource({ ...run, plan }) : runSink({ ...run, plan }))
    } catch (error) {
      if (!signal.aborted || isAssertionFailure(error)) throw error
    }
    logger.info(signal.aborted ? 'task-stopped' : 'source-exhausted')
    return reload.signal.aborted ? 'reloaded' : 'ended'
  }

  readonly #resolvePath = (path: string) =>
    confine(path, this.#host.config['file.allowed.paths'], 'file.allowed.paths')

  /** Undefined if the connector has no `ssl.*` stores, or if they are unusable. */
  async #keyStoresOf(plan: ConnectorPlan): Promise<object | undefined> {
    const config = plan.config as Parameters<typeof loadKeyStores>[0]['config']
    if (!config['ssl.keystore.location'] && !config['ssl.truststore.location']) return undefined
    const keys = await loadKeyStores({ config, resolvePath: this.#resolvePath }).catch(() => {})
    return keys && !validityProblem(keys, this.#host.clock.now()) ? keys : undefined
  }

  /** Resolves when a provider or a key store has another value, or `signal` aborts. */
  async #watchSecrets(
    { plan, keys }: { plan: ConnectorPlan; keys: object | undefined },
    logger: Logger,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, config, planner } = this.#host
    const restarts = plan.settings['config.action.reload'] === 'restart'
    const isWatched = restarts && !isDeepStrictEqual(plan.resolved, this.#spec.config)
    for (;;) {
      await sleep(clock, config['config.providers.reload.interval.ms'], signal)
      if (signal.aborted) return
      // A secret that is unreadable for the moment is no reason to stop a working task.
      const latest = isWatched ? await planner.plan(this.#spec.config).catch(() => plan) : plan
      if (!isDeepStrictEqual(latest.resolved, plan.resolved)) return logger.info('secrets-changed')
      const latestKeys = restarts ? await this.#keyStoresOf(plan) : undefined
      if (latestKeys && !isDeepStrictEqual(latestKeys, keys)) return logger.info('secrets-changed')
    }
  }
}
