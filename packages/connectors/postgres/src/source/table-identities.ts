/** Reads the replica identities of the included tables, and sets those that the config asks for. */
import { isDeepStrictEqual } from 'node:util'
import { sleep } from '@naru/connect-api'
import pg from 'pg'
import { type Identity, parseIdentityRules, wantedIdentity } from './identity-rules.ts'
import { withoutIdentityQuery } from './replica-identity.ts'
import type { SourceContext } from './source-config.ts'
import { type ListedTable, qualifiedName, quoteTable, tableFilter } from './table-list.ts'

export interface TableIdentity {
  readonly table: ListedTable
  readonly identity: Identity
  /** Undefined if `replica.identity.autoset.values` has no rule for the table. */
  readonly wanted: Identity | undefined
  /** The columns of the identity's index. None if it has no index. */
  readonly columns: readonly string[]
  readonly generatedColumns: readonly string[]
  readonly hasPrimaryKey: boolean
  readonly isOwned: boolean
}

const identitiesQuery = `
  SELECT c.oid, json_strip_nulls(json_build_object(
      'kind', CASE c.relreplident WHEN 'd' THEN 'DEFAULT' WHEN 'f' THEN 'FULL'
        WHEN 'i' THEN 'INDEX' ELSE 'NOTHING' END,
      'index', CASE WHEN indisreplident THEN i.relname END)) AS identity,
    ARRAY(SELECT attname::text FROM pg_attribute
      WHERE attrelid = c.oid AND attnum = ANY (indkey[0:indnkeyatts - 1])) AS columns,
    ARRAY(SELECT attname::text FROM pg_attribute
      WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped) AS "generatedColumns",
    EXISTS (SELECT FROM pg_index p WHERE p.indrelid = c.oid AND p.indisprimary) AS "hasPrimaryKey",
    pg_has_role(c.relowner, 'USAGE') AND NOT pg_is_in_recovery() AS "isOwned"
  FROM pg_class c LEFT JOIN pg_index ON indrelid = c.oid
    AND (relreplident = 'i' AND indisreplident OR relreplident = 'd' AND indisprimary)
  LEFT JOIN pg_class i ON i.oid = indexrelid
  WHERE c.oid = ANY ($1::oid[])`

/** Omits the tables that the filters do not include. */
export async function readIdentities(
  { config }: SourceContext,
  client: pg.Client,
  tables: readonly ListedTable[],
): Promise<TableIdentity[]> {
  const filter = tableFilter(config)
  const rules = parseIdentityRules(config['replica.identity.autoset.values'])
  const included = new Map(tables.filter((it) => filter(it, it.ancestors)).map((t) => [t.oid, t]))
  const { rows } = await client.query(identitiesQuery, [[...included.keys()]])
  return rows.map(({ oid, ...facts }) => {
    const table = included.get(oid) as ListedTable
    const wanted = wantedIdentity(rules, qualifiedName(table), table.ancestors.map(qualifiedName))
    return { ...facts, table, wanted }
  })
}

/** The statement's lock conflicts with every other, so the application queues behind its wait. */
const lockTimeoutMs = 50

export interface IdentityUpdate {
  /** For each table that lacks its wanted identity, its name and the reason. */
  readonly failures: readonly string[]
  readonly hasChanges: boolean
  /** False if another attempt may achieve more, even if the catalog stays the same. */
  readonly isComplete: boolean
}

/** @param withoutIdentity The tables whose present identity PostgreSQL does not accept. */
export async function setIdentities(
  context: SourceContext,
  client: pg.Client,
  tables: readonly ListedTable[],
  withoutIdentity: ReadonlySet<number>,
): Promise<IdentityUpdate> {
  if (context.config['replica.identity.autoset.values'] === '')
    return { failures: [], hasChanges: false, isComplete: true }
  const changes = (await readIdentities(context, client, tables)).flatMap((current) => {
    const { table, identity, wanted, hasPrimaryKey } = current
    if (wanted === undefined) return []
    if (!isDeepStrictEqual(identity, wanted)) return { ...current, wanted }
    // FULL has become invalid, because the table has gained a column that cannot be published.
    const isBroken =
      wanted.kind === 'FULL' && !table.isPartitioned && withoutIdentity.has(table.oid)
    return isBroken && hasPrimaryKey ? { ...current, wanted: { kind: 'DEFAULT' } as const } : []
  })
  const oids = changes.map(({ table }) => table.oid)
  const held = await findHeldTables(context, client, oids)
  const failures: string[] = []
  let isComplete = true
  for (const { table, identity, wanted, hasPrimaryKey, isOwned } of changes) {
    let reason: string | undefined
    if (!isOwned) reason = 'the user may not alter it'
    else if (identity.kind === 'INDEX' && wanted.kind !== 'INDEX' && !hasPrimaryKey)
      reason = 'its identity is its only key'
    else reason = held.has(table.oid) ? locked : await alter(context, client, table, wanted)
    if (reason !== undefined) failures.push(`${qualifiedName(table)} (${reason})`)
    isComplete &&= reason !== locked
  }
  return { failures, hasChanges: changes.length > failures.length, isComplete }
}

const locked = 'another session has locked it'
/** A lock timeout, a deadlock, a cancellation, and a table that is gone. */
const conflictStates = ['55P03', '40P01', '57014', '42P01', '3F000']

/**
 * Returns the tables that one transaction has locked for as long as `alter` would wait. Otherwise a
 * long report or a vacuum would make every attempt, once a second, stall the table's other users.
 */
async function findHeldTables(
  { clock, signal }: SourceContext,
  client: pg.Client,
  oids: readonly number[],
): Promise<Set<number>> {
  const select = `SELECT relation, virtualtransaction AS holder FROM pg_locks
    WHERE relation = ANY ($1::oid[]) AND mode <> 'SIReadLock'
      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
  const read = async () => (oids.length === 0 ? [] : (await client.query(select, [oids])).rows)
  const before = new Set((await read()).map(({ relation, holder }) => `${relation} ${holder}`))
  if (before.size === 0) return new Set()
  await sleep(clock, lockTimeoutMs, signal)
  const lasting = (await read()).filter((it) => before.has(`${it.relation} ${it.holder}`))
  return new Set(lasting.map(({ relation }) => relation))
}

/** Returns the reason if the table keeps its identity. */
async function alter(
  { config, logger }: SourceContext,
  client: pg.Client,
  table: ListedTable,
  wanted: Identity,
): Promise<string | undefined> {
  const identity =
    wanted.kind === 'INDEX' ? `USING INDEX ${pg.escapeIdentifier(wanted.index)}` : wanted.kind
  const unusable = withoutIdentityQuery(config['publication.name'], 'c.oid = $1::oid')
  const check = `SELECT $2::regclass::oid = $1::oid AS "isSame", EXISTS (${unusable}) AS "isUnusable"`
  try {
    // Planning a delete fails if the new identity conflicts with any publication of the table, as
    // with its column list or row filter. The application's statements would fail in the same way.
    await client.query(`BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ${lockTimeoutMs};
      ALTER TABLE ONLY ${quoteTable(table)} REPLICA IDENTITY ${identity};
      EXPLAIN DELETE FROM ONLY ${quoteTable(table)}`)
    const [{ isSame, isUnusable }] = (await client.query(check, [table.oid, quoteTable(table)]))
      .rows
    await client.query(isSame && !isUnusable ? 'COMMIT' : 'ROLLBACK')
    if (!isSame) return locked
    if (isUnusable) return 'it lacks that key, or has a generated column that is not published'
    logger.info('replica-identity-set', { table: qualifiedName(table), identity })
    return undefined
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error
    await client.query('ROLLBACK')
    return conflictStates.includes(error.code ?? '') ? locked : (error.detail ?? error.message)
  }
}
