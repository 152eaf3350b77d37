/** Creates the publication, and keeps it as `planPublication` decides. */
import { ConnectError, type TableProblem } from '@naru/connect-api'
import { isOutbox, takesSnapshots } from '@naru/relational'
import pg from 'pg'
import { parseIdentityRules } from './identity-rules.ts'
import { onPublished } from './late-outboxes.ts'
import { type PublicationState, planPublication } from './publication-plan.ts'
import { type PublicationSettings, unloggedKeys, warningOf } from './publication-risks.ts'
import { activeGuardQuery, installGuard, withoutIdentityQuery } from './replica-identity.ts'
import type { SourceContext } from './source-config.ts'
import { readIdentities, setIdentities } from './table-identities.ts'
import {
  capturedTables,
  type ListedTable,
  listTables,
  qualifiedName,
  quoteTable,
  tableFilter,
  unloggedTables,
  unpublishedTables,
} from './table-list.ts'

/** The comment by which a source recognizes a publication that it may alter by default. */
const marker = 'Managed by Naru Connect'

const stateQuery = (name: string) => `
  SELECT to_json(p) AS settings, obj_description(p.oid, 'pg_publication') AS comment,
    ARRAY(SELECT prrelid FROM pg_publication_rel WHERE prpubid = p.oid) AS members,
    EXISTS (${activeGuardQuery(name)}) AS "isGuarded",
    ARRAY(${withoutIdentityQuery(name)}) AS "withoutIdentity",
    ARRAY(SELECT indrelid FROM pg_index JOIN pg_partitioned_table ON partrelid = indrelid
      WHERE indisprimary AND indimmediate AND indisvalid) AS "keyedParents",
    ARRAY(SELECT oid FROM pg_class WHERE relkind IN ('r', 'p') AND NOT pg_is_in_recovery()
      AND pg_has_role(pubowner, 'USAGE') AND pg_has_role(relowner, 'USAGE')) AS owned
  FROM (SELECT) one LEFT JOIN pg_publication p ON pubname = '${name}'`

interface Publication extends PublicationState, PublicationSettings {
  /** The tables that the config and the privileges let the source add and remove. */
  readonly alterable: ReadonlySet<number>
}

/**
 * ALTER PUBLICATION takes a lock that conflicts with DDL and VACUUM, but not with reads or writes,
 * so those never queue behind it. Waiting does stall the log. At the start, it is worth outlasting
 * `deadlock_timeout`, after which an autovacuum gives way, to have the table in the snapshot.
 */
const lockTimeoutMs = { starting: 1500, running: 50 }

/** The table is locked, or DDL or another connector has made the plan obsolete. */
const conflictStates = '55P03 40P01 57014 42P01 3F000 42809 22023 42704 42710 23505'.split(' ')

/** Must precede the slot's creation: decoding looks the publication up as of each change. */
export async function preparePublication(context: SourceContext, client: pg.Client): Promise<void> {
  const { config, logger } = context
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  const filter = tableFilter(config)
  const tables = await listTables(config, client)
  if (mode === 'filtered' && !tables.some((table) => filter(table, table.ancestors))) {
    throw new ConnectError(`No table matches the filters, so publication ${name} would be empty`, {
      hint: 'Correct table.include.list. Its patterns match SCHEMA.TABLE.',
    })
  }
  const found = await readPublication(context, client)
  if (found.settings === null) {
    await createPublication(
      context,
      client,
      planPublication(config, tables, found).additions.flat(),
    )
  }
  const publication = await readPublication(context, client)
  const { isMarked, isViaRoot } = publication
  if (config['publish.via.partition.root'] && !isViaRoot) {
    throw new ConnectError(`Publication ${name} has publish_via_partition_root = false`, {
      hint: 'Remove publish.via.partition.root, or alter the publication.',
    })
  }
  const names = tables.flatMap((it) => [it, ...it.ancestors]).map(qualifiedName)
  const key = 'replica.identity.autoset.values'
  for (const { table } of parseIdentityRules(config[key])) {
    if (!names.some((it) => table.test(it)))
      logger.warn('filter-unmatched', { key, pattern: table.source })
  }
  const unlogged = unloggedKeys(config, publication, await readIdentities(context, client, tables))
  if (unlogged !== undefined) throw unlogged
  if (isMarked && mode !== 'disabled') await installGuard(context, client)
  const update = await updatePublication(context, client, 'starting')
  const { withoutIdentity } = await readPublication(context, client)
  for (const table of update.tables) {
    if (table.published && withoutIdentity.has(table.oid))
      logger.warn('publication-blocks-updates', { table: qualifiedName(table), publication: name })
  }
}

export interface PublicationUpdate {
  /** All tables, after the update. */
  readonly tables: readonly ListedTable[]
  /** Why included tables are not published, by their names in events. */
  readonly problems: ReadonlyMap<string, TableProblem>
  /** False if another attempt may achieve more, even if the catalog stays the same. */
  readonly isComplete: boolean
}

/**
 * Sets replica identities, and then adds and removes tables as far as the source may. Each takes a
 * short transaction of its own.
 */
export async function updatePublication(
  context: SourceContext,
  client: pg.Client,
  phase: keyof typeof lockTimeoutMs = 'running',
): Promise<PublicationUpdate> {
  const { config } = context
  const name = config['publication.name']
  // Read first, so that a table that becomes logged meanwhile is in at least one of the lists.
  const problems = await unloggedTables(config, client)
  const before = await listTables(config, client)
  const found = await readPublication(context, client)
  const identities = await setIdentities(context, client, before, found.withoutIdentity)
  const publication = identities.hasChanges ? await readPublication(context, client) : found
  const { removals, additions } = planPublication(config, before, publication)
  const changes = [
    ...removals.map((table) => ({ action: 'DROP' as const, group: [table] })),
    ...additions.map((group) => ({ action: 'ADD' as const, group })),
  ].filter(({ group }) => group.every(({ oid }) => publication.alterable.has(oid)))
  let { isComplete } = identities
  for (const { action, group } of changes) {
    // Waiting for one lock while holding another could make a migration a deadlock's victim.
    const timeoutMs = lockTimeoutMs[group.length === 1 ? phase : 'running']
    if (!(await alterPublication(client, name, action, group, timeoutMs))) isComplete = false
    else if (action === 'ADD') {
      for (const table of group) {
        if (isOutbox(context, qualifiedName(table))) await onPublished(context, client, table.oid)
        else if (!takesSnapshots(config))
          context.logger.warn('table-published-without-rows', { table: qualifiedName(table) })
      }
    }
  }
  const tables = changes.length === 0 ? before : await listTables(config, client)
  const included = await readIdentities(context, client, tables)
  context.reportWarning?.(warningOf(config, publication, included, identities.failures))
  const filter = tableFilter(config)
  const planned = new Set(additions.flat().map(({ oid }) => oid))
  const known = new Set(before.map(({ oid }) => oid))
  for (const table of unpublishedTables(config, tables).filter(({ oid }) => known.has(oid))) {
    const isPlanned = [table, ...table.ancestors].some(({ oid }) => planned.has(oid))
    const target = qualifiedName(filter(table, table.ancestors) ?? table)
    if (problems.has(target) && !publication.withoutIdentity.has(table.oid)) continue
    problems.set(target, problemOf(name, table, isPlanned, publication))
  }
  for (const table of capturedTables(config, tables)) {
    const target = qualifiedName(filter(table, table.ancestors) ?? table)
    const problem = omittedOperations(context, publication, target)
    if (problem !== undefined && !problems.has(target)) problems.set(target, problem)
  }
  return { tables, problems, isComplete }
}

const operations = { insert: 'c', update: 'u', delete: 'd' } as const

/** Undefined if the publication has every kind of change that the config asks for. */
function omittedOperations(
  context: SourceContext,
  { settings }: Publication,
  table: string,
): TableProblem | undefined {
  const { 'publication.name': name, 'skipped.operations': skipped } = context.config
  const omitted = Object.entries(operations).filter(
    ([action, op]) =>
      settings?.[`pub${action}`] === false &&
      !skipped.includes(op) &&
      (op === 'c' || !isOutbox(context, table)),
  )
  if (omitted.length === 0) return undefined
  return {
    reason: `Publication ${name} omits every ${omitted.map(([action]) => action).join(' and ')} of ${table}`,
    remedy: `To accept that, add ${omitted.map(([, op]) => op)} to skipped.operations. Or, while the task runs: ALTER PUBLICATION "${name}" SET (publish = 'insert, update, delete, truncate')`,
  }
}

function problemOf(
  name: string,
  table: ListedTable,
  isPlanned: boolean,
  { withoutIdentity, alterable, settings }: Publication,
): TableProblem {
  const subject = `Table ${qualifiedName(table)} is not in publication ${name}`
  if (settings?.['puballtables']) {
    return {
      reason: `${subject}, which has it as an exception`,
      remedy: "Remove it from the publication's EXCEPT clause, or add it to table.exclude.list.",
    }
  }
  if (!isPlanned) {
    const culprit = withoutIdentity.has(table.oid) ? 'it' : 'another partition'
    return {
      reason: `${subject}, because ${culprit} has no replica identity`,
      remedy: `Give ${culprit} a primary key that is neither deferrable nor generated, with REPLICA IDENTITY DEFAULT, or set REPLICA IDENTITY USING INDEX. To omit the table, add it to table.exclude.list.`,
    }
  }
  if (alterable.has(table.oid)) {
    return {
      reason: `${subject}, because DDL or VACUUM has locked it`,
      remedy: 'None is needed: the source adds the table when that lock is released.',
    }
  }
  return {
    reason: `${subject}, and the source may not add it`,
    remedy: `As the owner of both, run: ALTER PUBLICATION "${name}" ADD ${listOf([table])}`,
  }
}

async function readPublication({ config }: SourceContext, client: pg.Client): Promise<Publication> {
  const [row] = (await client.query(stateQuery(config['publication.name']))).rows
  const { settings } = row
  const mode = config['publication.autocreate.mode']
  const isMarked = row.comment === marker
  const isManaged = mode === 'filtered' || (isMarked && mode !== 'disabled')
  return {
    settings,
    isMarked,
    isGuarded: row.isGuarded,
    isViaRoot: settings?.pubviaroot ?? config['publish.via.partition.root'],
    members: new Set(row.members),
    withoutIdentity: new Set(row.withoutIdentity),
    keyedParents: new Set(row.keyedParents),
    alterable: new Set(isManaged && !settings?.puballtables ? row.owned : []),
  }
}

/** Creates it without tables, which are then locked one by one. The hint names `planned`. */
async function createPublication(
  { config }: SourceContext,
  client: pg.Client,
  planned: readonly ListedTable[],
): Promise<void> {
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  const [{ server_version_num: version }] = (await client.query('SHOW server_version_num')).rows
  // Since PostgreSQL 18, REPLICA IDENTITY FULL is valid only if generated columns are published.
  const generated = Number(version) >= 180_000 ? ', publish_generated_columns = stored' : ''
  const options = `publish_via_partition_root = ${config['publish.via.partition.root']}${generated}`
  const create = (scope = '') => `CREATE PUBLICATION "${name}"${scope} WITH (${options})`
  const manually = create(planned.length === 0 ? '' : ` FOR ${listOf(planned)}`)
  const hint = `Restart the task after an administrator has run: ${manually}`
  if (mode === 'disabled') throw new ConnectError(`Publication ${name} does not exist`, { hint })
  const marked = `${create()}; COMMENT ON PUBLICATION "${name}" IS '${marker}'`
  await client.query(mode === 'all_tables' ? create(' FOR ALL TABLES') : marked).catch((cause) => {
    // Another connector has just created it.
    if (['42710', '23505'].includes(cause.code)) return
    if (cause.code !== '42501') throw cause
    throw new ConnectError(`Cannot create publication ${name}: ${cause.message}`, { cause, hint })
  })
}

/** Returns false after a conflict with another session. */
async function alterPublication(
  client: pg.Client,
  name: string,
  action: 'ADD' | 'DROP',
  tables: readonly ListedTable[],
  timeoutMs: number,
): Promise<boolean> {
  // A table may have lost its identity, or passed its name on, since the plan. Now it is locked.
  const scope = tables.some((it) => it.isPartitioned) ? undefined : 'c.oid = ANY ($1::regclass[])'
  const check = `SELECT FROM (${withoutIdentityQuery(name, scope)}) t WHERE oid = ANY ($1::regclass[])`
  try {
    await client.query(`BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ${timeoutMs};
      ALTER PUBLICATION "${name}" ${action} ${listOf(tables)}`)
    const isSafe =
      action === 'DROP' || (await client.query(check, [tables.map(quoteTable)])).rowCount === 0
    await client.query(isSafe ? 'COMMIT' : 'ROLLBACK')
    return isSafe
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error
    await client.query('ROLLBACK')
    if (conflictStates.includes(error.code ?? '')) return false
    throw error
  }
}

function listOf(tables: readonly ListedTable[]): string {
  return `TABLE ${tables.map((table) => `ONLY ${quoteTable(table)}`).join(', ')}`
}
