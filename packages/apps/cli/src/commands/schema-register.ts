import { printRows, successLine } from '@naru/cli-kit'
import { type SchemaCommandOptions, withRegistry } from '../schemas/registry-connection.ts'
import { readSchema, type SchemaFileOptions } from '../schemas/schema-file.ts'
import { versionView } from '../schemas/version-view.ts'

export const view = versionView

export async function run(
  subject: string,
  file: string,
  options: SchemaCommandOptions & SchemaFileOptions,
): Promise<void> {
  const schema = await readSchema(file, options)
  await withRegistry(options, `register a schema under ${subject}`, async (registry) => {
    await registry.register(subject, schema, options)
    const entry = await registry.lookup(subject, schema, options)
    const text = () =>
      successLine(`registered ${subject} · version ${entry.version} · id ${entry.id}`)
    await printRows(view, [entry], { format: options.format, text })
  })
}
