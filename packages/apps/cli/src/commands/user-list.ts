import { printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'

export const view: View<{ user: string; mechanism: string; iterations: number }> = {
  kind: 'UserList',
  name: ({ user }) => user,
  fields: [
    { name: 'user', type: 'string', value: ({ user }) => user },
    { name: 'mechanism', type: 'string', value: ({ mechanism }) => mechanism },
    { name: 'iterations', type: 'int32', value: ({ iterations }) => iterations },
  ],
}

export function run(options: ConnectionOptions): Promise<void> {
  return withClient(options, 'list users', async ({ admin }) => {
    const rows = (await admin.users.list()).flatMap(({ name, credentials }) =>
      credentials.map((credential) => ({ user: name, ...credential })),
    )
    await printRows(view, rows, options)
  })
}
