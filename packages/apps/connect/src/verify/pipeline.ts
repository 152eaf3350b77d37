/**
 * Lets `naru connect verify` wait until a database's changes have passed through the source
 * connector, the topic and the sink, and ask the source to send rows again. The tasks may run on
 * other workers, so progress is read from committed offsets, and requests go through the config
 * topic.
 */
import { sleep } from '@naru/base'
import type { ConsumedRecord } from '@naru/client'
import {
  ConnectError,
  type ResendRequest,
  type RowKey,
  type SinkRecord,
  type SourceTables,
  type UncapturedTable,
} from '@naru/connect-api'
import type { ConnectorPlan, SinkPlan, SourcePlan } from '../config/planner.ts'
import type { WorkerContext } from '../config/worker-keys.ts'
import type { Api } from '../http/requests.ts'
import { configRecords, type StoredConnector } from '../storage/config-state.ts'
import { hasRecords } from '../tasks/backlog-waits.ts'
import { RecordPipeline, skippingInvalid } from '../tasks/record-pipeline.ts'
import type { TableSummary } from '../tasks/table-statuses.ts'
import { sinkGroupOf } from '../tasks/task.ts'
import { awaitsDescription } from './routing.ts'

export interface Planned<Plan extends ConnectorPlan = ConnectorPlan> {
  readonly stored: StoredConnector
  readonly plan: Plan
}

export interface Environment {
  readonly context: WorkerContext
  readonly api: Api
  readonly signal: AbortSignal
  /** How long a connector may take to catch up. */
  readonly waitMs: number
}

/** An offset for each partition of a topic. */
export type Position = Map<number, bigint>

/** A wait has ended because a connector has set the table aside. */
export class TableSetAside extends ConnectError {}

const pollIntervalMs = 200
/** A request is one record of the config topic. */
const maxRequestLength = 128 << 10

/** From one source to the sink. A wait that cannot end throws a `ConnectError`. */
export class Pipeline {
  readonly #environment: Environment
  readonly #source: Planned<SourcePlan>
  readonly #sink: Planned<SinkPlan>

  constructor(environment: Environment, source: Planned<SourcePlan>, sink: Planned<SinkPlan>) {
    this.#environment = environment
    this.#source = source
    this.#sink = sink
  }

  /** @throws TableSetAside if a connector that runs has set `table` aside. */
  async requireRunning(table?: string): Promise<void> {
    const { connectors, configs } = this.#environment.api
    for (const { stored } of [this.#source, this.#sink]) {
      const current = configs.state.get(stored.name)
      const fail = (state: string) => new ConnectError(`Connector ${stored.name} ${state}`)
      if (current?.config !== stored.config) throw fail('was changed during the verification')
      if (current.targetState !== 'STARTED') throw fail(`is ${current.targetState.toLowerCase()}`)
      const { tasks } = await connectors.status(current)
      if (tasks.some(({ state }) => state === 'FAILED')) throw fail('has failed')
      const aside = setAsideIn(tasks).find((it) => it.table === table)
      if (aside === undefined) continue
      throw new TableSetAside(`Connector ${stored.name} has set the table aside: ${aside.reason}`)
    }
  }

  /** The tables of the source's offsets that it has set aside. */
  async setAsideInSource(): Promise<UncapturedTable[]> {
    const { api, signal } = this.#environment
    const { stored, plan } = this.#source
    const { tasks } = await api.connectors.status(stored)
    const reasons = new Map(setAsideIn(tasks).map(({ table, reason }) => [table, reason]))
    const offsets = await api.offsetAdmin.list(stored.name, signal)
    return (plan.connector.tablesIn?.(offsets, plan.config) ?? []).flatMap(({ table, topic }) => {
      const reason = `Connector ${stored.name} has set the table aside: ${reasons.get(table)}`
      return reasons.has(table) ? { table, topic, reason } : []
    })
  }

  async endOf(topic: string): Promise<Position> {
    const { client } = this.#environment.context
    const exists = (await client.admin.findTopic(topic)) !== undefined
    return exists ? client.offsets(topic, 'latest', undefined, 'read_uncommitted') : new Map()
  }

  /** Resolves when the topics have every change that the database has now. */
  async awaitSource(tables: SourceTables, table?: string, resendId?: string): Promise<void> {
    const { api, signal } = this.#environment
    const { name } = this.#source.stored
    const hasPassed = await tables.watermark(table, resendId)
    await this.#waitFor(
      `Connector ${name} has not completed its snapshots and caught up`,
      table,
      async () => {
        // Read this before the offsets. Another repair may replace the request just after it has
        // completed, which must not count as a failure.
        const isReplaced = api.configs.state.resendRequest(name)?.id !== resendId
        const { tasks } = await api.connectors.status(this.#source.stored)
        const setAside = setAsideIn(tasks).map((it) => it.table)
        if (await hasPassed(await api.offsetAdmin.list(name, signal), setAside)) return true
        if (resendId === undefined || !isReplaced) return false
        throw new ConnectError(`Another repair is using connector ${name}`)
      },
    )
  }

  /** Resolves when the sink has made all records before `end` durable. */
  awaitSink(table: string, topic: string, end: Position): Promise<void> {
    const { client } = this.#environment.context
    const { stored, plan } = this.#sink
    return this.#waitFor(`Connector ${stored.name} has not caught up`, table, async () => {
      const committed = await client.admin.groups.offsets(sinkGroupOf(plan.resolved))
      const from = new Map(
        committed.flatMap((it) => (it.topic === topic ? [[it.partition, it.offset] as const] : [])),
      )
      for (const [partition, offset] of end) {
        if ((from.get(partition) ?? 0n) >= offset) continue
        const range = { topic, partition, from: from.get(partition), until: offset }
        if (await hasRecords(client, range, this.#environment.signal)) return false
      }
      return true
    })
  }

  /**
   * Whether the sink has stored no record of a topic whose tables have left their sources. That is
   * what remains of a table that was set aside at its first record, and then dropped or excluded.
   */
  async isAbandoned(topic: string): Promise<boolean> {
    const { api, context } = this.#environment
    const { client } = context
    const tables = (await api.origins.list()).filter((it) => it.topic === topic)
    if (tables.length === 0 || tables.some((it) => !it.isDropped && !it.isUnlisted)) return false
    const committed = await client.admin.groups.offsets(sinkGroupOf(this.#sink.plan.resolved))
    return committed.every((it) => it.topic !== topic || it.offset <= 0n)
  }

  /** Yields the records from `from` to the topic's present end, as the sink receives them. */
  async *read(topic: string, from: Position): AsyncGenerator<readonly SinkRecord[]> {
    const { context, api, signal } = this.#environment
    const run = { ...context, plan: this.#sink.plan, host: { ...context, planner: api.planner } }
    const decoder = new RecordPipeline(run, skippingInvalid)
    if ((await this.endOf(topic)).size === 0) return
    // Another producer's open transaction must not hide the source's committed records.
    const isolationLevel = 'read_uncommitted'
    const options = { from, untilEnd: true, isolationLevel, signal, tracing: false } as const
    const batch: ConsumedRecord[] = []
    for await (const record of context.client.consume(topic, options)) {
      if (batch.push(record) === 128) yield (await decoder.decode(batch.splice(0))).records
    }
    signal.throwIfAborted()
    yield (await decoder.decode(batch)).records
  }

  /** Resolves when the source has produced the rows again. */
  async resend(tables: SourceTables, table: string, keys?: readonly RowKey[]): Promise<void> {
    const { api, context, signal } = this.#environment
    const { name } = this.#source.stored
    for (const part of keys === undefined ? [undefined] : split(keys)) {
      const id = `${Math.floor(context.clock.now())}-${context.random.uint32()}`
      const request: ResendRequest = { id, table, keys: part }
      try {
        await api.configs.update(() => [configRecords.resend(name, request)], signal)
        await this.awaitSource(tables, table, id)
      } finally {
        const withdraw = (deadline: AbortSignal) =>
          api.configs.update(
            (state) =>
              state.resendRequest(name)?.id === id ? [configRecords.resend(name, null)] : [],
            deadline,
          )
        await api.withDeadline(withdraw)
      }
    }
  }

  /** Resolves when the source has sent the record that the sink requests for an empty table. */
  async awaitDescription(tables: SourceTables, table: string): Promise<void> {
    const problem = `Connector ${this.#source.stored.name} has not described the empty table`
    await this.awaitSource(tables, table)
    await this.#waitFor(problem, table, async () => {
      const origin = await this.#originOf(table)
      // The source's status may not list a new table yet, but its catalog has shown it.
      return !origin || !awaitsDescription(this.#sink.plan, { ...origin, isUnlisted: false })
    })
  }

  /** Resolves with true when the source has reloaded the table, and with false if it cannot. */
  async reload(tables: SourceTables, table: string): Promise<boolean> {
    const { api, signal } = this.#environment
    const { name } = this.#source.stored
    const origin = await this.#originOf(table)
    if (!origin?.canReload) return false
    await this.#waitFor(`Connector ${name} has not started a reload`, table, async () => {
      await api.origins.requestReloads(new Map([[origin, origin.version]]), signal)
      return ((await this.#originOf(table))?.baseline ?? 0) > origin.version
    })
    await this.awaitSource(tables, table)
    return true
  }

  async #originOf(table: string) {
    const tables = await this.#environment.api.origins.list()
    return tables.find((it) => it.connector === this.#source.stored.name && it.table === table)
  }

  async #waitFor(
    problem: string,
    table: string | undefined,
    isDone: () => Promise<boolean>,
  ): Promise<void> {
    const { context, signal, waitMs } = this.#environment
    const { clock } = context
    for (const startMs = clock.monotonic(); ;) {
      await this.requireRunning(table)
      if (await isDone()) return
      const elapsedMs = clock.monotonic() - startMs
      if (elapsedMs >= waitMs) throw new ConnectError(`${problem} within ${waitMs} ms`)
      await sleep(clock, Math.min(pollIntervalMs + elapsedMs / 10, 2000), signal)
      signal.throwIfAborted()
    }
  }
}

function setAsideIn(tasks: readonly TableSummary[]) {
  return tasks.flatMap(({ tables = [] }) => tables).filter((it) => it.state === 'SET_ASIDE')
}

function split(keys: readonly RowKey[]): RowKey[][] {
  const parts: RowKey[][] = []
  let length = Infinity
  for (const key of keys) {
    if (length >= maxRequestLength) {
      parts.push([])
      length = 0
    }
    parts.at(-1)?.push(key)
    length += JSON.stringify(key).length
  }
  return parts
}
