import { formatRate, pluralize } from '@naru/base'
import {
  describeEach,
  escapeLine,
  type Format,
  jsonItem,
  parts,
  shellWord,
  styled,
  table,
  type View,
  warn,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import { formatPartition, type QueuePartition, type QueueView } from '@naru/client'
import { deadLetterWarning } from '../queues/config-warnings.ts'
import { findConfigs } from '../queues/queue-configs.ts'
import { formatFailed, type QueueStatus, statusOf } from '../queues/queue-status.ts'
import {
  ageField,
  backlogOf,
  depthFields,
  formatDelayed,
  readableTable,
  statusFields,
} from '../queues/queue-view.ts'
import { requireQueue } from '../queues/require-queue.ts'
import { view as memberView } from './group-members.ts'

type Partition = QueuePartition & { readonly members: number }

interface Description extends QueueView, QueueStatus, ReturnType<typeof backlogOf> {
  readonly partitions: readonly Partition[]
  /** The group's overrides. Undefined if the user may not describe them. */
  readonly configs: Readonly<Record<string, string | null>> | undefined
}

const partitionView: View<Partition> = {
  kind: 'QueuePartition',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'start', type: 'int64', value: ({ startOffset }) => startOffset },
    { name: 'end', type: 'int64', value: ({ endOffset }) => endOffset },
    ...depthFields,
    ageField,
    { name: 'deleted', type: 'int64', in: 'json', value: ({ deleted }) => deleted },
    { name: 'members', type: 'int32', value: ({ members }) => members },
  ],
}

const view: View<Description> = {
  kind: 'QueueDescription',
  name: ({ groupId }) => groupId,
  parts: parts('partitions', partitionView, ({ partitions }) => partitions),
  fields: [
    { name: 'group', type: 'string', value: ({ groupId }) => groupId },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'coordinator', type: 'int32', value: ({ coordinator }) => coordinator },
    ...depthFields,
    ageField,
    ...statusFields,
    { name: 'deleted', type: 'int64', value: deletedCountOf },
    { name: 'configs', type: 'object', in: 'json', value: ({ configs }) => configs },
    {
      name: 'members',
      type: 'object[]',
      in: 'json',
      value: ({ members }) => members.map((row) => jsonItem(memberView, row)),
    },
  ],
}

export const command = clientCommand('describe', view)
  .description('show the depth and age of each partition, the members and the configs')
  .argument('<group...>')
  .addHelpText(
    'after',
    examples('naru queue describe mailers', 'naru queue describe mailers --format json'),
  )

command.action((groups, options) =>
  describeEach({ view, options }, groups, (group) => {
    const { format } = options
    const operation = `describe queue ${group}`
    return withClient(options, operation, async (client) => {
      const queue = await requireQueue(client, group, operation)
      const assigned = queue.members.flatMap((member) => member.assigned)
      const readers = Map.groupBy(assigned, formatPartition)
      const partitions = queue.partitions.map((entry) => {
        return { ...entry, members: readers.get(formatPartition(entry))?.length ?? 0 }
      })
      const configs = await findConfigs(client, group)
      const warning = configs
        ? await deadLetterWarning(client, queue, configs)
        : `The configs are omitted: they require DESCRIBE_CONFIGS on group ${group}`
      if (warning) warn(warning)
      const status = await statusOf(client, group, configs)
      if (status.isPaused)
        warn(`The queue is paused; run \`naru queue resume ${shellWord(group)}\``)
      const description = {
        ...queue,
        ...backlogOf(queue),
        ...status,
        partitions,
        configs: configs?.overrides,
      }
      return { rows: [description], text: () => formatText(description, format) }
    })
  }),
)

function deletedCountOf({ partitions }: QueueView): bigint {
  return partitions.reduce((sum, { deleted }) => sum + deleted, 0n)
}

function formatText(description: Description, format: Format): string {
  const { groupId, state, members, depth, coordinator, partitions, configs = {} } = description
  const { isPaused, maxPerS, failed } = description
  const deleted = deletedCountOf(description)
  const header = [
    styled('bold', groupId),
    isPaused ? styled('yellow', 'Paused') : escapeLine(state),
    pluralize(members.length, 'member'),
    `depth ${depth ?? 'unknown'}`,
    `${formatDelayed(description)} delayed`,
    ...(failed ? [`${formatFailed(failed)} failed`] : []),
    ...(deleted > 0n ? [styled('yellow', `${deleted} deleted unfinished`)] : []),
    ...(maxPerS ? [`limit ${formatRate(maxPerS)}`] : []),
    `coordinator ${coordinator}`,
  ]
  const configLines = Object.entries(configs).map(([key, value]) => `${key}=${value}`)
  return [
    `${header.join(' · ')}\n`,
    readableTable(partitionView, partitions, format),
    members.length > 0 ? table(memberView, members, format) : '',
    configLines
      .sort()
      .map((line) => `${escapeLine(line)}\n`)
      .join(''),
  ]
    .filter((block) => block !== '')
    .join('\n')
}
