/**
 * Reads tables in chunks while the change log keeps streaming. A user requests that with a *signal*
 * (signals.ts), and the source itself starts a reload (reload.ts).
 *
 * A row that was read must never overwrite a newer change from the log. A chunk is therefore read
 * only when queries see every change that the log has delivered. It is then held until the log has
 * delivered every change that the query saw, and emitted without the rows that changed in that
 * *window*. The *parts* of a table are its partitions in the database, or else the table itself.
 *
 * One table is read at a time. A reload that waits for a transaction or a lock keeps its place, but
 * lets the other reloads and the signals' requests go on between its attempts.
 */
import {
  abortable,
  ConnectError,
  type ConnectRecord,
  RetriableError,
  type RowKey,
  type SourcePosition,
  sleep,
} from '@naru/connect-api'
import type { CaptureContext } from '../capture/capture-config.ts'
import { changeEventOf } from '../capture/envelope.ts'
import { TableHealth } from '../capture/table-health.ts'
import { isPermanent } from '../capture/table-revision.ts'
import type { TableVersions } from '../capture/table-versions.ts'
import type { ChunkSession, ChunkTable } from './chunk-session.ts'
import { ChunkWindow } from './chunk-window.ts'
import { type Chunk, readChunk } from './read-chunk.ts'
import { Reload } from './reload.ts'
import { Resends, readSelection } from './resends.ts'
import { SignalChannels } from './signal-channels.ts'
import type { Signal } from './signals.ts'
import { type KeyRange, type KeySelection, SnapshotQueue, type Step } from './snapshot-queue.ts'

export interface ChunkSource<Raw> {
  open(): Promise<ChunkSession<Raw>>
  /** Turns a driver's error into a `ConnectError`. */
  explain(error: unknown): unknown
}

interface Watermark {
  isClosed(): Promise<boolean>
}

/** The work on one request. */
interface Run<Raw> {
  readonly session: ChunkSession<Raw>
  readonly steps: Step[]
  held?: Held | undefined
}

interface Held extends Watermark {
  readonly window: ChunkWindow
  readonly rest: KeyRange | undefined
  readonly isEmpty: boolean
  /** Whether the table still has the version of the rows. */
  isCurrent(): boolean
}

/** Why a chunk cannot be read yet. */
class Postponed {
  readonly awaited: readonly string[]

  constructor(...awaited: string[]) {
    this.awaited = awaited.slice(0, 10)
  }
}

/** A transaction that has just been logged becomes visible within moments. */
const visibilityChecks = { count: 5, intervalMs: 10 }
const retryIntervalMs = 250
/** The log is not read during an attempt, so the pause after it is this many times as long. */
const pauseFactor = 5
const reloadRetryIntervalMs = 1000
const warningIntervalMs = 30_000

/** Merges the chunks into the log's events. */
export class IncrementalSnapshots<Raw> {
  readonly #context: CaptureContext
  readonly #source: ChunkSource<Raw>
  readonly #queue: SnapshotQueue
  readonly #channels: SignalChannels
  readonly #resends: Resends
  readonly #versions: TableVersions
  readonly #health: TableHealth
  /** Takes precedence over the signals' requests, which can neither pause nor stop it. */
  #reload: Reload | undefined
  /** The reloads that have begun, by table. */
  readonly #reloads = new Map<string, Reload>()
  /** By reload. The key of the signals' current request is undefined. */
  readonly #runs = new Map<Reload | undefined, Run<Raw>>()
  #session: ChunkSession<Raw> | undefined
  /** When the signals' request may be tried again. */
  #requestDueMs = 0
  /** When anything may be read again after a reload has failed. */
  #retryDueMs = 0
  #warningDueMs: number | undefined

  constructor(
    context: CaptureContext,
    source: ChunkSource<Raw>,
    stored: SourcePosition,
    versions: TableVersions,
    health = new TableHealth(context, versions, stored),
  ) {
    this.#health = health
    this.#versions = versions
    this.#context = context
    this.#source = source
    this.#queue = new SnapshotQueue(stored['snapshot_requests']?.toString())
    this.#resends = new Resends(context, stored)
    this.#channels = new SignalChannels(context, stored, (id, signal) => this.#apply(id, signal))
  }

  /** The state after the last batch, which belongs in the log's offset. */
  get offset(): SourcePosition {
    const { text } = this.#queue
    return {
      ...this.#channels.offset,
      ...this.#resends.offset,
      ...(text !== undefined && { snapshot_requests: text }),
    }
  }

  get #run(): Run<Raw> | undefined {
    return this.#runs.get(this.#reload)
  }

  set #run(run: Run<Raw> | undefined) {
    if (run === undefined) this.#runs.delete(this.#reload)
    else this.#runs.set(this.#reload, run)
  }

  async *merge(batches: AsyncIterable<ConnectRecord[]>): AsyncGenerator<ConnectRecord[]> {
    const { config, signal } = this.#context
    const hasSignalTable = config['signal.data.collection'] !== ''
    for await (const records of batches) {
      if (hasSignalTable || this.#runs.size > 0) {
        for (const record of records) this.#observe(record)
      }
      yield records
      for (;;) {
        await abortable(this.#health.poll(this.#readRows), signal)
        if (this.#versions.needsCommit) yield []
        await this.#channels.poll()
        this.#resends.poll((id, request) => this.#queue.apply(id, request))
        const reads = await abortable(this.#step(), signal)
        if (reads === undefined) break
        yield reads
      }
    }
  }

  #observe(record: ConnectRecord): void {
    const event = changeEventOf(record)
    if (event === undefined) return
    this.#session?.observe?.(event.source)
    this.#run?.held?.window.observe(record)
    this.#channels.observe(record)
  }

  #apply(id: string, signal: Signal): void {
    this.#queue.apply(id, signal)
    this.#context.logger.info('signal-received', { id, signal })
    if (signal.type === 'stop-snapshot' || signal.type === 'pause-snapshot')
      this.#runs.delete(undefined)
  }

  /** Returns the events to emit, or undefined if there is nothing to do before the next batch. */
  async #step(): Promise<ConnectRecord[] | undefined> {
    const { clock, logger } = this.#context
    this.#selectReload()
    if (clock.monotonic() < this.#retryDueMs) return undefined
    const reload = this.#reload
    if (reload !== undefined) {
      return this.#stepReload(reload).catch((error) => {
        const isSetAside = this.#health.isUnreadable(reload.table)
        const failure = reload.fail(this.#source.explain(error), isSetAside)
        this.#run = undefined
        if (failure === undefined) {
          this.#retryDueMs = clock.monotonic() + reloadRetryIntervalMs
          return undefined
        }
        this.#health.onUnreadable(reload.table, failure)
        return undefined
      })
    }
    const id = this.#queue.current
    if (id === undefined || clock.monotonic() < this.#requestDueMs) return undefined
    const startMs = clock.monotonic()
    this.#run ??= await this.#startRun(id).catch((error) => this.#report(error, { id }))
    const run = this.#run
    const step = run?.steps[0]
    if (run === undefined || step === undefined) {
      if (run !== undefined) logger.info('incremental-snapshot-completed', { id })
      this.#queue.completeRequest()
      this.#run = undefined
      return []
    }
    if (run.held === undefined) {
      const size = this.#context.config['incremental.snapshot.chunk.size']
      const chunk = await this.#read(run.session, step, size).catch((error) =>
        this.#report(error, { id, table: step.table }),
      )
      if (chunk instanceof Postponed) return this.#postponeRequest(chunk, startMs)
      this.#warningDueMs = undefined
      if (chunk === undefined) {
        this.#queue.advance(advance(run, undefined), undefined)
        return []
      }
      run.held = this.#hold(chunk, recordsOf(chunk))
    }
    return this.#release(run, ({ rest }) => this.#queue.advance(advance(run, rest), rest))
  }

  /**
   * A run that loses its turn is kept. Starting it again would also await the transactions that
   * have begun since, so a table that always has an open one would never be read.
   */
  #selectReload(): void {
    // A table that waits must not take the turn, and so discard a chunk, at each of its attempts.
    if (this.#run?.held === undefined) this.#health.wake()
    for (const reload of this.#reloads.values()) {
      if (this.#versions.stateOf(reload.table)?.due?.version === reload.version) continue
      this.#reloads.delete(reload.table)
      this.#runs.delete(reload)
    }
    const { due } = this.#versions
    if (due && !this.#reloads.has(due.table))
      this.#reloads.set(due.table, new Reload(this.#context, this.#versions, due))
    const [next, run] = [due && this.#reloads.get(due.table), this.#run]
    // Only the window of the current run follows the log.
    if (next !== this.#reload && run !== undefined) run.held = undefined
    this.#reload = next
  }

  async #stepReload(reload: Reload): Promise<ConnectRecord[] | undefined> {
    this.#session ??= await this.#source.open()
    let startMs = this.#context.clock.monotonic()
    if (this.#run === undefined) {
      const steps = reload.plan(await this.#session.listTables())
      if (steps === undefined) {
        await this.#session.requireAccess?.(reload.table)
        // The catalog no longer lists the table. Wait until the log shows its drop or rename.
        const postponed = new Postponed(`the log to reach the removal of ${reload.table}`)
        return this.#postponeReload(reload, postponed, startMs)
      }
      this.#run = { session: this.#session, steps }
      startMs = this.#context.clock.monotonic()
    }
    const run = this.#run
    const [step] = run.steps
    if (step === undefined) {
      reload.complete()
      return []
    }
    if (run.held === undefined) {
      const chunk = await this.#read(run.session, step, reload.chunkSize)
      if (chunk instanceof Postponed) return this.#postponeReload(reload, chunk, startMs)
      this.#health.onRead(reload.table)
      const isLastChance = run.steps.length === 1 && chunk.rows.length === 0
      const records = isLastChance ? reload.absence(chunk.from) : recordsOf(chunk, reload)
      run.held = this.#hold(chunk, records)
    }
    return this.#release(run, ({ rest, isEmpty }) =>
      reload.advance({ table: advance(run, rest), range: rest }, isEmpty),
    )
  }

  /** Implements `RowReader`. The events are only validated and never sent, so none is held. */
  readonly #readRows = async (table: string, keys: readonly RowKey[]) => {
    if (this.#run !== undefined) return undefined
    try {
      this.#session ??= await this.#source.open()
      const tables = await this.#session.listTables()
      const parts = tables.flatMap((it) => (it.capturedAs === table ? it.name : []))
      const chunk = await readSelection(this.#session, { parts, keys })
      const froms = chunk ? [chunk, ...(chunk.siblings ?? [])].map(({ from }) => from) : []
      if (chunk === undefined || (await this.#stamp(froms))) return undefined
      return recordsOf(chunk)
    } catch (error) {
      if (isPermanent(this.#source.explain(error))) return []
      throw error
    }
  }

  async #startRun(id: string): Promise<Run<Raw>> {
    const { logger } = this.#context
    this.#session ??= await this.#source.open()
    const tables = await this.#session.listTables()
    const { steps: planned, unmatched } = this.#queue.plan(tables)
    const steps = this.#resends.stepsOf(id, tables) ?? planned
    logger.info('incremental-snapshot-started', { id, tables: steps.length })
    if (unmatched.length > 0) logger.warn('signal-tables-not-captured', { id, patterns: unmatched })
    return { session: this.#session, steps }
  }

  #hold(chunk: Chunk<Raw> & Watermark, records: readonly ConnectRecord[]): Held {
    const { from, rows, rest, isClosed } = chunk
    const versionOf = () => this.#versions.stateOf(from.table.name)?.version
    const version = versionOf()
    const isCurrent = () => versionOf() === version
    const window = new ChunkWindow(chunk.keyFields, records)
    return { window, rest, isClosed, isCurrent, isEmpty: rows.length === 0 }
  }

  /** Returns the held rows once their window has closed, and none if they must be read again. */
  async #release(
    run: Run<Raw>,
    onRead: (held: Held) => void,
  ): Promise<ConnectRecord[] | undefined> {
    const held = run.held as Held
    if (!(await held.isClosed())) return undefined
    run.held = undefined
    const records = held.isCurrent() ? held.window.records : undefined
    if (records !== undefined) onRead(held)
    return records ?? []
  }

  async #read(
    session: ChunkSession<Raw>,
    step: Step,
    size: number,
  ): Promise<(Chunk<Raw> & Watermark) | Postponed> {
    const { clock, signal } = this.#context
    const tables = step.selection?.parts ?? [step.table]
    let invisible = await session.findInvisible(tables)
    for (let checks = 1; invisible.length > 0; checks++) {
      if (checks === visibilityChecks.count) return new Postponed(...invisible)
      await sleep(clock, visibilityChecks.intervalMs, signal)
      invisible = await session.findInvisible(tables)
    }
    const readRange = async () => {
      const from = await session.begin(step.table)
      // Compare the columns before reading. DDL that the log has not reached may have dropped the
      // table's key, which would make the read fail instead of wait.
      return from && ((await this.#stamp([from])) ?? readChunk(session, from, step, size))
    }
    const readKeys = async (selection: KeySelection) => {
      const chunk = await readSelection(session, selection)
      if (chunk === undefined) return undefined
      const parts = [chunk, ...(chunk.siblings ?? [])].map(({ from }) => from)
      return (await this.#stamp(parts)) ?? chunk
    }
    const chunk = step.selection
      ? await readKeys(step.selection)
      : await readRange().finally(() => session.rollback())
    if (chunk === undefined) return new Postponed(`another session's lock on ${step.table}`)
    if (chunk instanceof Postponed) return chunk
    return { ...chunk, isClosed: await session.watermark() }
  }

  /**
   * Gives the parts of a table their table version. Postpones them if DDL that the log has not
   * reached has changed their columns or key, because no version describes such rows yet.
   */
  async #stamp(parts: readonly ChunkTable<Raw>[]): Promise<Postponed | undefined> {
    for (const { table } of parts) {
      await this.#versions.load(table.name)
      if (this.#versions.stamp(table)) continue
      this.#versions.unchecked.add(table.name)
      return new Postponed(`the log to reach the current columns of ${table.name}`)
    }
    return undefined
  }

  /** What cannot be read is logged and skipped, so that a signal cannot stop the log. */
  #report(cause: unknown, subject: Record<string, string>): undefined {
    const error = this.#source.explain(cause)
    if (error instanceof RetriableError || !(error instanceof ConnectError)) throw error
    const { message: reason, hint } = error
    this.#context.logger.error('incremental-snapshot-failed', { ...subject, reason, hint })
  }

  /** Returns no events, so that the next reload follows at once. */
  #postponeReload({ table }: Reload, { awaited }: Postponed, startMs: number): ConnectRecord[] {
    const now = this.#context.clock.monotonic()
    const pauseMs = pauseFactor * Math.max(1, this.#health.waitCount) * (now - startMs)
    const reason = `Waiting for ${awaited.join(', ')}`
    this.#health.onWait(table, reason, now + Math.max(retryIntervalMs, pauseMs))
    return []
  }

  #postponeRequest({ awaited }: Postponed, startMs: number): undefined {
    const now = this.#context.clock.monotonic()
    this.#requestDueMs = now + Math.max(retryIntervalMs, pauseFactor * (now - startMs))
    this.#warningDueMs ??= now + warningIntervalMs
    if (now < this.#warningDueMs) return undefined
    this.#warningDueMs = undefined
    this.#context.logger.warn('incremental-snapshot-waiting', { awaited })
  }
}

/** Replaces the first step with what remains of it, and returns its table. */
function advance<Raw>({ steps }: Run<Raw>, rest: KeyRange | undefined): string {
  const step = steps.shift() as Step
  if (rest !== undefined) steps.unshift({ ...step, range: rest })
  return step.table
}

function recordsOf<Raw>(chunk: Chunk<Raw>, reload?: Reload): ConnectRecord[] {
  const records: ConnectRecord[] = []
  for (const { from, rows, absent = [] } of [chunk, ...(chunk.siblings ?? [])]) {
    const source = { ...from.source, snapshot: 'incremental' }
    for (const row of absent) from.table.change(records, 'd', row, null, source)
    for (const row of rows) {
      const reads: ConnectRecord[] = []
      from.table.read(reads, row, source)
      records.push(...reads.map((read) => reload?.mark(read, row[from.columns.size]) ?? read))
    }
  }
  return records
}
