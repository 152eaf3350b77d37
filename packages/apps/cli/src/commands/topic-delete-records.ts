import { pluralize } from '@naru/base'
import {
  confirm,
  printRows,
  skipIfRequested,
  successLine,
  usageError,
  type View,
} from '@naru/cli-kit'
import { checkPartition, requireTopic, withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  ifExistsOption,
  integerList,
  Option,
  yesOption,
} from '@naru/cli-kit/program'
import { formatPartition, NaruError, type PartitionDeletion } from '@naru/client'
import { topicType } from '../cluster/resource-types.ts'
import { position } from '../records/offset-range.ts'

type Row = PartitionDeletion & { readonly topic: string }

const view: View<Row> = {
  kind: 'RecordDeletion',
  name: formatPartition,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'before', type: 'int64, the log start offset', value: ({ start }) => start },
    { name: 'after', type: 'int64, the log start offset', value: ({ before }) => before },
    {
      name: 'records',
      type: 'int64',
      value: ({ start, before }) => (start === undefined ? undefined : before - start),
    },
  ],
}

const positions = `
Positions:
  100, -10           offset 100; 10 records before the end
  -1h, -1d12h        the first record since then
  2026-01-31, 2026-01-31T12:00:00Z
                     the first record at or after that time (UTC, or with an offset)
  The position is clamped to the offset range of each partition, but an offset beyond the end of
  all is an error. Record counts include the offsets of transaction markers and compacted records.`

const parsePartitions = integerList('--partition', 0)

export const command = clientCommand('delete-records', view)
  .description('delete the oldest records of a topic, or all of them')
  .argument('<name>')
  .option('--before <position>', 'the first record to keep (see below)', position('--before'))
  .addOption(new Option('--all', 'delete all records').conflicts('before'))
  .option(
    '-p, --partition <list>',
    'comma-separated partitions; may be repeated (default: all)',
    (text, previous: number[] = []) => [...previous, ...parsePartitions(text)],
  )
  .option('--force', 'delete even the jobs that a queue has not finished')
  .addOption(ifExistsOption(topicType))
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText('after', positions)
  .addHelpText(
    'after',
    examples(
      'naru topic delete-records orders --before -7d --dry-run',
      'naru topic delete-records orders --before 100 -p 0',
      'naru topic delete-records orders --all --yes',
    ),
  )

function suggestForce(error: unknown): never {
  if (!NaruError.is(error) || !error.message.includes('unfinished jobs')) throw error
  throw usageError(error.message, 'Add --force to delete the records anyway')
}

command.action(async (topic, options) => {
  const { format, force, partition: partitions, dryRun: isDryRun = false } = options
  const before = options.all === true ? 'latest' : options.before
  if (before === undefined) return command.error('--before or --all is required')
  const operation = `delete records of ${topic}`
  if (await skipIfRequested({ type: topicType, view, options }, topic)) return
  return withClient(options, operation, async (client) => {
    const metadata = await requireTopic(client, topic, operation)
    for (const partition of partitions ?? []) checkPartition(metadata, partition, operation)
    const plan = await client.admin
      .planRecordDeletion(topic, { before, partitions, force })
      .catch(suggestForce)
    const rows = plan.partitions.map((entry) => ({ topic, ...entry }))
    const changed = rows.filter((row) => row.before > (row.start ?? 0n))
    const records = changed.reduce((sum, row) => sum + row.before - (row.start ?? 0n), 0n)
    const bound = changed.some(({ start }) => start === undefined) ? 'up to ' : ''
    const summary = `${bound}${pluralize(records, 'record')} from ${pluralize(changed.length, 'partition')} of ${topic}`
    if (records > 0n) {
      const prompt = 'Type the name of the topic to delete them:'
      await confirm(options, `delete ${summary}`, { expectedInput: topic, prompt })
    }
    if (!isDryRun) await client.admin.applyRecordDeletion(plan).catch(suggestForce)
    const head = isDryRun ? `would delete ${summary}\n` : successLine(`deleted ${summary}`)
    const lines = changed.map(
      (row) => `  ${formatPartition(row)}  ${row.start ?? 'unknown'} → ${row.before}\n`,
    )
    const text = () => [head, ...lines].join('')
    await printRows(view, rows, { format, text, document: { applied: !isDryRun } })
  })
})
