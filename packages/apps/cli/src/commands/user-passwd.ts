import { withClient } from '@naru/cli-kit/client'
import { requireUser } from '../security/require-user.ts'
import { passwordView, setPassword, type UserPasswordOptions } from '../security/user-password.ts'

export const view = passwordView

export function run(user: string, options: UserPasswordOptions): Promise<void> {
  const operation = `change the password of user ${user}`
  return withClient(options, operation, async (client) => {
    await requireUser(client, user, operation)
    await setPassword(client, { user, message: `updated user ${user}` }, options)
  })
}
