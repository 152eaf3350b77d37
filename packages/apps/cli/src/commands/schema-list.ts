import { printRows } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { withRegistry } from '../schemas/registry-connection.ts'
import { schemaCommand } from '../schemas/registry-options.ts'
import { versionView } from '../schemas/version-view.ts'

export const command = schemaCommand('list', versionView)
  .description('list subjects, or the versions of one subject')
  .argument('[subject]')
  .option('--deleted', 'include soft-deleted versions')
  .addHelpText('after', examples('naru schema list', 'naru schema list orders-value --deleted'))

/** Lists the versions of one subject, or the latest version of every subject. */
command.action((subject, options) => {
  return withRegistry(options, 'list schemas', async (registry) => {
    const rows = []
    for (const name of subject === undefined ? await registry.listSubjects(options) : [subject]) {
      const versions = await registry.listVersions(name, options)
      for (const version of subject === undefined ? versions.slice(-1) : versions) {
        rows.push(await registry.getVersion(name, version, options))
      }
    }
    await printRows(versionView, rows, options)
  })
})
