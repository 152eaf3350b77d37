/** Reads and creates the secondary indexes of a sink's table. */
import type { SinkDatabase } from '@naru/relational'
import { quote, type Session } from '../connection.ts'

/** A line of SHOW CREATE TABLE. */
const indexLine = /^ {2}(?:(UNIQUE|FULLTEXT|SPATIAL) )?KEY `((?:[^`]|``)+)` (.+?),?$/gm

export function indexesOf(query: Session['query']): Pick<SinkDatabase, 'indexes' | 'indexing'> {
  return {
    async indexes({ schema, name }) {
      const table = (schema === undefined ? [name] : [schema, name]).map((it) => quote(it))
      const [shown] = await query(`SHOW CREATE TABLE ${table.join('.')}`)
      const lines = String(shown?.['Create Table'] ?? '').matchAll(indexLine)
      return Array.from(lines, ([, kind = '', index = '', definition = '']) => ({
        name: index.replaceAll('``', '`'),
        kind,
        definition,
      }))
    },
    indexing(table, { name, kind, definition }, present) {
      // An index of several columns outlives one of them, and then lacks it.
      if (present?.definition === definition) return undefined
      const removal = present === undefined ? '' : `DROP KEY ${quote(name)}, `
      return `ALTER TABLE ${table} ${removal}ADD ${kind} KEY ${quote(name)} ${definition}`
    },
  }
}
