import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { examples } from '@naru/cli-kit/program'
import { entityOf, quotaCommand, quotaView } from '../access/quota-options.ts'

const view = quotaView('QuotaList')

export const command = quotaCommand('list', view)
  .description('list quotas')
  .addHelpText('after', examples('naru quota list'))

command.action((options) => {
  return withClient(options, 'list quotas', async ({ admin }) => {
    await printRows(view, await admin.quotas.list(entityOf(options)), options)
  })
})
