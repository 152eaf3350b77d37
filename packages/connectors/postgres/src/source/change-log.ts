/**
 * Turns the messages of PostgreSQL's logical replication (pgoutput) into change records.
 *
 * The server sends each committed transaction as `begin`, its changes, and `commit`. A `relation`
 * message describes a table before its first change. The reader tracks its place in a cursor, which
 * the caller stores as the connector's offset whenever the reader yields. After a restart inside a
 * transaction, the cursor is repeating until it has passed the delivered changes. DDL gives a table
 * a new version, which the reader has stored, by yielding, before a record uses it.
 *
 * The log does not always have what a copy of the table needs. It omits large (TOAST) values that
 * an update has not changed, although a row that moves to a new key needs them. And with a
 * deferrable primary key, two rows can share a key until the commit. In both cases the reader
 * *reselects* the row: it queries the table for it.
 *
 * Invariant: the cursor counts a change in the same step that produces its records, after any query
 * or yield for it, and a change that was counted before a restart produces no records again.
 *
 * For example, `SET id = id + 1` on the rows 1 and 2 logs a move from 1 to 2, and then one from 2
 * to 3. A move becomes a delete and an insert, so the second would delete the new row 2 from a
 * copy. The reader notices that the transaction has written key 2, reselects it, and inserts it
 * again. If the task crashes during that query, the offset has not passed the second move.
 */
import { assert } from '@naru/base'
import type { ConnectRecord } from '@naru/connect-api'
import type { EventSource, LogState, Row } from '@naru/relational'
import type pg from 'pg'
import type { Catalog, Description } from './catalog.ts'
import { CatalogWatcher } from './catalog-watcher.ts'
import { eventSource } from './event-source.ts'
import { afterCommit, type Commit } from './log-history.ts'
import { formatLsn, lsnOf } from './lsn.ts'
import { decodeRows, type LogMessage, type Relation, type RowMessage } from './pgoutput.ts'
import type { ReplicationStream } from './replication-stream.ts'
import {
  departingRow,
  incompleteRow,
  keyText,
  type Reselected,
  type RowChange,
  reselect,
} from './reselect.ts'
import type { SourceContext } from './source-config.ts'
import { awaitVisible, compareXids } from './visibility.ts'

interface LoggedTable {
  readonly relation: Relation
  /** Undefined if the table is not captured. */
  readonly description: Description | undefined
  /** The table that has the rows: a partition, if `relation` is published as its root. */
  part: number
  /** Whether the table's version has been brought up to date with this description. */
  isAdopted: boolean
}

/** Bounds the TOAST values in memory. */
const maxReselectedRows = 64
const maxWrittenKeys = 100_000

/** Reads the replication stream for one run of a source task. */
export class ChangeReader {
  readonly #context: SourceContext
  readonly #stream: ReplicationStream
  readonly #client: pg.Client
  readonly #catalog: Catalog
  readonly #log: LogState
  readonly #watcher: CatalogWatcher
  readonly #tables = new Map<number, LoggedTable>()
  readonly #records: ConnectRecord[] = []
  #transaction: EventSource = {}
  #xid = 0
  #commit: Required<Commit> = { lsn: 0n, micros: 0n }
  #previousEnd = 'null'
  #lastRelation: number | undefined
  /**
   * The deferrable keys that the transaction has written. Undefined after a restart inside it, or
   * if there are too many. Every key that a row leaves is then reselected.
   */
  #writtenKeys: Set<string> | undefined
  /**
   * The result of the last `#reselect`, and the messages that it covers. No `rows` if it failed.
   */
  #reselected: { messages: Set<RowMessage>; rows: Reselected | undefined } | undefined

  constructor(
    context: SourceContext,
    stream: ReplicationStream,
    client: pg.Client,
    catalog: Catalog,
    log: LogState,
  ) {
    this.#context = context
    this.#stream = stream
    this.#client = client
    this.#catalog = catalog
    this.#log = log
    this.#watcher = new CatalogWatcher(context, client, log)
  }

  async *read(): AsyncGenerator<ConnectRecord[]> {
    const { cursor, transactions, versions } = this.#log
    const flush = () => transactions.flush(this.#records)
    for await (const messages of this.#stream.batches()) {
      for (let at = 0; at < messages.length; at++) {
        const message = messages[at] as LogMessage
        if (message.kind === 'row') {
          const logged = this.#tables.get(message.oid)
          if (logged !== undefined && !cursor.isRepeating && !this.#isReady(logged)) {
            await this.#adopt(logged)
            if (versions.needsCommit) yield flush()
          }
          this.#lastRelation = undefined
          const description = cursor.isRepeating ? undefined : this.#descriptionOf(message.oid)
          if (description === undefined) {
            cursor.admit()
            continue
          }
          this.#watcher.onRow(description, message.lsn)
          if (versions.needsCommit) yield flush()
          const change = decodeRows(message, description.isInIdentity, this.#stream.decodeText)
          const wanted = this.#wantedRows(description, message, change)
          if (wanted !== undefined && !this.#reselected?.messages.has(message)) {
            await this.#reselect(description, messages, at)
            yield flush()
          }
          const isNew = cursor.admit()
          assert(isNew, 'A change that was delivered before a restart must not be emitted again')
          this.#emit(description, message, change, wanted)
        } else if (message.kind === 'truncate') {
          const truncated = cursor.isRepeating ? [] : await this.#truncate(message.oids)
          if (versions.needsCommit) yield flush()
          for (const _ of message.oids) cursor.admit()
          for (const description of truncated) {
            const source = this.#sourceOf(description, message.lsn)
            versions.stamp(description.table)
            description.table.change(this.#records, 't', null, null, source)
          }
        } else if (message.kind === 'relation') {
          await this.#onRelation(message.relation)
        } else {
          this.#onBoundary(message)
        }
      }
      this.#reselected = undefined
      await this.#watcher.poll()
      yield flush()
    }
  }

  #onBoundary(message: Exclude<LogMessage, { kind: 'row' | 'truncate' | 'relation' }>): void {
    const { cursor, transactions } = this.#log
    if (message.kind === 'begin') {
      cursor.begin(formatLsn(message.commitLsn))
      transactions.begin(`${message.xid}:${message.commitLsn}`, Number(message.micros / 1000n))
      this.#transaction = eventSource(this.#context.config, message.micros, message.xid)
      this.#xid = Number(message.xid)
      this.#commit = { lsn: message.commitLsn, micros: message.micros }
      if (cursor.isRepeating) this.#writtenKeys = undefined
      else if (this.#writtenKeys?.size !== 0) this.#writtenKeys = new Set()
    } else if (message.kind === 'origin') {
      this.#transaction = { ...this.#transaction, origin: message.name, origin_lsn: message.lsn }
    } else if (message.kind === 'commit') {
      cursor.advance(afterCommit(cursor.position, this.#commit, message.endLsn))
      transactions.end(this.#records)
      this.#previousEnd = `"${message.endLsn}"`
    } else if (!cursor.isInTransaction && message.lsn > lsnOf(cursor.position)) {
      // A keepalive advances the offset while the captured tables are idle. The server would
      // otherwise have to retain all the log that other tables write.
      cursor.advance({ ...cursor.position, lsn: message.lsn })
    }
  }

  async #onRelation(relation: Relation): Promise<void> {
    // If a partition's changes are published under its root table, the server describes the root
    // and then the partition. Only this order reveals which partition the next rows belong to.
    const root = this.#tables.get(this.#lastRelation ?? 0)
    if (root?.description?.isPartitioned) root.part = relation.oid
    this.#lastRelation = relation.oid
    await this.#describe(relation, relation.oid)
  }

  async #describe(relation: Relation, part: number): Promise<LoggedTable> {
    const { versions } = this.#log
    const description = await this.#catalog.describeLogged(relation, this.#xid, async (name) => {
      await versions.load(name)
      return versions.stateOf(name)?.shape?.primaryKey
    })
    const logged = { relation, description, part, isAdopted: false }
    this.#tables.set(relation.oid, logged)
    return logged
  }

  #descriptionOf(oid: number): Description | undefined {
    return this.#tables.get(oid)?.description
  }

  /** Whether the log has reached a transaction from which the description may be out of date. */
  #isExpired({ description }: LoggedTable): boolean {
    const expiry = description?.expiryXid
    return expiry !== undefined && compareXids(this.#xid, expiry) >= 0
  }

  #isReady(logged: LoggedTable): boolean {
    const table = logged.description?.table
    return (
      logged.isAdopted && !this.#isExpired(logged) && !(table && this.#log.versions.adopt(table))
    )
  }

  /** Brings a table's description and version up to date, before a change of it is emitted. */
  async #adopt(stale: LoggedTable): Promise<void> {
    const logged = this.#isExpired(stale) ? await this.#describe(stale.relation, stale.part) : stale
    const { relation, description, part } = logged
    if (description !== undefined) {
      this.#log.versions.adopt(
        description.table,
        await this.#watcher.firstFacts(description, this.#xid),
      )
      await this.#watcher.checkKey(relation, description)
    }
    this.#watcher.onChange(relation, description, part)
    logged.isAdopted = true
  }

  /** Returns the tables that get a truncate event. */
  async #truncate(oids: readonly number[]): Promise<Description[]> {
    const byName = new Map<string, { description: Description; isWhole: boolean }>()
    for (const oid of oids) {
      const logged = this.#tables.get(oid)
      if (logged !== undefined) await this.#adopt({ ...logged, part: oid })
      const description = this.#descriptionOf(oid)
      if (description === undefined || byName.has(description.table.name)) continue
      const { name, table } = description
      const isWhole = name.oid === oid || (await this.#catalog.coversPartitions(name, oids))
      byName.set(table.name, { description, isWhole })
    }
    this.#lastRelation = undefined
    return [...byName].flatMap(([name, { description, isWhole }]) => {
      // A truncate event clears the whole copy. If only some partitions were truncated, there is no
      // event, and `removed` makes the source read the table again.
      this.#log.versions.update(name, { rows: isWhole ? 'truncated' : 'removed' })
      this.#watcher.onTruncate(name, this.#xid)
      return isWhole ? description : []
    })
  }

  /**
   * The rows to reselect for a change, or undefined if there are none. `incomplete` lacks TOAST
   * values, and `shared` has left a key that another row may still have.
   */
  #wantedRows(description: Description, { op, oid }: RowMessage, change: RowChange) {
    const incomplete = incompleteRow(description, op, change)
    const departing = departingRow(description, change)
    const isShared =
      departing && (this.#writtenKeys?.has(`${oid} ${keyText(description, departing)}`) ?? true)
    return incomplete || isShared
      ? { incomplete, shared: isShared ? departing : undefined }
      : undefined
  }

  /** Reads the rows for the message at `start`, and for the following ones of its table. */
  async #reselect(description: Description, all: readonly LogMessage[], start: number) {
    const { oid } = all[start] as RowMessage
    const [messages, rows, xids] = [new Set<RowMessage>(), [] as Row<string>[], [this.#xid]]
    for (let at = start; at < all.length && rows.length < maxReselectedRows; at++) {
      const message = all[at] as LogMessage
      if (message.kind === 'relation') break
      if (message.kind === 'begin') xids.push(Number(message.xid))
      if (message.kind !== 'row' || message.oid !== oid) continue
      const change = decodeRows(message, description.isInIdentity, this.#stream.decodeText)
      const wanted = [
        incompleteRow(description, message.op, change),
        departingRow(description, change),
      ]
      rows.push(...wanted.filter((row) => row !== undefined))
      messages.add(message)
    }
    const { relation } = this.#tables.get(oid) as LoggedTable
    const isVisible = await awaitVisible(this.#context, this.#client, xids)
    const found = isVisible ? await reselect(this.#client, description, relation, rows) : undefined
    this.#reselected = { messages, rows: found }
    if (found !== undefined) return
    // The rows cannot be read now, so the events will lack values. A reload of the table follows.
    this.#log.versions.update(description.table.name, { rows: 'incomplete' })
    this.#log.versions.stamp(description.table)
  }

  #emit(
    description: Description,
    { op, oid, lsn }: RowMessage,
    { before, after }: RowChange,
    wanted: { incomplete: Row<string> | undefined; shared: Row<string> | undefined } | undefined,
  ): void {
    const { table, isKeyDeferrable } = description
    const source = this.#sourceOf(description, lsn)
    if (isKeyDeferrable && after !== null) {
      this.#writtenKeys?.add(`${oid} ${keyText(description, after)}`)
      if (this.#writtenKeys?.size === maxWrittenKeys) this.#writtenKeys = undefined
    }
    if (wanted === undefined) {
      table.change(this.#records, op, before, after, source)
      return
    }
    const [present, remaining] = [wanted.incomplete, wanted.shared].map(
      (row) => row && this.#reselected?.rows?.get(keyText(description, row)),
    )
    const completed =
      present && after?.map((value, at) => (value === undefined ? present[at] : value))
    table.change(this.#records, op, before, completed ?? after, source)
    if (remaining) table.change(this.#records, 'c', null, remaining, source)
  }

  #sourceOf({ name: { schema, name } }: Description, lsn: bigint): EventSource {
    const sequence = `[${this.#previousEnd},"${lsn}"]`
    return { ...this.#transaction, sequence, schema, table: name, lsn }
  }
}
