/**
 * Executes a statement that changes the catalog: plans and authorizes it, creates its topic and
 * schemas, appends its command to the command topic, and only then deletes what it drops. If
 * another server appends first, the statement is planned again.
 */

import { type CommittedOffset, NaruError } from '@naru/client'
import { fence } from '@naru/streams/internal'
import type { Catalog, PersistentQuery } from '../../catalog/catalog.ts'
import type { StatementPlan } from '../../engine/plan.ts'
import type { CatalogStatement } from '../../engine/plan-statement.ts'
import { SqlError } from '../../errors.ts'
import { startPositionOf } from '../../start-position.ts'
import type { Backend } from '../backend.ts'
import { deletedInputWarnings, startAfter, startAt } from '../cluster/start-offsets.ts'
import { authorize, authorizeSources, permissionsOf } from '../permissions.ts'
import type { Session } from '../session.ts'
import { commandIdOf } from './command-id.ts'
import { type Entity, warning } from './entity.ts'
import { inheritedOffsets, withDrain } from './handover.ts'
import { planAsCaller } from './planning.ts'
import { authorizeAliases, checkDeletable, createData, deleteData } from './source-data.ts'

interface Change {
  readonly id: string
  readonly session: Session
  readonly lostAttempts: AsyncDisposableStack
}

export function changeCatalog(
  backend: Backend,
  statement: CatalogStatement,
  session: Session,
): Promise<Entity> {
  return withDrain(backend, session, () => attemptChange(backend, statement, session))
}

async function attemptChange(
  backend: Backend,
  statement: CatalogStatement,
  session: Session,
): Promise<Entity> {
  const id = commandIdOf(statement)
  // What a lost attempt has created is rolled back only at the end, because the winning statement
  // may use the same topic.
  await using lostAttempts = new AsyncDisposableStack()
  const { plan, version, startWarnings } = await backend.log.update(async (catalog) => {
    await authorizeSources(session.caller, statement, catalog)
    const plan = await planAsCaller(backend, statement, catalog, session)
    await authorize(session.caller, permissionsOf(plan, catalog))
    await authorizeAliases(backend, plan, session)
    await checkDeletable(backend, plan)
    if (plan.command !== undefined) await backend.policy.admit(session.caller, plan.command)
    const { start } = plan
    const startWarnings =
      start === undefined || 'queryId' in start
        ? []
        : await deletedInputWarnings(backend.context, start.topics, start.timestamp)
    const isDone =
      plan.command === undefined ||
      (await commit(backend, catalog, plan, { id, session, lostAttempts }))
    return isDone ? { plan, version: catalog.version, startWarnings } : undefined
  })
  const { command, message, queryId = null, warnings = [] } = plan
  if (command === undefined) return warning(message)
  // Waits for terminated queries to stop, or one could create its deleted sink topic again.
  await Promise.all((command.queries ?? []).map(([query]) => backend.persistent.removed(query)))
  await fenceWidened(backend, plan)
  await deleteData(backend, plan, session)
  return {
    '@type': 'currentStatus',
    commandId: id,
    commandStatus: { status: 'SUCCESS', message, queryId },
    commandSequenceNumber: version,
    warnings: [...warnings, ...startWarnings].map((message) => ({ message })),
  }
}

/**
 * Fences the queries whose columns got wider types. A server that has not yet seen the command
 * would go on skipping the values that the old types cannot hold. Once it is fenced, it commits
 * nothing until it has applied the command (`PauseGate`).
 */
async function fenceWidened({ context, log }: Backend, { widenedQueries = [] }: StatementPlan) {
  const applicationIds = widenedQueries.flatMap((id) => log.applications.get(id) ?? [])
  await Promise.all(applicationIds.map((id) => fence(context.client, id)))
}

/** Fixes the start now, so that no record is missed while the tasks start. */
async function commitStart(
  { context }: Backend,
  inherited: readonly CommittedOffset[],
  { start }: StatementPlan,
  { sources }: PersistentQuery,
  applicationId: string,
): Promise<void> {
  if (start === undefined) {
    const topics = sources.flatMap(({ kind, topic }) => (kind === 'STREAM' ? topic : []))
    return startAt(context, applicationId, topics, 'latest')
  }
  if ('queryId' in start) return startAfter(context, applicationId, start.topics, inherited)
  // A future time resolves to the end offsets, so the query would also read rows before that time.
  if (start.timestamp > context.clock.now()) {
    const time = new Date(start.timestamp).toISOString()
    throw new SqlError('INVALID_PROPERTY', `START_FROM must not be in the future, got ${time}`)
  }
  return startAt(context, applicationId, start.topics, { timestamp: BigInt(start.timestamp) })
}

/**
 * Returns false if another server was first. What this creates is rolled back with `lostAttempts`,
 * unless the command has been written or may have been.
 */
async function commit(
  backend: Backend,
  catalog: Catalog,
  plan: StatementPlan,
  { id, session, lostAttempts }: Change,
): Promise<boolean> {
  const { command = {}, message, start } = plan
  const created = (command.queries ?? []).flatMap(([queryId, query]) =>
    catalog.queries.has(queryId) ? [] : (query ?? []),
  )
  const limit = backend.context.config['ksql.query.persistent.active.limit']
  const isReplacement = command.queries?.some(([, query]) => query === null)
  if (created.length > 0 && !isReplacement && catalog.queries.size >= limit) {
    throw new SqlError(
      'LIMIT_EXCEEDED',
      `There are already ${limit} queries (ksql.query.persistent.active.limit)`,
    )
  }
  const inherited =
    start && 'queryId' in start ? await inheritedOffsets(backend, catalog, start) : []
  const rollback = lostAttempts.use(new AsyncDisposableStack())
  const onFailure = (undo: () => Promise<unknown>) =>
    rollback.defer(async () => {
      await undo().catch((err) =>
        backend.context.logger.warn('rollback-failed', { command: id, err }),
      )
    })
  if (!(await createData(backend, plan, session, onFailure))) return false
  const applications: [string, string][] = []
  for (const query of created) {
    const applicationId = backend.applications.newId(query.id)
    applications.push([query.id, applicationId])
    if (!start && startPositionOf('persistent', session.properties) === 'earliest') continue
    onFailure(() => backend.applications.remove(applicationId))
    await commitStart(backend, inherited, plan, query, applicationId)
  }
  const isLogged = await backend.log
    .append(catalog, { id, message, command, applications, principal: session.caller.principal })
    .catch((error) => {
      if (NaruError.is(error) && error.outcome !== 'not-applied') rollback.move()
      throw error
    })
  if (isLogged) rollback.move()
  return isLogged
}
