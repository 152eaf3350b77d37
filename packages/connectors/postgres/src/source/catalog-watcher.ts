/**
 * Detects the DDL that PostgreSQL's replication log does not show, by polling the system catalog.
 *
 * A statement can rewrite a column, attach a partition or swap two tables without logging a single
 * row. The source therefore stores facts about each table. The watcher compares them with a
 * *reading*, the facts that the catalog has now. A difference can give the table a new version, and
 * make the source reload all its rows. But the catalog shows the present, while the source may
 * still be reading older changes from the log.
 *
 * Invariant: a reading is applied only once the source has reached the log position (LSN) at which
 * it was taken, and only if the table still reads the same. The reading then describes the table at
 * the source's position.
 *
 * For example, the source is at LSN 100 when a reading at LSN 180 shows that `price` has another
 * type. Applying it now would put the changes from 100 to 180, which may have the old type, after
 * the new version. The reading stays pending until the source reaches 180. If the table has been
 * altered again by then, the reading is discarded, and a later poll takes a new one.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '@naru/base'
import { ConnectError, type TableProblem } from '@naru/connect-api'
import { type LogState, type TableChange, type TableShape, takesSnapshots } from '@naru/relational'
import type pg from 'pg'
import { Catalog, type Description } from './catalog.ts'
import { isUnwritten, wasPublishedInTime } from './late-outboxes.ts'
import { lsnOf } from './lsn.ts'
import type { Relation } from './pgoutput.ts'
import { updatePublication } from './publication.ts'
import { afterChange, relabeledAfter, withRedefinitions } from './redefinitions.ts'
import type { SourceContext } from './source-config.ts'
import {
  attachedParts,
  compareFacts,
  hasLostKey,
  isRepublished,
  movedParts,
  readDigest,
  readFacts,
  type TableFacts,
} from './table-facts.ts'
import { capturedTables, type ListedTable, qualifiedName, tableFilter } from './table-list.ts'
import { findLateArrivals, mayHaveBeenUnlogged } from './unseen-steps.ts'
import { readWatermark } from './visibility.ts'

const minIntervalMs = 1000
/** Keeps the polling of a very large catalog to a twentieth of the time. */
const intervalsPerQuery = 20

interface Reading {
  readonly facts: TableFacts
  /** The tables whose events carry this table's name: the table itself, or its partitions. */
  readonly listed: readonly ListedTable[]
}

/** Watches the catalog for one run of a source task. */
export class CatalogWatcher {
  readonly #context: SourceContext
  readonly #client: pg.Client
  readonly #log: LogState
  /** By OID, the name that events use for each table with stored facts. */
  readonly #names = new Map<number, string>()
  /** By table, the id of the last transaction that the log has shown to truncate it. */
  readonly #truncatedBy = new Map<string, number>()
  /** The permanent tables at the last reading, and whether they were captured under that name. */
  #seen: Map<number, { name: string; isCaptured: boolean }> | undefined
  /** The tables that became captured with rows that the log has not delivered. */
  readonly #arrived = new Set<string>()
  /** The readings that wait for the source to reach `lsn`. A dropped table has undefined. */
  #pending: { lsn: bigint; tables: Map<string, Reading | undefined> } | undefined
  /**
   * A hash of the catalog when it last agreed with all stored facts. Spares most polls a reading.
   */
  #digest: string | undefined
  #dueMs = 0
  #unpublished: ReadonlyMap<string, TableProblem> = new Map()

  constructor(context: SourceContext, client: pg.Client, log: LogState) {
    this.#context = context
    this.#client = client
    this.#log = log
    for (const name of log.versions.names) {
      const facts = log.versions.factsOf<TableFacts>(name)
      if (facts) this.#names.set(facts.oid, name)
    }
  }

  /** Call this between batches, and yield afterward, so that changed table versions are stored. */
  async poll(): Promise<void> {
    const { clock } = this.#context
    const { cursor, versions } = this.#log
    const startMs = clock.monotonic()
    if (this.#pending === undefined && (startMs >= this.#dueMs || this.#isUrgent)) {
      const digest = await readDigest(this.#client)
      const intervalMs = (clock.monotonic() - startMs) * intervalsPerQuery
      this.#dueMs = startMs + Math.max(minIntervalMs, intervalMs)
      if (digest !== this.#digest || versions.unchecked.size > 0) await this.#read(digest)
    }
    if (this.#pending === undefined || lsnOf(cursor.position) < this.#pending.lsn) return
    const { tables, lsn } = this.#pending
    this.#pending = undefined
    await this.#apply(tables, lsn)
  }

  /**
   * Whether the log has shown a new version of a table. The catalog is then read at once, before a
   * reload begins. A difference that was found during the reload could make it start over.
   */
  get #isUrgent(): boolean {
    return this.#log.versions.unchecked.size > 0
  }

  /** The facts to store with a table's first event, or undefined if it already has stored facts. */
  async firstFacts(
    { name, laterColumns }: Description,
    xid: number,
  ): Promise<TableFacts | undefined> {
    const table = qualifiedName(name)
    if (this.#log.versions.isOutbox(table)) {
      const current = (await this.#readFacts([name.oid])).get(name.oid)
      if (current !== undefined) await this.#checkOutbox(table, current)
    }
    if (this.#log.versions.factsOf(table)) return undefined
    this.#names.set(name.oid, table)
    this.#digest = undefined
    let facts = (await this.#readFacts([name.oid])).get(name.oid)
    if (facts === undefined) return { oid: name.oid, columns: [], columnCount: 0, parts: [] }
    const relabeled = relabeledAfter(facts, xid)
    if (relabeled.length > 0) {
      const lsn = String(await readWatermark(this.#client))
      facts = { ...facts, redefinitions: relabeled.map((column) => ({ lsn, column })) }
    }
    if ((await this.#findLateArrivals([[table, facts]])).size > 0)
      return { ...facts, hasEarlierRows: true }
    // These facts are newer than the event, and there are no earlier ones to compare with. A
    // dropped column or a replaced data file suggests DDL. The columns that DDL may have changed
    // since the event are then `doubtful`, which the next comparison treats as rewritten.
    const isAltered =
      facts.columnCount > facts.columns.length || facts.parts.some(({ oid, file }) => oid !== file)
    return isAltered && laterColumns.length > 0 ? { ...facts, doubtful: laterColumns } : facts
  }

  /**
   * Records what a logged change reveals about its table: another name, or a new partition. Such
   * DDL may be undone before the next reading. An OID of 0 matches no table, so storing it makes
   * the next reading treat the table as replaced.
   */
  onChange(relation: Relation, description: Description | undefined, part: number): void {
    const name = description && qualifiedName(description.name)
    const known = this.#names.get(relation.oid)
    if (known !== undefined && known !== name) {
      this.#amend(known, (facts) => (facts.oid === relation.oid ? { ...facts, oid: 0 } : facts))
    }
    if (name === undefined) return
    // Another table has taken the name, and the original may have it again by the next reading.
    const oids = [0, description?.name.oid]
    this.#amend(name, (facts) => (oids.includes(facts.oid) ? facts : { ...facts, oid: 0 }))
    if (part === description?.name.oid) return
    this.#amend(name, (facts) =>
      facts.parts.some(({ oid }) => oid === part)
        ? facts
        : { ...facts, parts: [...facts.parts, { oid: part }] },
    )
  }

  /**
   * Notices a change that may have been made while its table had no primary key. With REPLICA
   * IDENTITY FULL, the log does not say so. If a migration drops the key, runs `SET id = id + 1`
   * and adds the same key again, the events use a key that was not unique meanwhile: each deletes
   * the row that the previous one has written. The table must then count as replaced.
   */
  async checkKey({ identity }: Relation, { name }: Description): Promise<void> {
    const table = qualifiedName(name)
    const facts = this.#log.versions.factsOf<TableFacts>(table)
    if (identity !== 'f' || facts?.oid !== name.oid) return
    if (await hasLostKey(this.#client, facts)) this.#amend(table, (it) => ({ ...it, oid: 0 }))
  }

  /** Call this before the event of each change, which was written at `lsn`. */
  onRow({ table: { name } }: Description, lsn: bigint): void {
    if (this.#amend(name, (facts) => afterChange(facts, lsn)))
      this.#log.versions.unchecked.add(name)
  }

  onTruncate(name: string, xid: number): void {
    this.#truncatedBy.set(name, xid)
    this.#amend(name, (facts) => ({ ...facts, truncatedBy: xid }))
  }

  /** Returns whether the facts have changed. */
  #amend(name: string, amend: (facts: TableFacts) => TableFacts): boolean {
    const facts = this.#log.versions.factsOf<TableFacts>(name)
    const amended = facts && amend(facts)
    if (amended === facts) return false
    this.#log.versions.update(name, { facts: amended })
    this.#digest = undefined
    return true
  }

  async #read(digest: string): Promise<void> {
    const { versions } = this.#log
    const publication = await updatePublication(this.#context, this.#client)
    const readings = await this.#readAll(publication.tables)
    // A table whose changes were not published, such as an UNLOGGED one, has rows that the log
    // lacks. A publication FOR ALL TABLES has no catalog row that shows when a table joined it, so
    // the only sign is that the table's problem has disappeared.
    for (const name of this.#unpublished.keys()) {
      if (!readings.has(name) || publication.problems.has(name)) continue
      // A table that stayed in the log has lacked some kinds of changes, perhaps its deletes.
      if (versions.factsOf(name) && !versions.isOutbox(name))
        versions.update(name, { rows: 'replaced' })
      else this.#arrived.add(name)
    }
    this.#reportUnpublished(publication.problems)
    const tables = new Map<string, Reading | undefined>()
    for (const name of readings.keys()) await versions.load(name)
    const late = await this.#findLateArrivals([...readings].map(([name, it]) => [name, it.facts]))
    for (const [name, reading] of readings) {
      if (versions.isOutbox(name)) await this.#checkOutbox(name, reading.facts)
      // `findLateArrivals` searches the catalog for DDL that ran after the replication slot's
      // position. The finding is stored at once, because it cannot be repeated once the slot
      // advances.
      if (late.has(reading.facts.oid)) {
        versions.update(name, { facts: { ...reading.facts, hasEarlierRows: true } })
      }
      const { redefinitions, ...stored } = versions.factsOf<TableFacts>(name) ?? {}
      const isSame = isDeepStrictEqual(reading.facts, stored)
      if (!isSame || versions.unchecked.has(name) || this.#arrived.has(name)) {
        tables.set(name, reading)
      }
    }
    for (const name of versions.names) {
      if (!readings.has(name) && !versions.stateOf(name)?.isDropped) tables.set(name, undefined)
    }
    versions.unchecked.clear()
    this.#digest = tables.size === 0 && publication.isComplete ? digest : undefined
    if (tables.size > 0) this.#pending = { lsn: await readWatermark(this.#client), tables }
  }

  async #apply(tables: ReadonlyMap<string, Reading | undefined>, lsn: bigint): Promise<void> {
    const { cursor, versions } = this.#log
    // A separate `Catalog`, because the reader's must not cache definitions that the log has yet to
    // reach.
    const catalog = new Catalog(this.#context, this.#client)
    await catalog.listTables()
    const shapes = new Map<string, TableShape>()
    for (const [name, reading] of tables) {
      const listed = reading?.listed[0]
      if (listed) shapes.set(name, (await catalog.describeListed(listed)).table.shape)
    }
    const readings = await this.#readAll(await catalog.listTables())
    assert(lsnOf(cursor.position) >= lsn, `The log must reach ${lsn} before its reading is applied`)
    for (const [name, reading] of tables) {
      // A reading takes several queries, and DDL between them makes it inconsistent. The whole
      // reading is therefore compared, and not only its facts.
      if (!isDeepStrictEqual(reading, readings.get(name))) continue
      if (reading === undefined) {
        versions.update(name, { rows: 'dropped', facts: null })
        continue
      }
      const change = await this.#compare(name, reading)
      const facts = withRedefinitions(versions.factsOf<TableFacts>(name), reading.facts, lsn)
      versions.update(name, { ...change, shape: shapes.get(name), facts })
      if (versions.isOutbox(name)) {
        if (change.addedParts?.length) versions.onLateRows(name)
      } else if (change.rows === 'added') await this.#reportUnreadRows(name, reading.facts)
      this.#names.set(reading.facts.oid, name)
      this.#arrived.delete(name)
    }
  }

  /**
   * Stops the task if an outbox has joined the publication or got its name since its stored facts,
   * and the log lacks messages of it. No later message may be sent first, so this does not wait for
   * the log to reach `facts`.
   */
  async #checkOutbox(name: string, facts: TableFacts): Promise<void> {
    const { versions } = this.#log
    const { oid } = facts
    const [before, known] = [versions.factsOf<TableFacts>(name), this.#names.get(oid)]
    const isFollowed =
      known === name
        ? before && !isRepublished(before, facts)
        : known !== undefined && versions.isOutbox(known)
    if (isFollowed || versions.stateOf(name)?.backlog !== undefined) return
    const isNew =
      this.#arrived.has(name) ||
      (await findLateArrivals(this.#client, this.#context.config, [oid])).size > 0
    if (!isNew || (await isUnwritten(this.#client, oid))) return
    if (known === undefined && (await wasPublishedInTime(this.#context, this.#client, oid))) return
    this.#names.set(oid, name)
    versions.onLateRows(name, facts)
  }

  /** A table with a full identity is published even without a key, which a reload would need. */
  async #reportUnreadRows(name: string, { parts }: TableFacts): Promise<void> {
    const { versions } = this.#log
    const shape = versions.stateOf(name)?.shape
    // A problem of the shape, such as a hidden column, is already reported with its own remedy.
    if (shape?.isReadable !== false || shape.problem !== undefined) return
    for (const { oid } of parts) {
      if (await this.#isEmpty(oid)) continue
      const message = `Table ${name} may have rows from before it was published, and the source did not read them again`
      const hint = 'Exclude the table if you do not need those rows.'
      return void versions.onMissingRows(name, new ConnectError(message, { hint }))
    }
  }

  /** Returns the OIDs of the tables that are new to the source, and whose rows the log lacks. */
  async #findLateArrivals(
    tables: readonly (readonly [string, TableFacts])[],
  ): Promise<Set<number>> {
    const { config } = this.#context
    const { versions } = this.#log
    const isNew = (name: string) =>
      !versions.factsOf(name) &&
      !versions.stateOf(name)?.isDropped &&
      takesSnapshots(config) &&
      !versions.isOutbox(name)
    const oids = tables.flatMap(([name, { oid }]) => (isNew(name) ? oid : []))
    return findLateArrivals(this.#client, config, oids)
  }

  /** Works out what has happened to a table's rows between its stored facts and a reading. */
  async #compare(name: string, { facts, listed }: Reading): Promise<TableChange> {
    const before = this.#log.versions.factsOf<TableFacts>(name)
    const hasArrived = this.#arrived.has(name) || before?.hasEarlierRows
    const arrival = hasArrived ? ({ rows: 'added' } as const) : {}
    if (!before) return arrival
    const emptyParts = new Set<number>()
    for (const { oid } of before.oid === facts.oid ? attachedParts(before, facts) : []) {
      if (await this.#isEmpty(oid)) emptyParts.add(oid)
    }
    // If partitions are published under their parent's name, the log omits a TRUNCATE of one of
    // them.
    const hidesTruncations = listed.some(({ isPartitioned }) => isPartitioned)
    const truncatedBy = this.#truncatedBy.get(name) ?? before.truncatedBy
    const change = compareFacts(before, facts, { hidesTruncations, truncatedBy, emptyParts })
    const isExplained =
      change.rows === 'replaced' || change.rows === 'removed' || change.rewritten?.length
    for (const { oid, tablespace } of isExplained ? [] : movedParts(before, facts)) {
      if (before.parts.some((it) => it.oid === oid && it.tablespace !== tablespace)) continue
      if (await mayHaveBeenUnlogged(this.#client, oid, truncatedBy)) return { rows: 'replaced' }
    }
    const { addedParts, ...forAllParts } = change
    return hasArrived ? { ...arrival, ...forAllParts } : change
  }

  /** Attaching an empty partition needs no reload. Tools such as pg_partman do that routinely. */
  async #isEmpty(oid: number): Promise<boolean> {
    const size = 'SELECT pg_relation_size($1::oid) = 0 AS "isEmpty"'
    return (await this.#client.query(size, [oid])).rows[0].isEmpty === true
  }

  #reportUnpublished(problems: ReadonlyMap<string, TableProblem>): void {
    for (const name of this.#unpublished.keys()) {
      if (!problems.has(name)) this.#context.reportTable(name, undefined)
    }
    for (const [name, problem] of problems)
      this.#context.reportTable(name, { state: 'SET_ASIDE', ...problem })
    this.#unpublished = problems
    this.#log.versions.unlogged = new Set(problems.keys())
  }

  /** Reads the captured tables, by their names in events. */
  async #readAll(all: readonly ListedTable[]): Promise<Map<string, Reading>> {
    const { config } = this.#context
    const filter = tableFilter(config)
    const targetOf = (table: ListedTable) => filter(table, table.ancestors) ?? table
    const groups = Map.groupBy(capturedTables(config, all), (table) => targetOf(table).oid)
    const facts = await this.#readFacts([...groups.keys()])
    const readings = new Map<string, Reading>()
    for (const [oid, listed] of groups) {
      const name = qualifiedName(targetOf(listed[0] as ListedTable))
      const current = facts.get(oid)
      if (current === undefined) continue
      readings.set(name, { facts: current, listed })
      const seen = this.#seen?.get(oid)
      if (seen && (seen.name !== name || !seen.isCaptured)) this.#arrived.add(name)
    }
    this.#seen = new Map(
      all
        .filter((table) => !table.isPartitioned || groups.has(table.oid))
        .map((table) => [
          table.oid,
          { name: qualifiedName(table), isCaptured: groups.has(table.oid) },
        ]),
    )
    return readings
  }

  #readFacts(oids: readonly number[]): Promise<Map<number, TableFacts>> {
    return readFacts(this.#client, this.#context.config['publication.name'], oids)
  }
}
