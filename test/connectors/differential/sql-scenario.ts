/** Generates the scenario of a table, for PostgreSQL or MySQL. */
import { migration } from './sql-migrations.ts'
import { scratchSteps } from './sql-scratch.ts'
import type { Column, SqlTable, Step } from './sql-table.ts'
import { transaction } from './sql-writes.ts'
import { phaseCount } from './subject.ts'

export interface SqlScenario {
  readonly phases: readonly (readonly Step[])[]
  /** Each column, as it was after each step. */
  readonly pastColumns: readonly Column[]
}

/** Leaves `table` in its last state. */
export function sqlScenario(table: SqlTable): SqlScenario {
  const { choices, dialect } = table
  const pastColumns: Column[] = []
  const remembering = (steps: Step[]) => {
    pastColumns.push(...table.copied.map((column) => ({ ...column })))
    return steps
  }
  // A reload hides every earlier fault, so many scenarios have few migrations.
  const migrationProbability = choices.pick([0.05, 0.15, 0.3, 0.5])
  const steps = (min: number, max: number, mayMigrate: boolean) =>
    choices
      .times(min, max, () => {
        if (choices.uses('noise', 0.05)) return [dialect.noise(choices)]
        if (choices.uses('scratch table', 0.05)) return scratchSteps(table)
        const isMigration = mayMigrate && choices.chance(migrationProbability)
        return isMigration ? remembering(migration(table)) : [transaction(table)]
      })
      .flat()
  // A copy that was made by hand must fit the table until the sink has seen a row.
  const hasCopy = table.createCopy !== undefined
  const first = remembering([table.create(), ...choices.times(0, 3, () => [table.insert()])])
  const racing = [...steps(1, 2, !hasCopy), ...(hasCopy ? [[table.insert()]] : [])]
  const later = steps(3, 10, true)
  if (table.keyKind !== 'none' && choices.uses('migration at the end', 0.3))
    later.push(...remembering(migration(table)))
  // Each fault ends some scenarios, and may fall between the statements of a migration.
  const count = 1 + choices.below(phaseCount - 2)
  const cuts = choices.times(count - 1, count - 1, () => choices.below(later.length))
  const bounds = [0, ...cuts.sort((a, b) => a - b)]
  const phases = [first, racing, ...bounds.map((start, at) => later.slice(start, bounds[at + 1]))]
  return { phases, pastColumns }
}
