import { printRows, shellWord, skipIfRequested, usageError, warn } from '@naru/cli-kit'
import { requireTopic, withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, ifExistsOption } from '@naru/cli-kit/program'
import type { Client } from '@naru/client'
import { collectTopicSelections } from '../cluster/partition-name.ts'
import { queueType } from '../cluster/resource-types.ts'
import { awaitsDefaults, configKeys, findConfigs } from '../queues/queue-configs.ts'
import { rejectOtherGroup } from '../queues/require-queue.ts'
import { position } from '../records/offset-range.ts'
import { formatResets, view as groupView, positions } from './group-seek.ts'

const view = { ...groupView, kind: 'QueueSeek' }

export const command = clientCommand('seek', view)
  .description('move the start offsets of an empty queue, and forget its delivery counts')
  .argument('<group>')
  .requiredOption('--to <position>', 'target position (see below)', position('--to'))
  .option(
    '--topic <topic[:partition]>',
    'topic or partition to reset; may be repeated (default: all with start offsets)',
    collectTopicSelections,
  )
  .addOption(ifExistsOption(queueType))
  .addOption(dryRunOption())
  .addHelpText(
    'after',
    `${positions}\n  All records from there on are delivered, even accepted ones.`,
  )
  .addHelpText(
    'after',
    examples(
      'naru queue seek mailers --to -1h --dry-run',
      'naru queue seek mailers --to earliest --topic emails',
      'naru queue seek mailers --to latest',
    ),
  )

command.action(async (group, options) => {
  const { format, to, topic: topics, dryRun = false } = options
  const operation = `reset offsets of queue ${group}`
  if (await skipIfRequested({ type: queueType, view, options }, group)) return
  return withClient(options, operation, async (client) => {
    await rejectOtherGroup(client, group, operation)
    for (const { topic } of topics ?? []) await requireTopic(client, topic, operation)
    const plan = await client.admin.queues.seek(
      group,
      { to, ...(topics && { topics }) },
      { dryRun },
    )
    if (plan.length === 0) {
      const hint = 'Specify the topics with --topic'
      throw usageError(`Cannot ${operation}: the queue has no start offsets`, hint)
    }
    const document = { applied: !dryRun }
    await printRows(view, plan, { format, document, text: () => formatResets(group, plan, dryRun) })
    if (!dryRun) await warnOfRetention(client, group)
  })
})

/**
 * Retention spares unfinished jobs only if the group has `naru.share.defaults=queue`. A group that
 * a seek has created lacks that config until its first worker joins, so the user is warned.
 */
async function warnOfRetention(client: Client, group: string): Promise<void> {
  const configs = await findConfigs(client, group)
  if (!configs || !awaitsDefaults(await client.admin.groups.describe(group), configs)) return
  const remedy = `run \`naru queue set ${shellWord(group)} ${configKeys.defaults}=queue\``
  warn(`retention.ms deletes unfinished jobs until the first Naru worker joins; ${remedy}`)
}
