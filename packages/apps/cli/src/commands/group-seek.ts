import { printRows, successLine, usageError, type View } from '@naru/cli-kit'
import { type ChangeOptions, requireTopic, withClient } from '@naru/cli-kit/client'
import { formatPartition, type OffsetReset, type Position, type TopicSelection } from '@naru/client'

export const view: View<OffsetReset> = {
  kind: 'GroupSeek',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'before', type: 'int64', value: ({ before }) => before },
    { name: 'after', type: 'int64', value: ({ after }) => after },
  ],
}

export interface SeekOptions extends ChangeOptions {
  readonly to: Position
  readonly topic?: readonly TopicSelection[]
}

export function run(group: string, options: SeekOptions): Promise<void> {
  const { format, to, topic: topics, dryRun = false } = options
  const operation = `reset offsets of group ${group}`
  return withClient(options, operation, async (client) => {
    for (const { topic } of topics ?? []) await requireTopic(client, topic, operation)
    const { groups } = client.admin
    const plan = await groups.resetOffsets(group, { to, ...(topics && { topics }) }, { dryRun })
    if (plan.length === 0) {
      const hint = 'Specify the topics with --topic'
      throw usageError(`Cannot ${operation}: the group has no committed offsets`, hint)
    }
    const document = { applied: !dryRun }
    await printRows(view, plan, { format, document, text: () => formatText(group, plan, dryRun) })
  })
}

function formatText(group: string, plan: readonly OffsetReset[], isDryRun: boolean): string {
  const rows = plan.map(
    (entry) => `  ${formatPartition(entry)}  ${entry.before ?? '-'} → ${entry.after}\n`,
  )
  return [
    isDryRun ? `would reset offsets of ${group}\n` : successLine(`reset offsets of ${group}`),
    ...rows,
  ].join('')
}
