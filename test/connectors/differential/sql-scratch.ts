/** The tables that people and tools create beside an application's, which the connectors match. */
import { settingsOf } from './settings.ts'
import type { SqlTable, Step } from './sql-table.ts'

/** The copy of such a table may be set aside, but must not stop those of other tables. */
export const scratchPattern = 'scratch_\\d+_\\d+'

export const scratchName = (table: SqlTable) =>
  `scratch_${table.choices.seed}_${table.nextSerial()}`

/** With a publication of all tables, PostgreSQL rejects these, as the reference says. */
export const mayUpdateKeyless = ({ choices, dialect }: SqlTable) =>
  !(dialect.omitsUnchanged && settingsOf(choices.seed).publishesAllTables)

/**
 * Whether a published table can be updated after it has lost its key. An identity that the source
 * sets does not count, because the scenario does not wait for it.
 */
export const maySurviveWithoutKey = (table: SqlTable) =>
  mayUpdateKeyless(table) && (table.hasFullIdentity || settingsOf(table.choices.seed).isGuarded)

export function scratchSteps(table: SqlTable): Step[] {
  const name = scratchName(table)
  const definition = table.choices.oneOf({
    'backup table': `AS SELECT n FROM ${table.id}`,
    'keyless table': '(n integer)',
    'table with only a unique index': '(n integer UNIQUE)',
    // PostgreSQL cannot copy a column that has the name of a system column.
    'keyed scratch table': table.dialect.omitsUnchanged
      ? '(n integer PRIMARY KEY)'
      : '(n integer PRIMARY KEY, xmin integer)',
  })
  const changes = [`UPDATE ${name} SET n = -3 WHERE n = -1`, `DELETE FROM ${name} WHERE n = -2`]
  return [
    [`DROP TABLE IF EXISTS ${name}`, `CREATE TABLE ${name} ${definition}`],
    [`INSERT INTO ${name} (n) VALUES (-1), (-2)`],
    mayUpdateKeyless(table) ? changes : [],
    table.choices.chance(0.5) ? [`DROP TABLE ${name}`] : [],
  ]
}
