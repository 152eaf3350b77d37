import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { examples } from '@naru/cli-kit/program'
import { quotaEntityKey } from '@naru/model'
import { quotaCommand, quotaView, requireEntity } from '../access/quota-options.ts'

const view = quotaView('QuotaDeletion')

export const command = quotaCommand('remove', view)
  .description('remove the quotas of a user or client id')
  .addHelpText('after', examples('naru quota remove --user alice'))

command.action((options) => {
  const entity = requireEntity(options)
  return withClient(options, 'remove quotas', async ({ admin }) => {
    const removed = (await admin.quotas.list(entity)).filter(
      (quota) => quotaEntityKey(quota.entity) === quotaEntityKey(entity),
    )
    for (const { values } of removed) {
      await admin.quotas.alter(
        entity,
        Object.fromEntries(Object.keys(values).map((key) => [key, null])),
      )
    }
    await printRows(view, removed, options)
  })
})
