/**
 * Reads tables in *chunks* of consecutive keys while the change log keeps streaming. A user
 * requests that with a *signal* (signals.ts), and the source itself starts a *reload* (reload.ts).
 *
 * A row that was read must never overwrite a newer change from the log. A chunk is therefore read
 * only when queries see every change that the log has delivered. It is then held until the log has
 * delivered every change that the query saw, and emitted without the rows that changed in that
 * *window*. The *parts* of a table are its partitions in the database, or else the table itself.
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

/** A transaction that has just been logged becomes visible within moments. */
const visibilityChecks = { count: 5, intervalMs: 10 }
const retryIntervalMs = 250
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
  #session: ChunkSession<Raw> | undefined
  #run: Run<Raw> | undefined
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

  async *merge(batches: AsyncIterable<ConnectRecord[]>): AsyncGenerator<ConnectRecord[]> {
    const { config, signal } = this.#context
    const hasSignalTable = config['signal.data.collection'] !== ''
    for await (const records of batches) {
      if (hasSignalTable || this.#run !== undefined) {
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
    this.#run?.session.observe?.(event.source)
    this.#run?.held?.window.observe(record)
    this.#channels.observe(record)
  }

  #apply(id: string, signal: Signal): void {
    this.#queue.apply(id, signal)
    this.#context.logger.info('signal-received', { id, signal })
    if (signal.type === 'stop-snapshot' || signal.type === 'pause-snapshot') this.#run = undefined
  }

  /** Returns the events to emit, or undefined if there is nothing to do before the next batch. */
  async #step(): Promise<ConnectRecord[] | undefined> {
    const { clock, logger } = this.#context
    const { due } = this.#versions
    if (due?.table !== this.#reload?.table || due?.version !== this.#reload?.version) {
      this.#reload = due && new Reload(this.#context, this.#versions, due)
      this.#run = undefined
    }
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
    if (id === undefined) return undefined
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
      if (chunk === 'later') return undefined
      if (chunk === undefined) {
        this.#queue.advance(advance(run, undefined), undefined)
        return []
      }
      run.held = this.#hold(chunk, recordsOf(chunk))
    }
    return this.#release(run, ({ rest }) => this.#queue.advance(advance(run, rest), rest))
  }

  async #stepReload(reload: Reload): Promise<ConnectRecord[] | undefined> {
    this.#session ??= await this.#source.open()
    if (this.#run === undefined) {
      const steps = reload.plan(await this.#session.listTables())
      if (steps === undefined) {
        await this.#session.requireAccess?.(reload.table)
        // The catalog no longer lists the table. Wait until the log shows its drop or rename.
        return void this.#postpone([`the table ${reload.table}`])
      }
      this.#run = { session: this.#session, steps }
    }
    const run = this.#run
    const [step] = run.steps
    if (step === undefined) {
      reload.complete()
      return []
    }
    if (run.held === undefined) {
      const chunk = await this.#read(run.session, step, reload.chunkSize)
      if (chunk === 'later') return undefined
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
  ): Promise<(Chunk<Raw> & Watermark) | 'later'> {
    const { clock, signal } = this.#context
    let invisible = await session.findInvisible()
    for (let checks = 1; invisible.length > 0; checks++) {
      if (checks === visibilityChecks.count) return this.#postpone(invisible)
      await sleep(clock, visibilityChecks.intervalMs, signal)
      invisible = await session.findInvisible()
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
    if (chunk === undefined) return this.#postpone([`the lock on ${step.table}`])
    if (chunk === 'later') return chunk
    this.#warningDueMs = undefined
    return { ...chunk, isClosed: await session.watermark() }
  }

  /**
   * Gives the parts of a table their table version. Returns `later` if DDL that the log has not
   * reached has changed their columns or key, because no version describes such rows yet.
   */
  async #stamp(parts: readonly ChunkTable<Raw>[]): Promise<'later' | undefined> {
    for (const { table } of parts) {
      await this.#versions.load(table.name)
      if (this.#versions.stamp(table)) continue
      this.#versions.unchecked.add(table.name)
      return this.#postpone([`the log to reach the current columns of ${table.name}`])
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

  #postpone(awaited: readonly string[]): 'later' {
    const now = this.#context.clock.monotonic()
    this.#retryDueMs = now + retryIntervalMs
    this.#warningDueMs ??= now + warningIntervalMs
    if (now < this.#warningDueMs) return 'later'
    this.#warningDueMs = undefined
    this.#context.logger.warn('incremental-snapshot-waiting', { awaited: awaited.slice(0, 10) })
    return 'later'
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
