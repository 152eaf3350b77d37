import { withClient } from '@naru/cli-kit/client'
import { examples } from '@naru/cli-kit/program'
import { brokerError } from '@naru/client/internal'
import { kafkaErrors } from '@naru/model'
import { passwordCommand, setPassword } from '../security/user-password.ts'

export const command = passwordCommand('create')
  .description('create a user')
  .argument('<name>')
  .addHelpText(
    'after',
    examples('naru user create alice', 'naru user create alice --password-stdin < password.txt'),
  )

command.action((user, options) => {
  const operation = `create user ${user}`
  return withClient(options, operation, async (client) => {
    if ((await client.admin.users.find(user)) !== undefined) {
      const hint = `\`naru user passwd ${user}\` changes the password`
      const details = { message: `user ${user} already exists`, hint }
      throw brokerError(kafkaErrors.DUPLICATE_RESOURCE, operation, details)
    }
    await setPassword(client, { user, message: `created user ${user}` }, options)
  })
})
