/** Plans statements for their caller. Those with expressions go to a thread. */
import type { Catalog } from '../../catalog/catalog.ts'
import type { Environment, StatementPlan } from '../../engine/plan.ts'
import { type CatalogStatement, planStatement } from '../../engine/plan-statement.ts'
import { SqlError } from '../../errors.ts'
import type { Statement } from '../../parser/ast.ts'
import type { Backend } from '../backend.ts'
import { authorize } from '../permissions.ts'
import type { Session } from '../session.ts'
import type { ResultOf } from '../threads/worker.ts'
import { callerEnvironment } from './environment.ts'

export function environmentOf(backend: Backend, { caller, properties }: Session): Environment {
  return callerEnvironment(backend, {
    headers: caller.headers,
    properties,
    authorize: (topic) => authorize(caller, { DESCRIBE: [topic] }),
  })
}

export function planAsCaller(
  backend: Backend,
  statement: CatalogStatement,
  catalog: Catalog,
  session: Session,
): Promise<StatementPlan> {
  return ['createAsSelect', 'insertSelect', 'createView'].includes(statement.kind)
    ? runStatementJob(backend, 'planQuery', statement, catalog, session)
    : planStatement(statement, catalog, environmentOf(backend, session))
}

export async function runStatementJob<
  Name extends 'planQuery' | 'explainSelect' | 'viewColumns' | 'evaluateValues',
>(
  { threads }: Backend,
  name: Name,
  { text, at }: Pick<Statement, 'text' | 'at'>,
  catalog: Catalog,
  { caller, properties }: Session,
): Promise<ResultOf<Name>> {
  const denials: unknown[] = []
  const onData = (topic: string) =>
    authorize(caller, { DESCRIBE: [topic] }).catch((error) => {
      denials.push(error)
      throw error
    })
  const job = { text, properties, headers: caller.headers }
  try {
    // The jobs have the same input and data.
    const result = await threads.runTransient((thread) =>
      thread.run(name as 'planQuery', job, { catalog, onData }),
    )
    if (denials.length === 0) return result as ResultOf<Name>
  } catch (error) {
    // The thread has only this statement of the script.
    if (error instanceof SqlError && error.at !== undefined)
      error.at = { start: at.start + error.at.start, end: at.start + error.at.end }
    if (denials.length === 0) throw error
  }
  throw denials[0]
}
