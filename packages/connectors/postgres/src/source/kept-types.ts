/**
 * Some of Debezium's default types cannot hold every value of their column, so new topics get
 * others. A topic that exists keeps those that its consumers know.
 */
import { changeTopic, parseState, revisionOf } from '@naru/relational'
import type { SourceContext } from './source-config.ts'

/** Whether the events of a column have had a semantic type, or arrays of it. */
export type HasHad = (column: string, type: string) => boolean

/** The answers stay the same for a task's run, because its descriptions of a table must agree. */
const answers = new WeakMap<SourceContext, Map<string, Promise<HasHad>>>()

export function keptTypes(context: SourceContext, table: string): Promise<HasHad> {
  const byTable = answers.getOrInsertComputed(context, () => new Map())
  return byTable.getOrInsertComputed(table, async () =>
    warningOfBits(context, table, await readKeptTypes(context, table)),
  )
}

/** Debezium's type has no length. It is logged once for each `varbit` column that keeps it. */
function warningOfBits({ logger }: SourceContext, table: string, hasHad: HasHad): HasHad {
  const logged = new Set<string>()
  return (column, type) => {
    const isKept = hasHad(column, type)
    if (isKept && type === 'io.debezium.data.Bits' && !logged.has(column)) {
      logged.add(column)
      const hint = 'To get strings, rename the column or reset the offsets.'
      logger.warn('leading-zeros-dropped', { table, column, hint })
    }
    return isKept
  }
}

async function readKeptTypes(context: SourceContext, table: string): Promise<HasHad> {
  const { config } = context
  const offset = await context.offset({ server: config['topic.prefix'], table })
  const columns = offset && parseState(table, offset).shape?.columns
  if (columns !== undefined) {
    return (column, type) => columns.some((it) => it.name === column && it.type.startsWith(type))
  }
  // Debezium stores no shapes, and its records have no table version.
  const records = await context.lastRecords?.(changeTopic(config, table))
  const isDebeziums = records?.every((record) => revisionOf(record) === undefined) === true
  return () => isDebeziums
}
