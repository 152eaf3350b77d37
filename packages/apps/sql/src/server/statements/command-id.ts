import type { CatalogStatement } from '../../engine/plan-statement.ts'
import { quoteName } from '../../types/sql-type.ts'

/** The path of the command's status: type, entity and action. */
export function commandIdOf(statement: CatalogStatement): string {
  const action = statement.kind.replace(/[A-Z].*/, '')
  if ('source' in statement)
    return `${statement.sourceKind.toLowerCase()}/${quoteName(statement.source.name)}/${action}`
  if ('target' in statement) return `stream/${quoteName(statement.target.name)}/create`
  if ('view' in statement) return `view/${quoteName(statement.view.name)}/${action}`
  if ('name' in statement) return `type/${quoteName(statement.name.name)}/${action}`
  return `${statement.action.toLowerCase()}/${statement.query?.name ?? 'ALL'}/execute`
}
