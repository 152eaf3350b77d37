import { isBuiltInType, resolveType } from '../analyzer/type-syntax.ts'
import { type Catalog, definingQuery, findQuery } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import { usesRegistry } from '../formats/capabilities.ts'
import type { Statement, StatementOf } from '../parser/ast.ts'
import { planCreateAsSelect } from './create-as-select.ts'
import { findOfKind, planAlterSource, planCreateSource } from './create-source.ts'
import { checkUnusedByViews, planCreateView, planDropView } from './create-view.ts'
import { planInsertSelect } from './insert-select.ts'
import type { Environment, StatementPlan } from './plan.ts'
import { planResume } from './resume.ts'
import { withPolicies, withSideTopics } from './side-topics.ts'
import { titleOf } from './source-rules.ts'
import { withWarnings } from './warnings.ts'
import { withWidenedQueries } from './widening.ts'

const maxTypeNameLength = 200

const planners = {
  createSource: planCreateSource,
  createAsSelect: planCreateAsSelect,
  insertSelect: planInsertSelect,
  alterSource: planAlterSource,
  dropSource: planDropSource,
  createView: planCreateView,
  dropView: planDropView,
  createType: planCreateType,
  dropType: planDropType,
  controlQuery: planControlQuery,
}

/** A statement that changes the catalog. */
export type CatalogStatement = StatementOf<keyof typeof planners>

export const changesCatalog = (statement: Statement): statement is CatalogStatement =>
  Object.hasOwn(planners, statement.kind)

/** Validates a statement and describes its effects, without having any. Throws `SqlError`. */
export async function planStatement(
  statement: CatalogStatement,
  catalog: Catalog,
  environment: Environment,
): Promise<StatementPlan> {
  try {
    const plan = await planners[statement.kind](statement as never, catalog, environment)
    if (statement.kind === 'controlQuery') return plan
    const warned = withWarnings(plan, catalog, environment)
    const checked = await withSideTopics(withPolicies(warned, catalog, environment), environment)
    return await withWidenedQueries(checked, catalog, environment)
  } catch (error) {
    if (error instanceof SqlError) error.at ??= statement.at
    throw error
  }
}

/** Dropping a stream or table terminates the query that defines it. */
function planDropSource(statement: StatementOf<'dropSource'>, catalog: Catalog): StatementPlan {
  const { name, at } = statement.source
  if (statement.ifExists && !catalog.sources.has(name))
    return { message: `${name} does not exist`, command: undefined }
  const source = findOfKind(catalog, statement)
  checkUnusedByViews(catalog, 'sources', statement.source)
  const { topic } = source
  const own = definingQuery(catalog, name)
  const others = [...catalog.sources.values()].filter((other) => other !== source)
  const rejectIfAny = (users: readonly string[], subject: string, hint: string) => {
    if (users.length > 0)
      throw new SqlError('IN_USE', `${subject} is used by ${users.join(', ')}`, { at, hint })
  }
  const derived = others.filter(({ derivedFrom }) => derivedFrom.includes(name))
  rejectIfAny(
    derived.map((other) => other.name),
    titleOf(source),
    'Drop those first.',
  )
  const queries = [...catalog.queries.values()].filter(
    (query) => query !== own && [query.sink, ...query.sources].some((used) => used?.name === name),
  )
  rejectIfAny(
    queries.map(({ id }) => id),
    titleOf(source),
    'Terminate those queries first.',
  )
  const command = {
    sources: [[name, null]],
    queries: own ? [[own.id, null] as const] : [],
  } as const
  const plan = { message: `${titleOf(source)} (topic: ${topic}) was dropped`, command }
  if (!statement.deleteTopic) return plan
  if (source.isReadOnly)
    throw new SqlError('READ_ONLY', `The topic of ${name} is read-only`, { at })
  const sharing = others.filter((other) => other.topic === topic)
  rejectIfAny(
    sharing.map((other) => other.name),
    `Topic ${topic}`,
    'Drop those first, or omit DELETE TOPIC.',
  )
  const deleteSubjects = Object.entries({ key: source.keyFormat, value: source.valueFormat })
    .filter(([, format]) => usesRegistry(format))
    .map(([side]) => `${topic}-${side}`)
  return { ...plan, deleteTopic: topic, deleteSubjects }
}

function planCreateType(statement: StatementOf<'createType'>, { types }: Catalog): StatementPlan {
  const { name, at } = statement.name
  if (name.length > maxTypeNameLength) {
    const message = `The name of a type must have <= ${maxTypeNameLength} characters, got ${name.length}`
    throw new SqlError('LIMIT_EXCEEDED', message, { at })
  }
  if (types.has(name) || isBuiltInType(name)) {
    const message = `Type ${name} already exists`
    if (statement.ifNotExists) return { message, command: undefined }
    throw new SqlError('ALREADY_EXISTS', message, { at })
  }
  const type = resolveType(statement.type, types)
  return {
    message: `Type ${name} created`,
    command: { types: [[name, type]] },
  }
}

function planDropType(
  { name: { name, at }, ifExists }: StatementOf<'dropType'>,
  catalog: Catalog,
): StatementPlan {
  checkUnusedByViews(catalog, 'types', { name, at })
  if (catalog.types.has(name))
    return { message: `Type ${name} dropped`, command: { types: [[name, null]] } }
  const message = `Type ${name} does not exist`
  if (ifExists) return { message, command: undefined }
  throw new SqlError('UNKNOWN_TYPE', message, { at })
}

function planControlQuery(
  statement: StatementOf<'controlQuery'>,
  catalog: Catalog,
  environment: Environment,
): StatementPlan | Promise<StatementPlan> {
  if (statement.properties?.length) return planResume(statement, catalog, environment)
  const { action, query: name } = statement
  const named = name && findQuery(catalog, name)
  if (named !== undefined && named.sink === undefined && action === 'TERMINATE') {
    const hint = 'It ends when its table is dropped.'
    throw new SqlError('IN_USE', `Query ${named.id} maintains a source table`, {
      at: name?.at,
      hint,
    })
  }
  const queries = (named ? [named] : [...catalog.queries.values()])
    .filter(({ sink }) => sink !== undefined || action !== 'TERMINATE')
    .map(
      (query) =>
        [
          query.id,
          action === 'TERMINATE'
            ? null
            : { ...query, isPaused: action === 'PAUSE', drain: undefined },
        ] as const,
    )
  const outcome = { TERMINATE: 'terminated', PAUSE: 'paused', RESUME: 'resumed' }[action]
  return {
    message: `${named ? 'Query' : 'Queries'} ${outcome}.`,
    command: { queries },
    queryId: named?.id,
  }
}
