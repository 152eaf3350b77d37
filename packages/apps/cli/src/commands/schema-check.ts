import { Failure, printRows, successLine, type View } from '@naru/cli-kit'
import { type SchemaCommandOptions, withRegistry } from '../schemas/registry-connection.ts'
import { readSchema, type SchemaFileOptions } from '../schemas/schema-file.ts'

export const view: View<string> = {
  kind: 'SchemaCheck',
  name: (subject) => subject,
  fields: [{ name: 'subject', type: 'string', value: (subject) => subject }],
}

/** Fails unless the schema is compatible, so that it can gate a build. */
export async function run(
  subject: string,
  file: string,
  options: SchemaCommandOptions & SchemaFileOptions,
): Promise<void> {
  const schema = await readSchema(file, options)
  const { isCompatible, messages } = await withRegistry(options, `check ${file}`, (registry) =>
    registry.checkCompatibility(subject, schema, options),
  )
  if (!isCompatible) {
    const lines = [`The schema is incompatible with ${subject}`, ...messages]
    throw new Failure('INCOMPATIBLE_SCHEMA', lines.join('\n  '))
  }
  const text = () => successLine(`compatible with ${subject}`)
  await printRows(view, [subject], { format: options.format, text })
}
