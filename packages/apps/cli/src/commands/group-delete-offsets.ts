import { pluralize } from '@naru/base'
import {
  confirm,
  planLine,
  printRows,
  shellWord,
  skipIfRequested,
  successLine,
  type View,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  ifExistsOption,
  yesOption,
} from '@naru/cli-kit/program'
import { type CommittedOffset, formatPartition, type TopicSelection } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrorByCode } from '@naru/model'
import { collectTopicSelections } from '../cluster/partition-name.ts'
import { rejectShareGroup, requireGroup } from '../cluster/require-group.ts'
import { groupType } from '../cluster/resource-types.ts'

const view: View<CommittedOffset> = {
  kind: 'GroupOffsetDeletion',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'offset', type: 'int64', value: ({ offset }) => offset },
  ],
}

export const command = clientCommand('delete-offsets', view)
  .description('delete committed offsets for topics that the group no longer subscribes to')
  .argument('<group>')
  .argument('<topic[:partition]...>', 'such as orders, or orders:0', collectTopicSelections)
  .addOption(ifExistsOption(groupType))
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples(
      'naru group delete-offsets billing orders --dry-run',
      'naru group delete-offsets billing orders:0 orders:1 --yes',
    ),
  )

command.action(async (group, topics, options) => {
  const { format, dryRun: isDryRun = false } = options
  const operation = `delete offsets of group ${group}`
  if (await skipIfRequested({ type: groupType, view, options }, group)) return
  return withClient(options, operation, async (client) => {
    const described = await requireGroup(client, group, operation)
    rejectShareGroup(
      described,
      operation,
      `Use \`naru queue delete ${shellWord(group)} --topic TOPIC\``,
    )
    const { groups } = client.admin
    const offsets = (await groups.offsets(group)).filter((entry) => isSelected(entry, topics))
    const subject = `the offsets of ${group} in ${pluralize(offsets.length, 'partition')}`
    if (!isDryRun && offsets.length > 0) {
      await confirm(options, `delete ${subject}`, {
        expectedInput: 'y',
        prompt: 'Delete them? (y/n)',
      })
      const outcomes = await groups.deleteOffsets(group, offsets)
      const failed = outcomes.find(({ errorCode }) => errorCode !== 0)
      if (failed !== undefined) {
        const kafka = kafkaErrorByCode(failed.errorCode)
        throw brokerError(kafka, `${operation} in ${formatPartition(failed)}`)
      }
    }
    const text = () =>
      isDryRun ? planLine(`delete ${subject}`) : successLine(`deleted ${subject}`)
    await printRows(view, offsets, { format, text, document: { applied: !isDryRun } })
  })
})

function isSelected(
  { topic, partition }: CommittedOffset,
  topics: readonly TopicSelection[],
): boolean {
  return topics.some(
    (selection) =>
      selection.topic === topic &&
      (selection.partitions?.some((entry) => entry.partition === partition) ?? true),
  )
}
