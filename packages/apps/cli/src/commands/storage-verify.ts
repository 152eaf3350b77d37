import { escapeLine, exitCodes, printRows, table, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import { formatPartition, type StorageVerification } from '@naru/client'

const nameOf = (row: StorageVerification) => (row.topic ? formatPartition(row) : '(metadata)')

const remedy =
  'Put back copies of the lost objects, or run naru storage repair TOPIC:PARTITION, which gives up only the lost records\n'

/**
 * Whether to suggest `naru storage repair`, which helps only with damaged segments and pages. A
 * leader rewrites a damaged backup by itself, and a repair cannot work without the manifest.
 */
const hasLostRecords = ({ findings }: StorageVerification) =>
  findings.some(
    ({ kind, key }) => kind !== 'unreferenced' && /^logs\/.*\.(segment|page)$/.test(key),
  )

const view: View<StorageVerification> = {
  kind: 'StorageVerification',
  name: nameOf,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic || '(metadata)' },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'segments', type: 'int32', value: ({ segments }) => segments },
    { name: 'sizeBytes', type: 'int64', value: ({ sizeBytes }) => sizeBytes },
    { name: 'missing', type: 'int32', value: ({ missing }) => missing },
    { name: 'corrupt', type: 'int32', value: ({ corrupt }) => corrupt },
    { name: 'unreferenced', type: 'int32', value: ({ unreferenced }) => unreferenced },
    { name: 'findings', type: 'object[]', in: 'json', value: ({ findings }) => findings },
  ],
}

export const command = clientCommand('verify', view)
  .description('check the object store; exits with 1 if an object is missing or corrupt')
  .argument('[topic]')
  .option('--deep', 'also download all records and compare their checksums')
  .addHelpText('after', examples('naru storage verify', 'naru storage verify orders --deep'))

command.action(async (topic, options) => {
  const { format, deep = false } = options
  const rows = await withClient(options, 'verify the storage', (client) =>
    client.admin.storage.verify(topic, { deep }),
  )
  const healthy = rows.every(({ missing, corrupt }) => missing + corrupt === 0)
  const text = () => {
    if (rows.length === 0) return 'Nothing to verify\n'
    const lines = rows.flatMap((row) =>
      row.findings.map(({ reason }) => `${nameOf(row)}: ${escapeLine(reason)}\n`),
    )
    if (rows.some(hasLostRecords)) lines.push(remedy)
    return `${table(view, rows, format)}${lines.length > 0 ? '\n' : ''}${lines.join('')}`
  }
  await printRows(view, rows, { format, text, document: { healthy } })
  if (!healthy) process.exitCode = exitCodes.failed
})
