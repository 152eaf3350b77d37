import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { defineClientCommand, examples } from './command-views.ts'
import { integer } from './options.ts'

export function addUserCommands(naru: Command): void {
  const user = naru.command('user').description('SCRAM users: create, list, passwd, delete')
  const withPassword = (command: Command) =>
    command
      .option('--password-stdin', 'read the password from standard input (default: generate one)')
      .option(
        '--iterations <n>',
        'cost of salting (default: 4096)',
        integer('--iterations', 4_096, 16_384),
      )

  const create = withPassword(user.command('create <name>').description('create a user'))
  defineClientCommand(create, formats, () => import('../commands/user-create.ts'), [
    'naru user create alice',
    'naru user create alice --password-stdin < password.txt',
  ])

  const list = user.command('list').description('list users and their mechanisms')
  defineClientCommand(list, formats, () => import('../commands/user-list.ts'), ['naru user list'])

  const passwd = withPassword(user.command('passwd <name>').description('change a password'))
  defineClientCommand(passwd, formats, () => import('../commands/user-passwd.ts'), [
    'naru user passwd alice',
  ])

  const remove = user
    .command('delete <name>')
    .description('delete the credentials of a user; its ACLs remain')
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(remove, formats, () => import('../commands/user-delete.ts'), [
    'naru user delete alice',
  ])

  naru
    .command('security')
    .description('certificates and users for a trial cluster: init')
    .command('init <directory>')
    .description('generate a CA, a broker certificate, an admin, and settings that use them')
    .option('--host <name...>', 'host names of the brokers, besides localhost')
    .option('--compose', 'print the instructions for docker-compose.secure.yml')
    .addHelpText('after', examples('naru security init ./security --host broker-1 broker-2'))
    .action(async (directory, options) =>
      (await import('../commands/security-init.ts')).init(directory, options),
    )
}
