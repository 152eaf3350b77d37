import { pluralize } from '@naru/base'
import {
  confirm,
  exitCodes,
  Failure,
  interruptSignal,
  planLine,
  printRows,
  skipIfRequested,
  successLine,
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
import { NaruError, type RedriveResult } from '@naru/client'
import { queueType } from '../cluster/resource-types.ts'
import { requireDeadLetterTopic, warnOfWait } from '../queues/dead-letters.ts'
import { requireQueue } from '../queues/require-queue.ts'

interface Row {
  readonly topic: string
  readonly records: number
}

const view: View<Row> = {
  kind: 'QueueRedrive',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'records', type: 'int32', value: ({ records }) => records },
  ],
}

const notes = `
The records are appended to their source partitions, so every other group and consumer of those
topics receives them again too. Progress is committed with the records, in the topic TOPIC.redriven:
a later run continues where this one ended. After a failed or killed run, readers of uncommitted
records (the default of Kafka's share consumers) may receive up to 500 records twice.`

export const command = clientCommand('redrive', view)
  .description("send a queue's failed jobs back to their source topics")
  .argument('<group>')
  .option('--job <job>', 'send only this job, as `naru queue failed` names it')
  .option('--from <topic>', "the dead-letter topic (default: the queue's)")
  .option('--skip-missing', 'pass over letters whose record or topic is gone, instead of stopping')
  .addOption(ifExistsOption(queueType))
  .addOption(yesOption())
  .addOption(dryRunOption('count the records without sending them'))
  .addHelpText('after', notes)
  .addHelpText(
    'after',
    examples(
      'naru queue redrive mailers --dry-run',
      'naru queue redrive mailers --yes',
      'naru queue redrive mailers --job emails:0@17',
    ),
  )

command.action(async (groupId, options) => {
  const { format, job, skipMissing, dryRun: isDryRun = false } = options
  const operation = `redrive queue ${groupId}`
  if (await skipIfRequested({ type: queueType, view, options }, groupId)) return
  return withClient(options, operation, async (client, asFailure) => {
    await requireQueue(client, groupId, operation)
    const from = await requireDeadLetterTopic(client, groupId, { ...options, operation })
    const plan =
      job !== undefined
        ? `send the failed job ${job} of ${groupId} to its topic, where other groups receive it again too`
        : `send the dead letters of ${groupId} in ${from} to their source topics, where other groups receive them again too`
    await confirm(options, plan, {
      expectedInput: 'y',
      prompt: `Send ${job === undefined ? 'them' : 'it'}? (y/n)`,
    })
    let total = 0
    const counts = await client.admin.queues
      .redrive(groupId, {
        from,
        job,
        dryRun: isDryRun,
        skipMissing,
        signal: interruptSignal(),
        onWait: warnOfWait,
        onProgress: ({ sent }) => {
          total = sent.values().reduce((sum, count) => sum + count, 0)
        },
      })
      .catch((error: unknown) => {
        const progress =
          isDryRun || (job !== undefined && total === 0)
            ? undefined
            : `sent ${pluralize(total, 'record')}`
        throw missingRecordFailure(error, progress) ?? withProgress(asFailure(error), progress)
      })
    const rows = [...counts.sent].map(([topic, records]) => ({ topic, records }))
    const warnings = warningsOf(counts)
    for (const warning of warnings) warn(warning)
    const subject = `${pluralize(total, 'dead letter')} of ${groupId}`
    const text = () =>
      (isDryRun ? planLine(`redrive ${subject}`) : successLine(`redrove ${subject}`)) +
      rows.map((row) => `  ${row.topic}  ${row.records}\n`).join('')
    await printRows(view, rows, { format, text, document: { applied: !isDryRun, warnings } })
    if (!counts.isComplete) process.exitCode = exitCodes.interrupted
  })
})

function warningsOf({ sent, copies, skipped, isComplete }: RedriveResult): string[] {
  const topics = [...sent.keys()].join(', ')
  return [
    sent.size > 0 && `Other groups and consumers of ${topics} receive these records again too`,
    copies > 0 && `Taken from the letter's copy, which may lack the original headers: ${copies}`,
    skipped > 0 && `Letters skipped because their record or topic is gone: ${skipped}`,
    !isComplete && 'Interrupted; run the command again to send the remaining letters',
  ].filter((warning) => warning !== false)
}

function missingRecordFailure(error: unknown, progress: string | undefined): Failure | undefined {
  if (!NaruError.is(error, 'NARU_INVALID') || error.kafka === undefined) return undefined
  const hint = 'Add --skip-missing to pass over such letters for good'
  return new Failure(error.kafka, error.message, { hint, outcome: progress })
}

function withProgress(error: unknown, progress: string | undefined): unknown {
  if (!(error instanceof Failure) || progress === undefined) return error
  const outcome = `${progress}; a new run continues, and may repeat the last transaction for readers of uncommitted records`
  return error.withMessage(error.message, { outcome })
}
