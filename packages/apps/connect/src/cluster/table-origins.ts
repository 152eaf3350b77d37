/**
 * Lets a sink ask the source connector of a table for a reload. Requests travel through the config
 * topic. Each names a table version, and is fulfilled once the table's baseline is later than that
 * version. See docs/internals/TABLE-STATES.md.
 */
import { isDeepStrictEqual } from 'node:util'
import type { RawConfig, TableStatus } from '@naru/connect-api'
import type { Planner, SourcePlan } from '../config/planner.ts'
import { configRecords, type StoredConnector } from '../storage/config-state.ts'
import type { ConfigStore } from '../storage/config-store.ts'
import type { OffsetStore } from '../storage/offset-store.ts'
import type { StatusStore } from '../storage/status-store.ts'
import { descriptionOnly, type Origin, type Origins } from '../tasks/task.ts'
import { topicRouter } from '../verify/routing.ts'

interface Dependencies {
  readonly planner: Planner
  readonly configs: ConfigStore
  readonly offsets: OffsetStore
  readonly statuses: StatusStore
}

interface Source {
  readonly plan: SourcePlan
  routeTopic(topic: string): string
}

/** All requests to a source share one record. Sinks repeat those for which it has no room yet. */
const maxRequests = 500

/** Knows the tables of the sources from the worker's own topics, without querying a database. */
export class TableOrigins implements Origins {
  readonly #dependencies: Dependencies
  /** Undefined for a connector that captures no tables. */
  readonly #sources = new WeakMap<RawConfig, Source | undefined>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async list(): Promise<Origin[]> {
    const { connectors } = this.#dependencies.configs.state
    return (await Promise.all(connectors.map((stored) => this.#tablesOf(stored)))).flat()
  }

  requestsFor(connector: string): ReadonlyMap<string, number> {
    return this.#dependencies.configs.state.reloadRequests(connector)
  }

  /** Also withdraws the requests that are fulfilled, or that never can be. */
  async requestReloads(versions: ReadonlyMap<Origin, number>, signal: AbortSignal): Promise<void> {
    const { configs } = this.#dependencies
    for (const stored of configs.state.connectors) {
      const { name } = stored
      const added = [...versions].filter(([{ connector }]) => connector === name)
      if (added.length + this.requestsFor(name).size === 0) continue
      const tables = new Map((await this.#tablesOf(stored)).map((it) => [it.table, it]))
      const isOpen = ([table, version]: [string, number]) => {
        const origin = tables.get(table)
        if (version === descriptionOnly) return origin?.isUndescribed
        return origin?.canReload && !origin.isDropped && origin.baseline <= version
      }
      const derive = () => {
        const all = new Map(this.requestsFor(name))
        for (const [origin, wanted] of added) {
          // The wanted version comes from a record's header, which any producer can forge. A
          // request for a future version would never be fulfilled, and would cause endless reloads.
          const version = Math.min(wanted, origin.version)
          all.set(origin.table, Math.max(version, all.get(origin.table) ?? version))
        }
        // Reloads precede the requests that only ask for the columns of an empty table, so that
        // many of those cannot crowd a reload out.
        const sorted = [...all].filter(isOpen).sort(([, a], [, b]) => Math.sign(b) - Math.sign(a))
        const open = new Map(sorted.slice(0, maxRequests))
        const isKnown = isDeepStrictEqual(open, this.requestsFor(name))
        return isKnown || !configs.state.get(name) ? [] : [configRecords.reloads(name, open)]
      }
      if (derive().length > 0) await configs.update(derive, signal)
    }
  }

  async #tablesOf(stored: StoredConnector): Promise<Origin[]> {
    const source = await this.#sourceOf(stored.config)
    if (source === undefined) return []
    const { connector, config, settings } = source.plan
    const offsets = await this.#dependencies.offsets.of(
      stored.name,
      settings['offsets.storage.topic'],
    )
    const [listed, problems] = [this.#listedTables(stored), this.#problemsOf(stored)]
    return (connector.tablesIn?.(offsets.list(), config) ?? []).map((state) => ({
      ...state,
      topic: source.routeTopic(state.topic),
      connector: stored.name,
      isUnlisted: listed?.has(state.table) === false,
      problem: problems.get(state.table),
    }))
  }

  #problemsOf({ name, version }: StoredConnector): Map<string, TableStatus> {
    const problems = new Map<string, TableStatus>()
    for (const status of this.#dependencies.statuses.tasks(name).values()) {
      const tables = status.version === version ? (status.tables ?? []) : []
      for (const { table, state, reason, remedy = '' } of tables) {
        if (state === 'WAITING' || state === 'SET_ASIDE')
          problems.set(table, { state, reason: `In source ${name}: ${reason}`, remedy })
      }
    }
    return problems
  }

  /** Undefined unless the source has one task, whose status names all of its tables. */
  #listedTables({ name, version, taskCount }: StoredConnector): Set<string> | undefined {
    const status = this.#dependencies.statuses.tasks(name).get(0)
    if (taskCount !== 1 || status?.version !== version) return undefined
    const count = Object.values(status.table_counts ?? {}).reduce((sum, it) => sum + it, 0)
    return status.tables?.length === count
      ? new Set(status.tables.map((it) => it.table))
      : undefined
  }

  async #sourceOf(config: RawConfig): Promise<Source | undefined> {
    if (this.#sources.has(config)) return this.#sources.get(config)
    const { planner } = this.#dependencies
    const { plan } = await planner.validate(config)
    // Do not cache an invalid config: it can become valid, as when a secret's file appears.
    if (plan === undefined) return undefined
    const hasTables = plan.type === 'source' && plan.connector.tablesIn !== undefined
    const source = hasTables ? { plan, routeTopic: topicRouter(plan, planner.plugins) } : undefined
    this.#sources.set(config, source)
    return source
  }
}
