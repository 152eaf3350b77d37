import { pluralize } from '@naru/base'
import { confirm, planLine, printRows, successLine, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, yesOption } from '@naru/cli-kit/program'
import { formatPartition, type OffsetRange, type StorageRepair } from '@naru/client'
import { parsePartition } from '../cluster/partition-name.ts'

const view: View<StorageRepair> = {
  kind: 'StorageRepair',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'objects', type: 'int32', value: ({ objectCount }) => objectCount },
    { name: 'reuploaded', type: 'string[]', value: (it) => it.reuploaded.map(formatRange) },
    { name: 'skipped', type: 'string[]', value: (it) => it.skipped.map(formatRange) },
  ],
}

export const command = clientCommand('repair', view)
  .description('replace the lost objects of a tiered partition, and skip records that have no copy')
  .argument('<topic:partition>', 'such as orders:0', parsePartition)
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples('naru storage repair orders:0 --dry-run', 'naru storage repair orders:0'),
  )

command.action((partition, options) => {
  const { format, dryRun: isDryRun = false } = options
  const name = formatPartition(partition)
  return withClient(options, `repair partition ${name}`, async ({ admin: { storage } }) => {
    const planned = await storage.repair(partition, { validateOnly: true })
    const plan = `replace ${describe(planned)}`
    if (planned.skipped.length > 0)
      await confirm(options, plan, { expectedInput: name, prompt: `Type "${name}" to continue:` })
    const repair = isDryRun ? planned : await storage.repair(partition, { skip: planned.skipped })
    const text = () => (isDryRun ? planLine(plan) : successLine(`replaced ${describe(repair)}`))
    await printRows(view, [repair], { format, text, document: { applied: !isDryRun } })
  })
})

function describe(repair: StorageRepair): string {
  const { objectCount, skipped } = repair
  const loss = skipped.length > 0 ? `offsets ${skipped.map(formatRange).join(', ')}` : 'no records'
  return `${pluralize(objectCount, 'lost object')} of ${formatPartition(repair)}, giving up ${loss}`
}

function formatRange({ startOffset, endOffset }: OffsetRange): string {
  return `${startOffset} to ${endOffset - 1n}`
}
