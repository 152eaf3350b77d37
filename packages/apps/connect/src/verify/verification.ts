/**
 * Runs `naru connect verify` for one sink: finds the source tables that reach it, and compares each
 * with its copy (comparison.ts). A *problem* prevents a table's comparison. A *loss* is something
 * that the copy lacks even if the compared rows are equal, such as a column that is not captured.
 * See docs/internals/VERIFICATION.md.
 */
import { abortable } from '@naru/async'
import { sleep } from '@naru/base'
import { ConnectError, type SinkTables, type SourceTables } from '@naru/connect-api'
import { HttpError } from '@naru/service-kit'
import type { SinkPlan, SourcePlan } from '../config/planner.ts'
import { isTransient, messageOf } from '../tasks/failures.ts'
import { Comparison, defaultLimits } from './comparison.ts'
import { Connections } from './connections.ts'
import { Findings } from './findings.ts'
import {
  type Environment,
  Pipeline,
  type Planned,
  type Position,
  TableSetAside,
} from './pipeline.ts'
import type { Progress, TableReport, VerifyEvent } from './report.ts'
import { isSubscribed, Router, topicRouter } from './routing.ts'
import { ConnectedTables, type Transport } from './table-pair.ts'

export interface VerifyOptions {
  /** Default: all. */
  readonly tables: readonly string[]
  readonly repair: boolean
}

interface Source {
  readonly name: string
  readonly connections: Connections<SourceTables>
  readonly pipeline: Pipeline
  readonly router: Router
  routeTopic(topic: string): string
}

/** A table that reaches the sink, or of which that is unknown. */
interface Subject {
  readonly source: Source
  readonly table: string
  topic?: string
  copy?: string | undefined
  /** The end of the topic when it had all changes from before the verification. */
  start?: Position
  problem?: string | undefined
  hasAwaitedDescription?: boolean
  /** Why the source does not capture the table, although its config selects it. */
  readonly loss?: string
}

const emptyTableLoss =
  'The table is empty, and its copy is absent or lacks columns. A repair creates them'
const maxAttempts = 5
const retryDelayMs = 1000

export class Verification implements AsyncDisposable {
  progress: Progress = {
    table: null,
    phase: 'waiting',
    rows: 0,
    totalRows: 0,
    tables: 0,
    totalTables: 0,
  }
  /** Removes the secrets of all connectors. */
  readonly redact: (text: string) => string
  readonly #environment: Environment
  readonly #sink: Planned<SinkPlan>
  readonly #copies: Connections<SinkTables>
  readonly #sources: readonly Source[]

  /** @throws HttpError if the connector is not a sink that copies tables from a source. */
  static async open(environment: Environment, name: string): Promise<Verification> {
    const { api } = environment
    const stored = api.connectors.get(name)
    const { plan, problems } = await api.planner.validate(stored.config)
    if (plan === undefined) throw new HttpError(400, `${name} is invalid: ${problems[0]?.message}`)
    if (plan.type !== 'sink') throw new HttpError(400, `${name} must be a sink, got a source`)
    if (plan.connector.openTables === undefined) {
      throw new HttpError(400, `${plan.connector.name} cannot read its copy back`)
    }
    const sources = await findSources(environment, plan)
    if (sources.length > 0) return new Verification(environment, { stored, plan }, sources)
    throw new HttpError(400, `No connector captures the changes of tables for ${name}`)
  }

  private constructor(
    environment: Environment,
    sink: Planned<SinkPlan>,
    sources: readonly Planned<SourcePlan>[],
  ) {
    this.#environment = environment
    this.#sink = sink
    this.#copies = new Connections(environment, sink, (context) =>
      (sink.plan.connector as Required<SinkPlan['connector']>).openTables(context),
    )
    this.#sources = sources.map((source) => ({
      name: source.stored.name,
      connections: new Connections(environment, source, async (context) =>
        (source.plan.connector as Required<SourcePlan['connector']>).openTables(
          context,
          await environment.api.offsetAdmin.list(source.stored.name, environment.signal),
        ),
      ),
      pipeline: new Pipeline(environment, source, sink),
      router: new Router(source.plan, sink.plan, environment.api.planner.plugins),
      routeTopic: topicRouter(source.plan, environment.api.planner.plugins),
    }))
    this.redact = (text) =>
      sources.reduce((it, { plan }) => plan.redact(it), sink.plan.redact(text))
  }

  async *run({ tables, repair }: VerifyOptions): AsyncGenerator<VerifyEvent> {
    const all = await this.#listSubjects()
    const unknown = tables.find((name) => !all.some(({ table }) => table === name))
    if (unknown !== undefined || all.length === 0) {
      const subject =
        unknown === undefined ? 'No captured table reaches' : `No table ${unknown} reaches`
      const hint = 'Name a table as in table.include.list, and check the topics of the sink.'
      throw new ConnectError(`${subject} ${this.#sink.stored.name}`, { hint })
    }
    const foreignTopics = await this.#refuseSharedCopies(all)
    for (const topic of tables.length === 0 ? foreignTopics : []) {
      yield { warning: `Topic ${topic} is not that of a captured table, and was not verified` }
    }
    const subjects = all.filter(({ table }) => tables.length === 0 || tables.includes(table))
    this.#advance({ totalTables: subjects.length })
    for (const [index, subject] of subjects.entries()) {
      this.#advance({ table: subject.table, tables: index })
      yield { table: await this.#verify(subject, repair) }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const all = [this.#copies, ...this.#sources.map(({ connections }) => connections)]
    await Promise.all(all.map((connections) => connections[Symbol.asyncDispose]()))
  }

  async #listSubjects(): Promise<Subject[]> {
    const subjects: Subject[] = []
    for (const source of this.#sources) {
      // Wait for the source first. If the copy were far behind, most rows would seem to differ.
      const lag = await this.#attempt(async () =>
        source.pipeline.awaitSource(await source.connections.tables),
      )
      const captured = await (await source.connections.tables).list()
      for (const table of captured) {
        const subject: Subject = { source, table }
        const problem = await this.#attempt(async () => {
          const opened = await (await source.connections.tables).open(table)
          const route = source.router.routeOf(opened.samples)
          if (route?.samples[0] === undefined) return
          subject.topic = route.topic
          subject.start = await source.pipeline.endOf(route.topic)
          subject.problem = opened.problem
          subject.copy = (await this.#copies.tables).tableOf(route.samples[0])
        })
        subject.problem ??= problem ?? lag
        if (subject.copy !== undefined || problem !== undefined) subjects.push(subject)
      }
      const uncaptured = (await (await source.connections.tables).listUncaptured?.()) ?? []
      // A catalog may hide the tables on which the user has no privilege.
      const listed = new Set([...captured, ...uncaptured.map(({ table }) => table)])
      const hidden = (await source.pipeline.setAsideInSource()).filter(
        (it) => !listed.has(it.table),
      )
      for (const { table, topic: original, reason: loss } of [...uncaptured, ...hidden]) {
        const topic = source.routeTopic(original)
        if (isSubscribed(this.#sink.plan, topic)) subjects.push({ source, table, topic, loss })
      }
    }
    return subjects
  }

  /**
   * Gives a problem to each table whose copy also receives another table or topic. The other's rows
   * would seem to be extra rows, which a repair would delete. Returns the sink's topics that belong
   * to no captured table.
   */
  async #refuseSharedCopies(subjects: readonly Subject[]): Promise<string[]> {
    const { client } = this.#environment.context
    const writers = subjects.map(({ source, table, copy }) => ({
      name: `${table} of ${source.name}`,
      copy,
    }))
    const known = new Set(subjects.map(({ topic }) => topic))
    const topics = (await client.admin.listTopics())
      .map(({ name }) => name)
      .filter((topic) => isSubscribed(this.#sink.plan, topic) && !known.has(topic))
    const { pipeline } = this.#sources[0] as Source
    for (const topic of topics) {
      for await (const records of pipeline.read(topic, new Map())) {
        const record = records.find(({ value }) => value.value !== null)
        if (record === undefined) continue
        if (await pipeline.isAbandoned(topic)) break
        await this.#attempt(async () => {
          writers.push({
            name: `topic ${topic}`,
            copy: (await this.#copies.tables).tableOf(record),
          })
        })
        break
      }
    }
    const byCopy = Map.groupBy(writers, ({ copy }) => copy)
    for (const subject of subjects) {
      const names = (subject.copy && byCopy.get(subject.copy)?.map(({ name }) => name)) || []
      if (names.length > 1)
        subject.problem ??= `The copy has the rows of ${names.slice(0, 5).join(' and ')}`
    }
    return topics
  }

  async #verify(subject: Subject, repairs: boolean): Promise<TableReport> {
    const findings = new Findings()
    const { source, table, copy, loss } = subject
    if (loss !== undefined) {
      findings.losses = [loss]
      return findings.report(table, copy, undefined)
    }
    const problem = await this.#attempt(async () => {
      try {
        await source.pipeline.requireRunning(table)
        if (subject.problem === undefined) await this.#compare(subject, findings, repairs)
      } catch (error) {
        if (error instanceof TableSetAside) findings.losses = [this.redact(error.message)]
        throw error
      }
    })
    return findings.report(table, copy, subject.problem ?? problem)
  }

  async #compare(subject: Subject, findings: Findings, repairs: boolean): Promise<void> {
    const { connections, pipeline, router } = subject.source
    findings.restart()
    this.#advance({ phase: 'waiting', rows: 0, totalRows: 0 })
    await pipeline.awaitSink(subject.table, subject.topic as string, subject.start as Position)
    const tables = await connections.tables
    const source = await tables.open(subject.table)
    const route = router.routeOf(source.samples)
    if (source.problem !== undefined || route?.samples[0] === undefined) {
      throw new ConnectError(source.problem ?? 'The table no longer reaches the sink')
    }
    const copy = await (await this.#copies.tables).open(route.samples[0])
    const transport = this.#transportOf(subject, tables, findings)
    const pair = new ConnectedTables(source, route, copy, transport)
    findings.ignoredColumns = pair.ignoredColumns
    findings.missingColumns = copy.missingColumns
    let hasExtraRows = false
    const comparison: Comparison = new Comparison(pair, {
      onProgress: (phase, rows) => {
        const isScan = phase === 'scanning' || phase === 'locating'
        findings.rows = comparison.rows
        const totalRows = isScan ? comparison.rows || source.estimatedRows : 0
        this.#advance({ phase, rows, totalRows })
      },
      onFinding(finding, isRepaired) {
        hasExtraRows ||= finding.kind === 'extra'
        findings.add(pair, finding, isRepaired)
      },
    })
    const isComplete = await comparison.run(repairs)
    findings.rows = comparison.rows
    findings.losses = source.losses?.() ?? []
    if (copy.missingColumns.length > 0 && comparison.rows === 0) {
      if (!subject.hasAwaitedDescription) {
        await pipeline.awaitDescription(tables, subject.table)
        subject.hasAwaitedDescription = true
        subject.start = await pipeline.endOf(route.topic)
        return this.#compare(subject, findings, repairs)
      }
      // A reload sends a record with the table's columns, even if the table has no rows.
      if (repairs && (await pipeline.reload(tables, subject.table))) {
        findings.hasResent = true
        subject.start = await pipeline.endOf(route.topic)
        return this.#compare(subject, findings, false)
      }
      findings.losses = [...findings.losses, emptyTableLoss]
    }
    if (!isComplete) {
      throw new ConnectError(`Stopped after more than ${defaultLimits.differences} differences`)
    }
    if (repairs && hasExtraRows && !pair.canResendKeys) {
      throw new ConnectError(
        "Extra rows cannot be deleted, because the copy's key is not the source's",
      )
    }
  }

  #transportOf(subject: Subject, tables: SourceTables, findings: Findings): Transport {
    const { context, signal } = this.#environment
    const { pipeline } = subject.source
    const topic = subject.topic as string
    return {
      async catchUp() {
        const from = await pipeline.endOf(topic)
        await pipeline.awaitSource(tables, subject.table)
        await pipeline.awaitSink(subject.table, topic, await pipeline.endOf(topic))
        return async function* () {
          await pipeline.awaitSource(tables, subject.table)
          yield* pipeline.read(topic, from)
        }
      },
      resend: (keys) => {
        findings.hasResent = true
        const fields = { connector: subject.source.name, table: subject.table, keys: keys?.length }
        context.logger.info('repair-requested', fields)
        return pipeline.resend(tables, subject.table, keys)
      },
      async pause() {
        await new Promise<void>((resolve) => context.clock.setImmediate(resolve))
        signal.throwIfAborted()
      },
    }
  }

  /** Repeats an operation after DDL and outages. Resolves with the reason if it fails. */
  async #attempt(operation: () => Promise<void>): Promise<string | undefined> {
    const { context, signal } = this.#environment
    for (let attempt = 1; ; attempt++) {
      try {
        await abortable(operation(), signal)
        return undefined
      } catch (error) {
        signal.throwIfAborted()
        // Close the connections, since one may be in the middle of a query. Each reopens on demand.
        await this[Symbol.asyncDispose]()
        if (isTransient(error) && attempt < maxAttempts)
          await sleep(context.clock, retryDelayMs, signal)
        else if (error instanceof ConnectError) return this.redact(messageOf(error))
        else throw error
      }
    }
  }

  #advance(change: Partial<Progress>): void {
    this.progress = { ...this.progress, ...change }
  }
}

/** The sources that have written the sink's topics, or else those whose topics are unknown. */
async function findSources({ api }: Environment, sink: SinkPlan): Promise<Planned<SourcePlan>[]> {
  const capable: Planned<SourcePlan>[] = []
  for (const stored of api.connectors.all) {
    const { plan } = await api.planner.validate(stored.config)
    if (plan?.type === 'source' && plan.connector.openTables) capable.push({ stored, plan })
  }
  const topicsOf = ({ stored }: Planned) => api.statuses.topics(stored.name)
  const writers = capable.filter((it) => topicsOf(it).some((topic) => isSubscribed(sink, topic)))
  return writers.length > 0 ? writers : capable.filter((it) => topicsOf(it).length === 0)
}
