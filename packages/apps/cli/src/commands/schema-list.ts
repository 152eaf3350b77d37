import { printRows } from '@naru/cli-kit'
import { type SchemaCommandOptions, withRegistry } from '../schemas/registry-connection.ts'
import { versionView } from '../schemas/version-view.ts'

export const view = versionView

/** Lists the versions of one subject, or the latest version of every subject. */
export function run(
  subject: string | undefined,
  options: SchemaCommandOptions & { readonly deleted?: boolean },
): Promise<void> {
  return withRegistry(options, 'list schemas', async (registry) => {
    const rows = []
    for (const name of subject === undefined ? await registry.listSubjects(options) : [subject]) {
      const versions = await registry.listVersions(name, options)
      for (const version of subject === undefined ? versions.slice(-1) : versions) {
        rows.push(await registry.getVersion(name, version, options))
      }
    }
    await printRows(view, rows, options)
  })
}
