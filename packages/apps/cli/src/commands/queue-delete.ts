import { pluralize } from '@naru/base'
import {
  changeEach,
  confirm,
  planLine,
  shellWord,
  successLine,
  usageError,
  type View,
  warn,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  ifExistsOption,
  yesOption,
} from '@naru/cli-kit/program'
import type { QueueDepth } from '@naru/client'
import { queueType } from '../cluster/resource-types.ts'
import { configKeys, findConfigs, type QueueConfigs } from '../queues/queue-configs.ts'
import { formatFailed, type QueueStatus, statusOf } from '../queues/queue-status.ts'
import { backlogOf, depthFields } from '../queues/queue-view.ts'
import { requireQueue } from '../queues/require-queue.ts'

interface Deletion extends QueueDepth {
  readonly group: string
  readonly topics: readonly string[]
}

const view: View<Deletion> = {
  kind: 'QueueDeletion',
  name: ({ group }) => group,
  fields: [
    { name: 'group', type: 'string', value: ({ group }) => group },
    { name: 'topics', type: 'string[]', value: ({ topics }) => topics },
    ...depthFields,
  ],
}

export const command = clientCommand('delete', view)
  .description(
    'delete empty queues, or their state in one topic; records, failed jobs and configs remain',
  )
  .argument('<group...>')
  .option('--topic <topic>', 'delete only the state in this topic')
  .addOption(ifExistsOption(queueType))
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    examples(
      'naru queue delete mailers --dry-run',
      'naru queue delete mailers --topic faxes --yes',
    ),
  )

command.action((names, options) =>
  changeEach({ type: queueType, view, options }, names, (group) => {
    const { topic, dryRun: isDryRun = false } = options
    const target =
      topic === undefined ? `queue ${group}` : `the state of queue ${group} in ${topic}`
    const operation = `delete ${target}`
    return withClient(options, operation, async (client) => {
      const queue = await requireQueue(client, group, operation)
      const partitions = queue.partitions.filter((entry) => entry.topic === (topic ?? entry.topic))
      if (topic !== undefined && partitions.length === 0) {
        const hint = `\`naru queue describe ${shellWord(group)}\` shows its topics`
        throw usageError(`Cannot ${operation}: the queue has no start offsets there`, hint)
      }
      const { queues } = client.admin
      // Both deletions require an empty group.
      await queues.delete(group, { dryRun: true })
      const backlog = backlogOf({ partitions })
      const unfinished = backlog.depth === undefined ? 0n : backlog.depth + backlog.delayed
      const subject = unfinished
        ? `${target} · ${pluralize(Number(unfinished), 'unfinished record')}`
        : target
      const topics = [...new Set(partitions.map((entry) => entry.topic))]
      const configs = await findConfigs(client, group)
      const status = await statusOf(client, group, configs)
      if (topics.length > 0) warn(restartWarning(group, topics, configs))
      for (const warning of remainsOf(group, status)) warn(warning)
      const prompt = 'Type the name of the queue to confirm:'
      await confirm(options, `delete ${subject}`, { expectedInput: group, prompt })
      if (!isDryRun)
        await (topic === undefined ? queues.delete(group) : queues.deleteOffsets(group, [topic]))
      const text = () =>
        isDryRun ? planLine(`delete ${subject}`) : successLine(`deleted ${subject}`)
      return { rows: [{ group, topics, ...backlog }], text }
    })
  }),
)

/** The queue's state is the only record of which jobs are finished. */
function restartWarning(
  group: string,
  topics: readonly string[],
  configs: QueueConfigs | undefined,
) {
  const names = topics.join(', ')
  if (configs?.overrides[configKeys.offsetReset] === 'latest')
    return `The next worker of ${group} starts at the end of ${names}, so unfinished jobs would never run`
  return `Finished jobs would run again: they remain in ${names}, where the next worker of ${group} can start over. To drop the backlog instead, run \`naru queue seek ${shellWord(group)} --to latest\``
}

function remainsOf(group: string, { failed, isPaused }: QueueStatus): string[] {
  const name = shellWord(group)
  return [
    failed !== undefined &&
      failed.count > 0 &&
      `Failed jobs remain in ${failed.topic}: ${formatFailed(failed)}. \`naru queue failed ${name}\` lists them, but a redrive needs a queue that reads their topics`,
    isPaused === true &&
      `The configs remain, so ${group} stays paused until \`naru queue resume ${name}\``,
  ].filter((warning) => warning !== false)
}
