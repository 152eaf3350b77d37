/**
 * Notices that a hidden column was renamed: the schema of its table loses the column, and gains
 * another. That is all that a reader of change events can see. Their source knows which column is
 * which, and stops the table earlier (`SourceTaskContext.fieldVisibility`).
 */
import { ConnectError } from '@naru/connect-api'
import type { DataSchema } from '@naru/data'
import { fieldsAt, type Path } from './structs.ts'

/** Returns a function that throws at a schema with a new, unknown column in place of a path. */
export function renameCheck(
  subject: string,
  paths: readonly Path[],
  isKnown: (column: Path) => boolean,
): (schema: DataSchema) => void {
  /** By schema and path: the columns beside a hidden one, when its table last had it. */
  const siblings = new Map<string, readonly string[]>()
  return (schema) => {
    // Other schemas may be inferred from each record, and so change all the time.
    if (!/\.(Envelope|Value|Key)$/.test(schema.name ?? '')) return
    for (const path of paths) {
      const key = JSON.stringify([schema.name, path])
      const columns = fieldsAt(schema, path.slice(0, -1))
      if (columns.includes(path.at(-1) as string)) {
        siblings.set(key, columns)
        continue
      }
      const before = siblings.get(key) ?? columns
      const added = columns.filter(
        (name) => !before.includes(name) && !isKnown(path.with(-1, name)),
      )
      if (added.length > 0) {
        const names = added.map((name) => path.with(-1, name).join('.')).join(', ')
        throw new ConnectError(
          `${subject} has ${path.join('.')}, which ${schema.name} has lost while it gained ${names}`,
          {
            hint: 'If the column was renamed, hide its new name. Otherwise add that to naru.visible.fields',
          },
        )
      }
      siblings.delete(key)
    }
  }
}
