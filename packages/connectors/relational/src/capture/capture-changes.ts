/**
 * The main loop of the PostgreSQL and MySQL change data capture sources. A task takes a snapshot of
 * the existing rows if necessary, and then streams the database's change log. A *gap* means that
 * the server can no longer supply the log from the stored position. table-health.ts explains how a
 * failing table is set aside.
 */
import { isDeepStrictEqual } from 'node:util'
import type { ConnectRecord, SourceBatch, SourceOffset, SourcePosition } from '@naru/connect-api'
import { abortable } from '@naru/connect-api'
import { IncrementalSnapshots } from '../incremental/incremental-snapshots.ts'
import { AddedTables } from './added-tables.ts'
import { type CaptureContext, takesSnapshots } from './capture-config.ts'
import type { ChangeSource } from './change-source.ts'
import { heartbeat } from './envelope.ts'
import { LogCursor } from './log-cursor.ts'
import { reportingProgress } from './log-progress.ts'
import { type Reconnect, withoutLoggedMessages } from './logged-messages.ts'
import { dueBacklogs, sendBacklogs } from './outbox-backlogs.ts'
import { inKnownOrder, lateOutboxError, requireOrder, unorderedError } from './outboxes.ts'
import { overrideOf } from './select-overrides.ts'
import { type SnapshotTable, snapshotEvents } from './snapshot-events.ts'
import { interruptibleTables } from './snapshot-locks.ts'
import { TableHealth } from './table-health.ts'
import { isPermanent } from './table-revision.ts'
import { inTopicOrder } from './table-topics.ts'
import { allowsReload, parseState, TableVersions } from './table-versions.ts'
import { TransactionMetadata } from './transaction-metadata.ts'

interface Database<Raw> {
  readonly source: ChangeSource<Raw>
  readonly reconnect: Reconnect<Raw>
}

interface Tables {
  readonly versions: TableVersions
  readonly health: TableHealth
}

/** Limits the commits for positions that carry no records. */
const idleOffsetIntervalMs = 1000

/** Runs a source task. `explain` turns a driver's error into a `ConnectError`. */
export async function* captureChanges<Raw, Context extends CaptureContext>(
  context: Context,
  connect: (context: Context) => Promise<ChangeSource<Raw>>,
  explain: (error: unknown) => unknown,
): AsyncGenerator<SourceBatch> {
  try {
    const source = await abortable(connect(context), context.signal)
    const serverMs = await abortable(source.now(), context.signal)
    const versions = new TableVersions(context, Math.max(0, serverMs - context.clock.now()))
    await abortable(versions.open(source), context.signal)
    const health = new TableHealth(context, versions, await context.offset(partitionOf(context)))
    const reconnect: Reconnect<Raw> = (own) => connect({ ...context, ...own })
    const offset = yield* prepare(context, { source, reconnect }, { versions, health }, explain)
    if (context.config['snapshot.mode'] !== 'initial_only')
      yield* stream(context, source, { versions, health }, offset, explain)
  } catch (error) {
    if (!context.signal.aborted) throw explain(error)
  }
}

function partitionOf({ config }: CaptureContext): SourcePosition {
  return { server: config['topic.prefix'] }
}

function offsetsOf(
  context: CaptureContext,
  offset: SourcePosition,
  versions?: Pick<TableVersions, 'takeOffsets'>,
): SourceOffset[] {
  return [{ partition: partitionOf(context), offset }, ...(versions?.takeOffsets() ?? [])]
}

/** Takes a snapshot if one is due, and returns the offset to stream from. */
async function* prepare<Raw>(
  context: CaptureContext,
  { source, reconnect }: Database<Raw>,
  { versions, health }: Tables,
  explain: (error: unknown) => unknown,
): AsyncGenerator<SourceBatch, SourcePosition> {
  const { config, logger, signal } = context
  const mode = config['snapshot.mode']
  const stored = await context.offset(partitionOf(context))
  const { snapshot: isInterrupted, ...rest } = stored ?? {}
  // An interrupted exactly-once snapshot was aborted, so nothing has been published.
  let offset = stored === undefined || (isInterrupted && context.exactlyOnce) ? undefined : rest
  const gap = offset && mode !== 'initial_only' && (await abortable(source.findGap(offset), signal))
  if (gap) {
    if (mode !== 'when_needed') throw gap
    logger.warn('log-position-lost', { reason: gap.message })
    offset = undefined
  }
  const isSnapshotDue = offset === undefined || isInterrupted || mode === 'always'
  const added = await AddedTables.open(context)
  if (!takesSnapshots(config) || !isSnapshotDue) {
    const isFirst = offset === undefined
    offset ??= await abortable(source.initialPosition(), signal)
    const mayLoad = takesSnapshots(config) && mode !== 'initial_only'
    const names = await abortable(source.listTables(), signal)
    await added.load(versions, names, { mayLoad, isFirst })
    await endAbandonedLoads(context, versions, new Set(names))
    if (!takesSnapshots(config) || versions.needsCommit) yield* commit(context, offset, versions)
    if (added.hasNewFilters) yield* commit(context, offset, added)
    return yield* catchUpOutboxes(context, { source, reconnect }, versions, offset)
  }

  context.reportProgress?.(context.clock.now())
  const snapshot = await abortable(source.snapshot(), signal)
  const isAfterGap = Boolean(gap) || isInterrupted === 'after_gap'
  const loads = await versionSnapshot(context, versions, snapshot.tables, {
    isAfterGap,
    startsLog: offset === undefined,
  })
  const sent =
    offset === undefined || mode === 'initial_only'
      ? snapshot.tables
      : withoutLoggedMessages(context, reconnect, offset, snapshot.tables)
  // Prefer the stored position to the snapshot's. Rows that were published earlier may have been
  // deleted since, and only the log has those deletes.
  offset = offset ? source.withSnapshot(offset, snapshot.position) : snapshot.position
  const unfinished = { ...offset, snapshot: isAfterGap ? 'after_gap' : true }
  yield* commit(context, unfinished, versions)
  if (added.hasNewFilters) yield* commit(context, unfinished, added)
  const ordered = yield* checkOrder(context, versions, unfinished, sent)
  logger.info('snapshot-started', { tables: snapshot.tables.length })
  if (snapshot.schemaChanges?.length) yield { records: snapshot.schemaChanges }
  health.report({ isSnapshot: true })
  const unread = new Set<string>()
  const tables = interruptibleTables(context, ordered, snapshot.monitor, unread)
  const onFailure = (name: string, cause: unknown) => {
    const error = explain(cause)
    if (!isPermanent(error) || !versions.onMissingRows(name, error)) throw cause
    unread.add(name)
  }
  const readable = tables.map((it) => isolated(it, onFailure))
  for await (const records of snapshotEvents(readable, (name) => versions.onDescribed(name)))
    yield { records: await health.screen(records) }
  await abortable(snapshot.release(), signal)
  for (const name of loads) if (!unread.has(name) && versions.mayLoad(name)) versions.endLoad(name)
  for (const name of unread) versions.update(name, { rows: 'replaced' })
  // Without a transaction, a crash could store the end of the snapshot but not these states.
  if (versions.needsCommit && !context.exactlyOnce) yield* commit(context, unfinished, versions)
  yield* commit(context, { ...offset, ...health.offset }, versions)
  health.report()
  logger.info('snapshot-completed')
  return offset
}

/** Sends the messages that the log lacks (outboxes.ts), and returns the offset to stream from. */
async function* catchUpOutboxes<Raw>(
  context: CaptureContext,
  { source, reconnect }: Database<Raw>,
  versions: TableVersions,
  start: SourcePosition,
): AsyncGenerator<SourceBatch, SourcePosition> {
  let offset = start
  const due = dueBacklogs(context, versions)
  if (due.size > 0) {
    const snapshot = await abortable(source.snapshot(), context.signal)
    offset = source.withSnapshot(offset, snapshot.position)
    yield* commit(context, offset)
    const outboxes = snapshot.tables.filter(({ table }) => due.has(table.name))
    for (const { table, facts } of outboxes) {
      versions.update(table.name, { shape: table.shape, facts })
      versions.stamp(table)
    }
    const unlogged = withoutLoggedMessages(context, reconnect, offset, outboxes)
    const tables = yield* checkOrder(context, versions, offset, unlogged)
    yield* sendBacklogs(context, { ...snapshot, tables }, versions)
    for (const table of due) versions.update(table, { backlog: null })
  }
  if (versions.needsCommit) yield* commit(context, offset, versions)
  return offset
}

/** Returns the tables to send, or fails the task for good at an outbox in an unknown order. */
async function* checkOrder<Raw>(
  context: CaptureContext,
  versions: TableVersions,
  offset: SourcePosition,
  tables: readonly SnapshotTable<Raw>[],
): AsyncGenerator<SourceBatch, SnapshotTable<Raw>[]> {
  const result = await abortable(inKnownOrder(context, tables), context.signal)
  if (typeof result !== 'string') return result
  // The snapshot of a late outbox needs the user's consent, which covers deleted rows.
  if (versions.stateOf(result)?.backlog !== 'late')
    versions.update(result, { backlog: 'unordered' })
  yield* commit(context, offset, versions)
  throw unorderedError(result)
}

/**
 * Marks the tables as dropped that were dropped or excluded during their reload, while the task did
 * not run. Sinks can then discard what they have of that reload. A table that returns is reloaded.
 */
async function endAbandonedLoads(
  { config, offsets }: CaptureContext,
  versions: TableVersions,
  captured: ReadonlySet<string>,
): Promise<void> {
  for (const { partition, offset } of (await offsets?.()) ?? []) {
    const { server, table } = partition
    if (server !== config['topic.prefix'] || typeof table !== 'string' || !offset) continue
    if (captured.has(table) || parseState(table, offset).due?.rows !== 'all') continue
    await versions.load(table)
    versions.update(table, { rows: 'dropped', facts: null })
  }
}

/** Returns a table whose rows end at an error, unless `onFailure` throws. */
function isolated<Raw>(
  from: SnapshotTable<Raw>,
  onFailure: (table: string, error: unknown) => void,
): SnapshotTable<Raw> {
  async function* rows() {
    try {
      if (!from.table.isWithheld) yield* from.rows()
    } catch (error) {
      onFailure(from.table.name, error)
    }
  }
  return { ...from, rows }
}

/**
 * Gives the tables of a snapshot their versions. Returns the tables for which the snapshot serves
 * as a load, which the caller must end once it has sent their rows.
 */
async function versionSnapshot<Raw>(
  context: CaptureContext,
  versions: TableVersions,
  tables: readonly SnapshotTable<Raw>[],
  { isAfterGap, startsLog }: { isAfterGap: boolean; startsLog: boolean },
): Promise<string[]> {
  const { config } = context
  const loads: string[] = []
  for (const name of inTopicOrder(tables.map(({ table }) => table.name))) await versions.load(name)
  for (const [name, parts] of Map.groupBy(tables, ({ table }) => table.name)) {
    requireOrder(context, versions.stateOf(name))
    const isComplete = overrideOf(config, name) === undefined
    // The deletes within a gap, or before a reset of the offsets, are lost. Sinks must therefore
    // remove the rows that the snapshot lacks.
    const isAfterReset = versions.hasLostState(name) && allowsReload(config, name)
    const replaces = (isAfterGap || isAfterReset) && isComplete
    for (const { table, facts } of parts) {
      const known = startsLog ? undefined : versions.factsOf(name)
      const rows = replaces ? ({ rows: 'snapshot' } as const) : {}
      versions.update(name, { shape: table.shape, facts: known ?? facts, backlog: null, ...rows })
    }
    const due = replaces || (startsLog && isComplete) ? versions.stateOf(name)?.due : undefined
    if (due?.rows === 'all') loads.push(name)
    else if (due && !due.isRequired) versions.setDue(name, undefined)
    for (const { table } of parts) versions.stamp(table)
  }
  return loads
}

/** Stores an offset, with the records before it, and waits until it is durable. */
async function* commit(
  context: CaptureContext,
  offset: SourcePosition,
  versions?: Pick<TableVersions, 'takeOffsets'>,
  records: ConnectRecord[] = [],
): AsyncGenerator<SourceBatch> {
  const committed = Promise.withResolvers<void>()
  const offsets = offsetsOf(context, offset, versions)
  context.requestCommit()
  yield { records, offsets, onCommit: () => committed.resolve() }
  await abortable(committed.promise, context.signal)
}

async function* stream<Raw>(
  context: CaptureContext,
  source: ChangeSource<Raw>,
  { versions, health }: Tables,
  start: SourcePosition,
  explain: (error: unknown) => unknown,
): AsyncGenerator<SourceBatch> {
  const { clock, config, signal } = context
  const {
    transaction_counts,
    snapshot_requests,
    signal_topic,
    signal_offsets,
    resent,
    set_aside,
    ...rest
  } = start
  const cursor = new LogCursor(rest)
  const transactions = new TransactionMetadata(config, start)
  const chunks = { open: () => source.openChunks(cursor), explain }
  const snapshots = new IncrementalSnapshots(context, chunks, start, versions, health)
  const currentOffset = () => ({
    ...cursor.offset,
    ...transactions.offset,
    ...snapshots.offset,
    ...health.offset,
  })
  const skewMs = (await abortable(source.now(), signal)) - clock.now()
  const log = await abortable(source.openLog({ cursor, transactions, versions }), signal)
  log.acknowledge?.(cursor.position)
  const heartbeatMs = config['heartbeat.interval.ms']
  let nextHeartbeat = heartbeatMs > 0 ? 0 : Number.POSITIVE_INFINITY
  let last = { offset: currentOffset(), at: clock.monotonic() }
  const batches = reportingProgress(context, log.batches, { cursor, transactions }, skewMs)
  for await (const events of snapshots.merge(batches)) {
    const now = clock.monotonic()
    if (now >= nextHeartbeat) {
      nextHeartbeat = now + heartbeatMs
      const query = config['heartbeat.action.query']
      if (query !== '') await abortable(source.execute(query), signal)
      events.push(heartbeat(config, clock.now()))
    }
    const records = await health.screen(events)
    const { needsCommit } = versions
    if (!needsCommit && records.length === 0 && now - last.at < idleOffsetIntervalMs) continue
    const [offset, { position }] = [currentOffset(), cursor]
    const isUnchanged = records.length === 0 && isDeepStrictEqual(offset, last.offset)
    last = { offset, at: now }
    if (needsCommit) {
      // Without a transaction, a crash could store the new version but not the position before it,
      // and older changes would be replayed with that version.
      if (!context.exactlyOnce) yield* commit(context, offset, undefined, records)
      yield* commit(context, offset, versions, context.exactlyOnce ? records : [])
      log.acknowledge?.(position)
      if (versions.lateOutbox !== undefined) throw lateOutboxError(context, versions.lateOutbox)
      continue
    }
    const offsets = offsetsOf(context, offset, versions)
    const onCommit = () => log.acknowledge?.(position)
    // Yield even if there is nothing new, so that the worker can make a requested commit.
    yield isUnchanged && offsets.length === 1 ? { records } : { records, offsets, onCommit }
  }
}
