import { withClient } from '@naru/cli-kit/client'
import { examples } from '@naru/cli-kit/program'
import { requireUser } from '../security/require-user.ts'
import { passwordCommand, setPassword } from '../security/user-password.ts'

export const command = passwordCommand('passwd')
  .description('change a password')
  .argument('<name>')
  .addHelpText('after', examples('naru user passwd alice'))

command.action((user, options) => {
  const operation = `change the password of user ${user}`
  return withClient(options, operation, async (client) => {
    await requireUser(client, user, operation)
    await setPassword(client, { user, message: `updated user ${user}` }, options)
  })
})
