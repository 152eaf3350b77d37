import { confirm, planLine, printRows, successLine, warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, yesOption } from '@naru/cli-kit/program'
import {
  deletedTopicView,
  formatTime,
  requireDeletedTopic,
  topicIdOption,
} from '../storage/deleted-topics.ts'

export const command = clientCommand('erase', deletedTopicView)
  .description('remove the objects of a deleted topic now, so that it cannot be restored')
  .argument('<name>', 'the name of the deleted topic')
  .addOption(topicIdOption())
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText('after', examples('naru storage erase orders'))

command.action((name, options) => {
  const { format, dryRun: isDryRun = false } = options
  return withClient(options, `erase topic ${name}`, async (client) => {
    const deleted = await requireDeletedTopic(client, name, options.id)
    const subject = `the objects of topic ${name}, deleted ${formatTime(deleted.deletedAtMs)}`
    const { erasureWarning: warning } = deleted
    if (warning !== undefined) warn(warning)
    await confirm(options, `erase ${subject}`, {
      expectedInput: name,
      prompt: 'Type the name of the topic to erase it:',
    })
    if (!isDryRun) await client.admin.storage.erase(name, deleted.topicId)
    const text = () => (isDryRun ? planLine(`erase ${subject}`) : successLine(`erasing ${subject}`))
    await printRows(deletedTopicView, [deleted], {
      format,
      text,
      document: { applied: !isDryRun, ...(warning && { warning }) },
    })
  })
})
