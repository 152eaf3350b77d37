import { pluralize } from '@naru/base'
import { describeEach, escapeLine, jsonItem, parts, styled, table, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import {
  formatPartition,
  type GroupMemberView,
  type GroupView,
  type PartitionLag,
} from '@naru/client'
import { requireGroup } from '../cluster/require-group.ts'
import { view as memberView } from './group-members.ts'

type Partition = PartitionLag & { readonly member: GroupMemberView | undefined }

interface GroupDescription extends GroupView {
  readonly partitions: readonly Partition[]
}

const partitionView: View<Partition> = {
  kind: 'GroupPartition',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'committed', type: 'int64', value: ({ committed }) => committed },
    { name: 'end', type: 'int64', value: ({ end }) => end },
    { name: 'lag', type: 'int64', value: ({ lag }) => lag },
    { name: 'deleted', type: 'int64', in: 'json', value: deletedCountOf },
    { name: 'client', type: 'string', value: ({ member }) => member?.clientId },
    { name: 'host', type: 'string', value: ({ member }) => member?.host },
    { name: 'member', type: 'string', in: 'wide', value: ({ member }) => member?.memberId },
  ],
}

const view: View<GroupDescription> = {
  kind: 'GroupDescription',
  name: ({ groupId }) => groupId,
  parts: parts('partitions', partitionView, ({ partitions }) => partitions),
  fields: [
    { name: 'group', type: 'string', value: ({ groupId }) => groupId },
    { name: 'type', type: 'string', value: ({ type }) => type },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'assignor', type: 'string', value: ({ assignor }) => assignor },
    { name: 'epoch', type: 'int32', value: ({ epoch }) => epoch },
    { name: 'coordinator', type: 'int32', value: ({ coordinator }) => coordinator },
    {
      name: 'members',
      type: 'object[]',
      in: 'json',
      value: ({ members }) => members.map((row) => jsonItem(memberView, row)),
    },
  ],
}

export const command = clientCommand('describe', view)
  .description('show the committed offset, lag and owner of each partition')
  .argument('<group...>')
  .addHelpText(
    'after',
    examples('naru group describe billing', 'naru group describe billing --format json'),
  )

command.action((groups, options) =>
  describeEach({ view, options }, groups, (group) => {
    const { format } = options
    const operation = `describe group ${group}`
    return withClient(options, operation, async (client) => {
      const groupView = await requireGroup(client, group, operation)
      const owners = new Map(
        groupView.members.flatMap((member) =>
          member.assigned.map((entry) => [formatPartition(entry), member]),
        ),
      )
      const lags = await client.admin.groups.lagOf(groupView)
      const partitions = lags.map((entry) => ({
        ...entry,
        member: owners.get(formatPartition(entry)),
      }))
      const description = { ...groupView, partitions }
      const text = () =>
        [
          formatHeader(description),
          ...formatGaps(description),
          '',
          table(partitionView, partitions, format),
        ].join('\n')
      return { rows: [description], text }
    })
  }),
)

/** Unknown, like the lag, while the partition has no leader. */
function deletedCountOf({ deleted, lag }: PartitionLag): bigint | undefined {
  return lag === undefined ? deleted : (deleted ?? 0n)
}

/** The deleted offsets of a share group are not one range; `naru queue describe` reports them. */
function formatGaps({ type, partitions }: GroupDescription): string[] {
  return partitions.flatMap((entry) => {
    const { committed, deleted } = entry
    if (type === 'share' || committed === undefined || deleted === undefined) return []
    const text =
      deleted === 1n
        ? `offset ${committed} (a record or a transaction marker) was deleted before the group committed it`
        : `${deleted} offsets (${committed} to ${committed + deleted - 1n}) were deleted before the group committed them`
    return styled('yellow', `${formatPartition(entry)}: ${text}`)
  })
}

function formatHeader({
  groupId,
  type,
  state,
  members,
  assignor,
  coordinator,
}: GroupDescription): string {
  const assignors = assignor === '' ? [] : [escapeLine(assignor)]
  const size = pluralize(members.length, 'member')
  const attributes = [
    `${escapeLine(type)} group`,
    state,
    size,
    ...assignors,
    `coordinator ${coordinator}`,
  ]
  return [styled('bold', groupId), ...attributes].join(' · ')
}
