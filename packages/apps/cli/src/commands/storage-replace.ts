import { confirm, planLine, printRows, successLine, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, dryRunOption, examples, yesOption } from '@naru/cli-kit/program'

const view: View<{ readonly url: string }> = {
  kind: 'StoreReplacement',
  name: ({ url }) => url,
  fields: [{ name: 'url', type: 'string', value: ({ url }) => url }],
}

export const command = clientCommand('replace', view)
  .description('give up a lost object store for an empty one, once no topic is tiered')
  .argument('<url>', "the brokers' new naru.remote.storage.url")
  .addOption(yesOption())
  .addOption(dryRunOption())
  .addHelpText('after', examples('naru storage replace s3://new-bucket/production'))

command.action((url, options) => {
  const { format, dryRun: isDryRun = false } = options
  return withClient(options, 'replace the object store', async ({ admin: { storage } }) => {
    await storage.replace(url, { validateOnly: true })
    const plan = `give up the cluster's object store and its backups, and use ${url} instead`
    await confirm(options, plan, {
      expectedInput: 'replace',
      prompt: 'Type "replace" to continue:',
    })
    if (!isDryRun) await storage.replace(url)
    const text = () => (isDryRun ? planLine(plan) : successLine(`the cluster now uses ${url}`))
    await printRows(view, [{ url }], { format, text, document: { applied: !isDryRun } })
  })
})
