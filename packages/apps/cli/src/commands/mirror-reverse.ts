/**
 * `naru mirror reverse` mirrors topics back to the cluster that was their source before a failover.
 * That cluster may have records that were never mirrored. On Naru, they are *saved* in a separate
 * topic, and then truncated. See docs/internals/MIRRORING.md#reversal.
 */
import { pluralize } from '@naru/base'
import {
  confirm,
  planLine,
  printRows,
  resolveUserPath,
  successLine,
  type View,
  warn,
} from '@naru/cli-kit'
import { dryRunOption, examples, yesOption } from '@naru/cli-kit/program'
import type { Reversal } from '@naru/mirror'
import {
  callMirror,
  mirrorCommand,
  mirrorPath,
  sourceConfigOption,
} from '../mirror/mirror-connection.ts'
import { resetLine } from '../mirror/mirror-view.ts'

const view: View<Reversal> = {
  kind: 'MirrorReversal',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'savedRecords', type: 'int64', value: ({ savedRecords }) => BigInt(savedRecords) },
    { name: 'savedTopic', type: 'string', value: ({ savedTopic }) => savedTopic },
    {
      name: 'partitions',
      type: 'object[]',
      in: 'json',
      value: (row) =>
        row.resumeOffsets.map((resumeOffset, partition) => ({ partition, resumeOffset })),
    },
    { name: 'resets', type: 'object[]', in: 'json', value: ({ resets }) => resets },
    { name: 'warnings', type: 'string[]', in: 'json', value: ({ warnings }) => warnings },
  ],
}

export const command = mirrorCommand('reverse', view, 5)
  .description(
    "fail or roll back: copy promoted topics to their former source, the workers' cluster",
  )
  .argument('<name>')
  .argument('[topics...]')
  .requiredOption('--source <host:port>', 'brokers of the cluster that has promoted the topics')
  .addOption(sourceConfigOption())
  .addOption(yesOption())
  .addOption(dryRunOption('count the records that would be saved and truncated'))
  .addHelpText(
    'after',
    examples(
      'naru mirror reverse dr --source standby:9092 --url http://old-primary:8084 --dry-run',
    ),
  )

command.action(async (name, topics, options) => {
  const { format, source, dryRun = false } = options
  const sourceConfig = options.sourceConfig && resolveUserPath(options.sourceConfig)
  const plan = `reverse ${topics.join(', ') || 'all promoted topics'} of mirror ${name}`
  const prompt = `Copy them from ${source}? On Naru, that makes them read-only and replaces what the source lacks; on Apache Kafka, it only appends (y/n)`
  await confirm(options, plan, { expectedInput: 'y', prompt })
  const rows = await callMirror<Reversal[]>(options, plan, {
    method: 'POST',
    path: mirrorPath(name, '/reverse'),
    body: { source, sourceConfig, topics, dryRun },
  })
  const text = () => rows.flatMap((row) => linesOf(row, dryRun)).join('')
  await printRows(view, rows, { format, text, document: { applied: !dryRun } })
  for (const warning of rows.flatMap(({ warnings }) => warnings)) warn(warning)
})

function linesOf({ topic, savedRecords, savedTopic, resets }: Reversal, dryRun: boolean): string[] {
  const saved = `${dryRun ? 'would save' : 'saved'} ${pluralize(savedRecords, 'record')}`
  return [
    dryRun ? planLine(`reverse ${topic}`) : successLine(`reversed ${topic}`),
    savedTopic === null ? '' : `  ${saved} in topic ${savedTopic}\n`,
    ...resets.map((reset) => resetLine(reset, dryRun)),
  ]
}
