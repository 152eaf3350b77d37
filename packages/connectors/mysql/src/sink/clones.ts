/**
 * Creates an empty *clone* of a sink's table, and later swaps it in. When a source sends a table
 * again with new columns, the sink fills a clone so that readers never see it half done (see
 * load-table.ts in `@naru/relational`). MySQL has no transactional DDL, but RENAME TABLE is atomic.
 */
import type { SinkDatabase, TableName } from '@naru/relational'
import { quote, type Session } from '../connection.ts'

/**
 * Finds triggers and foreign keys, which a swap would lose: CREATE TABLE LIKE omits them, and
 * RENAME TABLE leaves them with the former table.
 */
const attachmentsQuery = `
  SELECT 1 FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = ? AND EVENT_OBJECT_TABLE = ?
  UNION ALL SELECT 1 FROM information_schema.REFERENTIAL_CONSTRAINTS
  WHERE CONSTRAINT_SCHEMA = ? AND TABLE_NAME = ?
    OR UNIQUE_CONSTRAINT_SCHEMA = ? AND REFERENCED_TABLE_NAME = ?`

export function clonesOf(query: Session['query']): Pick<SinkDatabase, 'cloning' | 'swapping'> {
  return {
    cloning: (table, model, key) =>
      key === undefined
        ? `CREATE TABLE ${table} LIKE ${model}`
        : `CREATE TABLE ${table} (PRIMARY KEY (${key})) SELECT ${key} FROM ${model} LIMIT 0`,
    swapping: {
      isPossible: (table) => isSwappable(query, table),
      async swap(table, clone, retired) {
        await query(`RENAME TABLE ${table} TO ${retired}, ${clone} TO ${table}`)
      },
    },
  }
}

async function isSwappable(query: Session['query'], { schema, name }: TableName) {
  const database = schema ?? String((await query('SELECT DATABASE() AS db'))[0]?.['db'])
  const privileges = (await query('SHOW GRANTS')).flatMap((row) => {
    const [, names = '', scope = ''] =
      /^GRANT (.+?) ON (.+?) TO /.exec(`${Object.values(row)}`) ?? []
    const applies = ['*.*', `${quote(database)}.*`].includes(scope.replaceAll('\\_', '_'))
    return applies ? names.split(', ') : []
  })
  // The catalog hides triggers from a user without TRIGGER.
  const isGranted = (it: string) => privileges.includes(it) || privileges.includes('ALL PRIVILEGES')
  if (!['CREATE', 'DROP', 'ALTER', 'TRIGGER'].every(isGranted)) return false
  const names = [database, name]
  return (await query(attachmentsQuery, [...names, ...names, ...names])).length === 0
}
