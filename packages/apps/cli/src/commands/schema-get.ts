import { printRows, usageError } from '@naru/cli-kit'
import { type SchemaCommandOptions, withRegistry } from '../schemas/registry-connection.ts'
import { versionView } from '../schemas/version-view.ts'

export const view = versionView

export function run(
  subject: string | undefined,
  version: number | undefined,
  options: SchemaCommandOptions & { readonly id?: number },
): Promise<void> {
  const { id, format } = options
  if ((subject === undefined) === (id === undefined))
    throw usageError('Specify either a subject or --id')
  return withRegistry(options, `get schema ${subject ?? id}`, async (registry) => {
    const entry =
      id === undefined
        ? await registry.getVersion(subject as string, version)
        : { ...(await registry.getSchema(id)), id }
    await printRows(view, [entry], { format, text: () => `${entry.schema.trimEnd()}\n` })
  })
}
