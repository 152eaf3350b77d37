import { slot, type Typed } from '../analyzer/typed.ts'
import type { Decisions } from '../catalog/decisions.ts'
import { type Source, systemColumns } from '../catalog/source.ts'
import { sourceStep } from './from-clause.ts'
import { type ProjectStep, project } from './steps.ts'

/** The plan that keeps a source table queryable. */
export function sourceTablePlan(table: Source, decisions: Decisions): ProjectStep {
  const input = sourceStep(table, false, decisions)
  const columns = table.columns.flatMap(({ name, type, role }, index): Typed[] => {
    const syntax = {
      kind: 'column',
      source: undefined,
      name,
      operands: [],
      at: { start: 0, end: 0 },
    } as const
    return role === 'key' ? [] : [slot(systemColumns.length + index, { type, syntax })]
  })
  return project(input, columns)
}
