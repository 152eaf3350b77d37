/**
 * Keeps an Iceberg table equal to a source table, with one row for each key.
 *
 * An Iceberg commit is expensive, so the writer buffers change events, and commits their net effect
 * together with their offsets. Each event is *shaped*, or converted to the table's columns, when it
 * arrives, so that an invalid record fails alone. Some events first need a transition, which is
 * committed at once. Other tasks write to the same table and make transitions too, so the writer's
 * *view* of the table can become stale while events are buffered. A commit then shapes those events
 * again.
 *
 * Invariant: a commit has the effect of exactly the buffered events, whose offsets it stores. No
 * event may be added while it runs, because the whole buffer is discarded afterward.
 *
 * For example, a task buffers two updates of key 7, at offsets 40 and 41. Another task then drops
 * the column `fax`. Before it commits, the first task refreshes the table's metadata, and shapes
 * both events without `fax`. It commits the second update and the offset 42. If the response is
 * lost, the next attempt finds 42 in the table, and writes nothing.
 */
import { hash } from 'node:crypto'
import { assert } from '@naru/base'
import { ConnectError, DataError, RetriableError, type SinkRecord } from '@naru/connect-api'
import type { DataSchema } from '@naru/data'
import { endingLoad } from '@naru/relational'
import type { OffsetRange } from '../commit/offsets.ts'
import type { Table } from '../commit/table.ts'
import { type Change, collapse, type NetChanges } from '../copy/changes.ts'
import { redirect, withDraft } from '../copy/draft.ts'
import { type EventOptions, eventOf, type RowEvent } from '../copy/events.ts'
import { KeyIndex } from '../copy/key-index.ts'
import { type DeltaContext, RowDelta } from '../copy/row-delta.ts'
import { RowShaper } from '../copy/row-shaper.ts'
import { type CopyState, readState, sourceOf, stateProperty } from '../copy/state.ts'
import {
  identifiersOf,
  planCompletion,
  planTransition,
  type Transition,
} from '../copy/transition.ts'
import { tableSettings } from '../keys.ts'
import { FileLister } from '../read/live-files.ts'
import { schemaRequirements } from '../records/evolution.ts'
import {
  currentSchema,
  defaultSpec,
  type TableChange,
  type TableMetadata,
} from '../spec/metadata.ts'
import { checkFirstRecord, eventOptionsOf, transitionOptionsOf } from './copy-table.ts'
import { Layout } from './layout.ts'
import { type EndingLoad, TableWriter, type WriterContext } from './table-writer.ts'

/** What the writer derives from one state of the table. */
interface View {
  /** A hash of the metadata that the view depends on. Stored offsets do not affect it. */
  readonly id: string
  readonly shaper: RowShaper
  readonly eventOptions: EventOptions
  /** By row schema, the kinds of events (see `#kindOf`) that are known to need no transition. */
  readonly ready: WeakMap<DataSchema | typeof schemaless, Set<string>>
}

/** An event and its shaped form in `view`. The event is kept in case it must be shaped again. */
interface Buffered {
  readonly event: RowEvent
  change: Change
  view: View
}

const schemaless = {}
const bytesPerEvent = 512

/** The writer of one task for one table. */
export class CopyWriter extends TableWriter {
  readonly #delta: DeltaContext
  #view: View
  #buffer: Buffered[] = []
  #bufferedBytes = 0
  #ending: { readonly metadata: TableMetadata; readonly loads: EndingLoad[] } | undefined

  constructor(table: Table, context: WriterContext) {
    super(table, context)
    const { config, indexBudget } = context
    const { branch } = tableSettings(config, table.name)
    const index = new KeyIndex(table, indexBudget)
    this.#delta = { table, branch, config, lister: new FileLister(table), index }
    this.#view = this.#viewOf(this.#metadata)
  }

  /** The loads that are sent but not yet completed. */
  override get endingLoads(): readonly EndingLoad[] {
    const { metadata } = this.table
    if (this.#ending?.metadata !== metadata) {
      const loads = readState(metadata.properties, this.#delta.branch).sources.flatMap((it) => {
        const load = endingLoad(it)
        return load === undefined ? [] : { topic: it.topic, source: it.table, load }
      })
      this.#ending = { metadata, loads }
    }
    return this.#ending.loads
  }

  override async completeLoad(load: EndingLoad): Promise<void> {
    const options = { name: this.table.name, branch: this.#delta.branch }
    await this.#transit(() => planCompletion(this.table.metadata, load, options))
  }

  async prepare(record: SinkRecord, batch: unknown): Promise<() => void> {
    const event = eventOf(record, this.#view.eventOptions)
    if (typeof event === 'string') return () => this.context.reportDropped(record, event)
    if (!this.#isReady(event)) {
      await this.refreshOnce(batch)
      const { name, metadata } = this.table
      const source = sourceOf(readState(metadata.properties, this.#delta.branch), event)
      if (source === undefined) await checkFirstRecord(name, record, this.context)
      await this.#follow(event, batch)
    }
    if (event.op === 'truncate' && event.version === undefined) await this.#checkTruncation(event)
    const meter = { bytes: 0 }
    let change: Change
    try {
      change = this.#view.shaper.shape(event, meter)
    } catch (error) {
      // The value may need a new or wider column. If it still fails after that, it is invalid.
      if (!(error instanceof DataError)) throw error
      await this.#follow(event, batch)
      change = this.#view.shaper.shape(event, meter)
    }
    const buffered = { event, change, view: this.#view }
    return () => {
      const bytes = bytesPerEvent + 2 * meter.bytes
      this.#buffer.push(buffered)
      this.#bufferedBytes += bytes
      this.context.usage.bytes += bytes
    }
  }

  protected async commitRecords(ranges: readonly OffsetRange[]): Promise<void> {
    const { table } = this
    const delta = new RowDelta(this.#delta)
    const eventCount = this.#buffer.length
    let net: { view: View; changes: NetChanges } | undefined
    await table.update(async () => {
      const metadata = this.#metadata
      const state = this.offsets.stateOf(metadata.properties, ranges)
      if (state !== 'pending') {
        await delta.writer.abandon()
        if (state === 'applied') return true
        throw new RetriableError(`Another writer has changed the offsets of ${table.name}`)
      }
      const view = this.#refreshView()
      if (net?.view !== view) net = { view, changes: collapse(this.#currentChanges()) }
      const properties = this.offsets.advance(metadata.properties, ranges)
      const change = { requirements: schemaRequirements(metadata), updates: [] }
      const finish = this.#redirection(readState(metadata.properties, this.#delta.branch))
      const content = { ...net, shaper: view.shaper, backfills: [], properties, change, finish }
      return delta.attempt(metadata, content, view.id).catch(asFailure)
    })
    assert(this.#buffer.length <= eventCount, 'An event must not be buffered during a commit')
    this.#release()
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.#release()
    this.#delta.index[Symbol.dispose]()
    await super[Symbol.asyncDispose]()
  }

  /** The buffered changes, as of the table's current version. */
  *#currentChanges(): Generator<Change> {
    const view = this.#view
    const { name } = this.table
    for (const buffered of this.#buffer) {
      const { event } = buffered
      if (buffered.view !== view) {
        // The event fitted when it was buffered. If it no longer does, the error restarts the task,
        // which reads the record again. `prepare` then makes the transition that the table now
        // lacks, or reports the record as invalid. Neither is possible in the middle of a commit.
        const changed = (cause?: unknown) =>
          new RetriableError(`Another writer has changed the columns of ${name}`, { cause })
        if (!this.#isReady(event) && this.#plan(event) !== undefined) throw changed()
        this.#markReady(event)
        try {
          buffered.change = view.shaper.shape(event, { bytes: 0 })
        } catch (error) {
          throw error instanceof DataError ? changed(error) : error
        }
        buffered.view = view
      }
      if (buffered.change.op === 'truncate') this.#checkSoleSource(event)
      yield buffered.change
    }
  }

  /** Applies the table-wide change that an event needs, in a snapshot of its own. */
  async #follow(event: RowEvent, batch: unknown): Promise<void> {
    await this.refreshOnce(batch)
    if (this.#plan(event) !== undefined) await this.#transit(() => this.#plan(event), event)
    this.#refreshView()
    this.#markReady(event)
  }

  /** Commits the result of `plan`, until `plan` finds nothing left to change. */
  async #transit(plan: () => Transition | undefined, event?: RowEvent): Promise<void> {
    let delta = new RowDelta(this.#delta)
    // A commit can succeed although its response is lost, so each attempt plans from the table.
    await this.table.update(async (metadata) => {
      // If the last attempt did succeed, its files belong to the table. A new delta keeps `abandon`
      // from deleting them.
      if (delta.writer.isIn(metadata)) delta = new RowDelta(this.#delta)
      const transition = plan()
      if (transition === undefined) await delta.writer.abandon()
      else if (await this.#apply(delta, transition, event)) delta = new RowDelta(this.#delta)
      return transition === undefined
    })
  }

  /**
   * The table as of its last refresh. During some loads, this is its draft instead, so that readers
   * keep the old rows until the load is complete.
   */
  get #metadata(): TableMetadata {
    return withDraft(this.table.metadata, this.#delta.branch)
  }

  /** Returns a function that directs a commit to the draft, if there is one. */
  #redirection({ draft }: CopyState): (change: TableChange) => TableChange {
    const { metadata } = this.table
    return (change) => redirect(metadata, this.#delta.branch, draft, change)
  }

  async #apply(delta: RowDelta, transition: Transition, event: RowEvent | undefined) {
    const metadata = this.#metadata
    const { state, evolution, clears, backfills } = transition
    const schema = evolution?.schema ?? currentSchema(metadata)
    const definition = { schema, spec: defaultSpec(metadata), properties: metadata.properties }
    const shaper = new RowShaper(new Layout(definition, this.context.config), state)
    // Shaping throws for an invalid record, before that record can add columns. A record with a
    // table version needs no such check, because its columns are those of the source table.
    if (event && event.version === undefined) shaper.shape(event, { bytes: 0 })
    const properties = { [stateProperty(this.#delta.branch)]: JSON.stringify(state) }
    const change = evolution?.change ?? { requirements: schemaRequirements(metadata), updates: [] }
    const [changes, finish] = [{ clears, byKey: new Map() }, this.#redirection(state)]
    const content = { shaper, changes, backfills, properties, change, finish }
    const scope = hash('sha256', JSON.stringify([schema, definition.spec, backfills]))
    if ((clears && !state.draft) || backfills.length > 0) {
      const { name: table, context } = this.table
      const columns = backfills.map(({ name }) => name).join()
      context.logger.info(clears ? 'iceberg-table-clearing' : 'iceberg-backfilling', {
        table,
        columns,
      })
    }
    return delta.attempt(metadata, content, scope).catch(asFailure)
  }

  #plan(event: RowEvent): Transition | undefined {
    const { name, metadata } = this.table
    const options = transitionOptionsOf(name, metadata.properties, this.context.config)
    return planTransition(this.#metadata, event, options)
  }

  /**
   * Rejects a truncation without a table version, unless its topic has one partition. With more,
   * the sink cannot know which records of the other partitions came before the truncation.
   */
  async #checkTruncation(event: RowEvent): Promise<void> {
    if (this.#view.shaper.shape(event, { bytes: 0 }).op === 'none') return
    this.#checkSoleSource(event)
    const count = await this.context.partitionCount(event.topic)
    if (count === 1) return
    throw new ConnectError(
      `A truncation without a table version needs a topic with 1 partition, but ${event.topic} has ${count}`,
      {
        hint: 'Keep the header __naru.table, or drop truncations with a Filter and copy the table again.',
      },
    )
  }

  #checkSoleSource({ topic }: RowEvent): void {
    const { name, metadata } = this.table
    if (readState(metadata.properties, this.#delta.branch).sources.length <= 1) return
    throw new ConnectError(`${topic} was truncated, but other topics have rows in ${name}`, {
      hint: 'Drop truncations with a Filter, and delete the rows yourself.',
    })
  }

  #isReady(event: RowEvent): boolean {
    return this.#view.ready.get(event.row.schema ?? schemaless)?.has(this.#kindOf(event)) === true
  }

  #markReady(event: RowEvent): void {
    const { ready } = this.#view
    const schema = event.row.schema ?? schemaless
    ready.set(schema, (ready.get(schema) ?? new Set<string>()).add(this.#kindOf(event)))
  }

  #kindOf(event: RowEvent): string {
    const { topic, version, op, keyNames } = event
    const age = version?.version ?? this.#view.shaper.ageOf(event)
    return `${topic}\0${version?.server}\0${version?.table}\0${age}\0${op}\0${keyNames.join('\0')}`
  }

  #refreshView(): View {
    const metadata = this.#metadata
    if (this.#viewId(metadata) !== this.#view.id) this.#view = this.#viewOf(metadata)
    return this.#view
  }

  #viewId(metadata: TableMetadata): string {
    const properties = Object.entries(metadata.properties).filter(
      ([name]) => !/^naru\.(offsets|history)\./.test(name),
    )
    const parts = [currentSchema(metadata), metadata['default-spec-id'], properties.sort()]
    return hash('sha256', JSON.stringify(parts))
  }

  #viewOf(metadata: TableMetadata): View {
    const { config } = this.context
    const { properties } = metadata
    const schema = currentSchema(metadata)
    const layout = new Layout({ schema, spec: defaultSpec(metadata), properties }, config)
    return {
      id: this.#viewId(metadata),
      shaper: new RowShaper(layout, readState(properties, this.#delta.branch)),
      eventOptions: eventOptionsOf(this.table.name, config, identifiersOf(schema)),
      ready: new WeakMap(),
    }
  }

  #release(): void {
    this.context.usage.bytes -= this.#bufferedBytes
    this.#buffer = []
    this.#bufferedBytes = 0
  }
}

/**
 * Makes an error in a commit fail the task. A `DataError` would let the error policy skip the
 * current record, which does not help when a row that is already in the table is at fault.
 */
function asFailure(error: unknown): never {
  throw error instanceof DataError ? new ConnectError(error.message, { cause: error }) : error
}
