import { pluralize } from '@naru/base'
import { confirm, printRows, successLine, type View } from '@naru/cli-kit'
import { type ChangeOptions, withClient } from '@naru/cli-kit/client'
import { formatPartition, type OffsetReset, type Position } from '@naru/client'
import { type ApplicationReset, resetApplication } from '@naru/streams'
import { view as seekView } from './group-seek.ts'

export const view: View<OffsetReset> = { ...seekView, kind: 'StreamsReset' }

interface Options extends ChangeOptions {
  readonly to?: Position
}

export function run(application: string, options: Options): Promise<void> {
  const { format, to = 'earliest', dryRun = false } = options
  const operation = `reset application ${application}`
  return withClient(options, operation, async (client) => {
    const plan = await resetApplication(client, application, { to, dryRun: true })
    const topics = pluralize(plan.deletedTopics.length, 'internal topic')
    await confirm(options, `${operation} and delete ${topics}`, {
      expectedInput: application,
      prompt: 'Type the name of the application to reset it:',
    })
    const reset = dryRun ? plan : await resetApplication(client, application, { to })
    const heading = dryRun ? `would reset ${application}\n` : successLine(`reset ${application}`)
    const document = { applied: !dryRun, deletedTopics: reset.deletedTopics }
    await printRows(view, reset.offsets, {
      format,
      document,
      text: () => heading + formatChanges(reset),
    })
  })
}

function formatChanges({ offsets, deletedTopics }: ApplicationReset): string {
  return [
    ...offsets.map(
      (entry) => `  seek    ${formatPartition(entry)}  ${entry.before ?? '-'} → ${entry.after}\n`,
    ),
    ...deletedTopics.map((topic) => `  delete  ${topic}\n`),
  ].join('')
}
