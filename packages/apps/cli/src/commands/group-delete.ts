import { pluralize } from '@naru/base'
import { changeEach, confirm, planLine, shellWord, successLine, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  ifExistsOption,
  yesOption,
} from '@naru/cli-kit/program'
import { rejectShareGroup, requireGroup } from '../cluster/require-group.ts'
import { groupType } from '../cluster/resource-types.ts'

interface Deletion {
  readonly group: string
  /** Number of partitions with a committed offset. */
  readonly offsets: number
}

const view: View<Deletion> = {
  kind: 'GroupDeletion',
  name: ({ group }) => group,
  fields: [
    { name: 'group', type: 'string', value: ({ group }) => group },
    { name: 'offsets', type: 'int32', value: ({ offsets }) => offsets },
  ],
}

export const command = clientCommand('delete', view)
  .description('delete empty groups and their offsets')
  .argument('<group...>')
  .addOption(ifExistsOption(groupType))
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples('naru group delete billing --dry-run', 'naru group delete billing --yes'),
  )

command.action((names, options) =>
  changeEach({ type: groupType, view, options }, names, (group) => {
    const { dryRun: isDryRun = false } = options
    const operation = `delete group ${group}`
    return withClient(options, operation, async (client) => {
      const described = await requireGroup(client, group, operation)
      rejectShareGroup(described, operation, `Use \`naru queue delete ${shellWord(group)}\``)
      const { groups } = client.admin
      const offsets = (await groups.offsets(group)).length
      const subject = `${group} · offsets in ${pluralize(offsets, 'partition')}`
      const plan = `${operation} and its committed offsets for ${pluralize(offsets, 'partition')}`
      const confirmation = {
        expectedInput: group,
        prompt: 'Type the name of the group to delete it:',
      }
      await confirm(options, plan, confirmation)
      if (!isDryRun) await groups.delete(group)
      const text = () =>
        isDryRun ? planLine(`delete ${subject}`) : successLine(`deleted ${subject}`)
      return { rows: [{ group, offsets }], text }
    })
  }),
)
