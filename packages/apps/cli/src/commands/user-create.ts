import { withClient } from '@naru/cli-kit/client'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { passwordView, setPassword, type UserPasswordOptions } from '../security/user-password.ts'

export const view = passwordView

export function run(user: string, options: UserPasswordOptions): Promise<void> {
  const operation = `create user ${user}`
  return withClient(options, operation, async (client) => {
    if ((await client.admin.users.find(user)) !== undefined) {
      const hint = `\`naru user passwd ${user}\` changes the password`
      const details = { message: `user ${user} already exists`, hint }
      throw brokerError(kafkaErrors.DUPLICATE_RESOURCE, operation, details)
    }
    await setPassword(client, { user, message: `created user ${user}` }, options)
  })
}
