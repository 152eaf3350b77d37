import { confirm, printRows, successLine, type View } from '@naru/cli-kit'
import { type ChangeOptions, withClient } from '@naru/cli-kit/client'
import { requireUser } from '../security/require-user.ts'

export const view: View<{ user: string }> = {
  kind: 'UserDeletion',
  name: ({ user }) => user,
  fields: [{ name: 'user', type: 'string', value: ({ user }) => user }],
}

export function run(user: string, options: ChangeOptions): Promise<void> {
  const { format, dryRun: isDryRun = false } = options
  const operation = `delete user ${user}`
  return withClient(options, operation, async (client) => {
    await requireUser(client, user, operation)
    const prompt = 'Type the name of the user to delete it:'
    await confirm(options, operation, { expectedInput: user, prompt })
    if (!isDryRun) await client.admin.users.delete(user)
    const text = () => (isDryRun ? `would ${operation}\n` : successLine(`deleted user ${user}`))
    await printRows(view, [{ user }], { format, text, document: { applied: !isDryRun } })
  })
}
