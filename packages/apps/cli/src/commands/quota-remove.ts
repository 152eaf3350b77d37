import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { quotaEntityKey } from '@naru/model'
import { type QuotaOptions, quotaView, requireEntity } from '../access/quota-options.ts'

export const view = quotaView('QuotaDeletion')

export function run(options: QuotaOptions): Promise<void> {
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
}
