import { pluralize } from '@naru/base'
import {
  type Field,
  type Format,
  formatAge,
  printHint,
  printRows,
  table,
  type View,
  warn,
} from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples, integer } from '@naru/cli-kit/program'
import { type FailedJob, type FetchFrom, formatPartition } from '@naru/client'
import { requireDeadLetterTopic, warnOfWait } from '../queues/dead-letters.ts'
import { contentFields, toPrintable } from '../records/record-output.ts'

const maxBytes = 32 << 20

const view: View<FailedJob> = {
  kind: 'FailedJobList',
  name: ({ name }) => name,
  fields: [
    { name: 'topic', type: 'string', value: ({ source }) => source?.topic },
    { name: 'partition', type: 'int32', value: ({ source }) => source?.partition },
    { name: 'offset', type: 'int64', value: ({ source }) => source?.offset },
    { name: 'failedAt', type: 'int64, epoch milliseconds', value: (job) => BigInt(job.failedAtMs) },
    { name: 'attempts', type: 'int32', value: ({ attempts }) => attempts },
    { name: 'error', type: 'string', value: ({ error }) => error },
    { name: 'letter', type: 'string', value: ({ letter }) => positionOf(letter) },
    { name: 'redriven', type: 'boolean', value: ({ isRedriven }) => isRedriven },
    ...contentFields,
    {
      name: 'copyError',
      type: 'string: why the key and the value are missing',
      in: 'json',
      value: ({ copyError }) => copyError,
    },
  ],
}

const notes = `
The oldest come first. A table has the start of each error and payload. The other formats have
the stack traces and the whole payloads, up to 32 MiB in all.`

export const command = clientCommand('failed', view)
  .description('list the failed jobs of a queue that have not been redriven, with their errors')
  .argument('<group>')
  .option('-n, --number <n>', 'list at most this many', integer('--number', 1, 100_000), 50)
  .option('--all', 'include the jobs that have been redriven')
  .option('--from <topic>', "the dead-letter topic (default: the queue's)")
  .addHelpText('after', notes)
  .addHelpText(
    'after',
    examples('naru queue failed mailers', 'naru queue failed mailers -n 1000 --format ndjson'),
  )

command.action((group, options) => {
  const { format, number: limit, all: includeRedriven = false } = options
  const operation = `list the failed jobs of queue ${group}`
  return withClient(options, operation, async (client) => {
    const from = await requireDeadLetterTopic(client, group, { ...options, operation })
    const request = { from, limit, maxBytes, includeRedriven, onWait: warnOfWait }
    const { jobs, isComplete } = await client.admin.queues.failed(group, request)
    const remedy = jobs.length < limit ? `\`naru consume ${from}\` reads all` : 'raise --number'
    const warnings = isComplete
      ? []
      : [`The list ends after ${pluralize(jobs.length, 'job')}, but there are more; ${remedy}`]
    const fields = columnsOf(format, includeRedriven)
    const text = () => table({ ...view, fields }, jobs, format)
    await printRows(view, jobs, { format, text, document: { warnings } })
    for (const warning of warnings) warn(warning)
    if (jobs.length === 0) printHint('No failed jobs found')
  })
})

function columnsOf(format: Format, showsRedriven: boolean): Field<FailedJob>[] {
  const isWide = format === 'wide'
  const width = isWide ? 200 : 60
  const column = (name: string, value: Field<FailedJob>['value']) => ({
    name,
    type: 'string',
    value,
  })
  return [
    column('job', ({ name }) => name),
    column('failed', ({ failedAtMs }) =>
      isWide ? new Date(failedAtMs).toJSON() : formatAge(Math.max(0, Date.now() - failedAtMs)),
    ),
    { name: 'attempts', type: 'int32', value: ({ attempts }) => attempts },
    ...(showsRedriven ? [column('redriven', (job) => (job.isRedriven ? 'yes' : 'no'))] : []),
    { ...column('letter', ({ letter }) => positionOf(letter)), in: 'wide' },
    column('error', ({ error }) => shorten(error.split('\n', 1).join(), width)),
    column('key', ({ key }) => key && shorten(toPrintable(key), width / 2)),
    column('value', ({ key, value, copyError }) => {
      if (value !== null) return shorten(toPrintable(value), width)
      return key === null ? shorten(`(no copy${copyError ? `: ${copyError}` : ''})`, width) : null
    }),
  ]
}

function positionOf(position: FetchFrom): string {
  return `${formatPartition(position)}@${position.offset}`
}

function shorten(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length - 1).toWellFormed()}…` : text
}
