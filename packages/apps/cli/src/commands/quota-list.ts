import { printRows } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { entityOf, type QuotaOptions, quotaView } from '../access/quota-options.ts'

export const view = quotaView('QuotaList')

export function run(options: QuotaOptions): Promise<void> {
  return withClient(options, 'list quotas', async ({ admin }) => {
    await printRows(view, await admin.quotas.list(entityOf(options)), options)
  })
}
