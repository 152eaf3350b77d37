import { findSource } from '../../catalog/catalog.ts'
import { SqlError } from '../../errors.ts'
import type { Statement, StatementOf } from '../../parser/ast.ts'
import type { Backend } from '../backend.ts'
import { authorize, authorizeSources } from '../permissions.ts'
import type { Session } from '../session.ts'
import { assertExistence } from './assertions.ts'
import { changeCatalog } from './catalog-change.ts'
import { describeSource, describeView, explainStatement } from './descriptions.ts'
import type { Entity } from './entity.ts'
import { insertValues } from './insert-values.ts'
import {
  connectorsOf,
  describeFunction,
  describeSources,
  show,
  visibleSources,
} from './listings.ts'

/** Executes a statement of `/ksql`. Some have no response. */
export async function execute(
  backend: Backend,
  statement: Exclude<Statement, { kind: 'select' | 'print' }>,
  session: Session,
): Promise<Entity | undefined> {
  switch (statement.kind) {
    case 'controlQuery':
      return (
        closeTransient(backend, statement, session) ?? changeCatalog(backend, statement, session)
      )
    case 'insertValues':
      return insertValues(backend, statement, session)
    case 'show':
      return show(backend, statement, session)
    case 'describeSource':
      return describeNamed(backend, statement, session)
    case 'describeSources':
      return describeSources(backend, statement.sourceKind, statement.extended, session)
    case 'describeFunction':
      return describeFunction(backend, statement.name)
    case 'explain':
    case 'explainQuery': {
      await authorizeSources(session.caller, statement, backend.log.catalog)
      const queryDescription = await explainStatement(backend, statement, session)
      const topics = queryDescription.sources.flatMap(
        (name) => backend.log.catalog.sources.get(name)?.topic ?? [],
      )
      await authorize(session.caller, { DESCRIBE: topics })
      return { '@type': 'queryDescription', queryDescription }
    }
    case 'createConnector':
      return connectorsOf(backend, session).create(statement)
    case 'dropConnector':
      return connectorsOf(backend, session).drop(statement)
    case 'describeConnector':
      return describeConnector(backend, statement.name.name, session)
    case 'assertTopic':
    case 'assertSchema':
      return assertExistence(backend, statement, session)
    case 'set':
      return void session.set(statement.name, statement.value)
    case 'unset':
      return void session.unset(statement.name)
    case 'define':
      return void session.variables.set(statement.name, statement.value)
    case 'undefine':
      return void session.variables.delete(statement.name)
    case 'alterSystem':
      throw new SqlError('INVALID_PROPERTY', 'ALTER SYSTEM is not supported', {
        hint: "Use SET, or change the servers' configuration.",
      })
    case 'runScript':
      throw new SqlError('INVALID_QUERY', 'A server does not read scripts', {
        hint: 'Use naru sql -f FILE.',
      })
    default:
      return changeCatalog(backend, statement, session)
  }
}

async function describeNamed(
  backend: Backend,
  statement: StatementOf<'describeSource'>,
  session: Session,
): Promise<Entity> {
  const { catalog } = backend.log
  await authorizeSources(session.caller, statement, catalog)
  if (catalog.views.has(statement.source.name)) {
    const sourceDescription = await describeView(backend, catalog, statement, session)
    return { '@type': 'sourceDescription', sourceDescription }
  }
  const source = findSource(catalog, statement.source)
  return {
    '@type': 'sourceDescription',
    sourceDescription: await describeSource(backend, source, statement.extended),
    // Not in ksqlDB. With it, a batch query decodes the topic.
    definition: source,
  }
}

/** `TERMINATE` also ends a push query of this server. */
function closeTransient(
  { transient }: Backend,
  { action, query }: StatementOf<'controlQuery'>,
  { caller }: Session,
): Entity | undefined {
  if (action !== 'TERMINATE' || query === undefined || !transient.close(query.name, caller))
    return undefined
  return {
    '@type': 'currentStatus',
    commandId: `terminate/${query.name}/execute`,
    commandStatus: { status: 'SUCCESS', message: 'Query terminated.', queryId: null },
    commandSequenceNumber: -1,
  }
}

async function describeConnector(
  backend: Backend,
  name: string,
  session: Session,
): Promise<Entity> {
  const description = await connectorsOf(backend, session).describe(name)
  const sources = (await visibleSources(backend, session)).filter(({ topic }) =>
    description.topics.includes(topic),
  )
  return {
    ...description,
    sources: await Array.fromAsync(sources, (source) => describeSource(backend, source, false)),
  }
}
