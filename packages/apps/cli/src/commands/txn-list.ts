import { printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import type { TransactionListing } from '@naru/client'

export const view: View<TransactionListing> = {
  kind: 'TransactionList',
  name: ({ transactionalId }) => transactionalId,
  fields: [
    { name: 'id', type: 'string', value: ({ transactionalId }) => transactionalId },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'coordinator', type: 'int32', value: ({ coordinator }) => coordinator },
    { name: 'producerId', type: 'int64', value: ({ producerId }) => producerId },
  ],
}

export function run(options: ConnectionOptions & { readonly state?: string[] }): Promise<void> {
  return withClient(options, 'list transactions', async ({ admin }) => {
    await printRows(view, await admin.transactions.list({ states: options.state }), options)
  })
}
