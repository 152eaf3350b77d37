import { formats } from '@naru/cli-kit'
import { aclOperations } from '@naru/model'
import { type Command, Option } from 'commander'
import { defineClientCommand } from './command-views.ts'

const operations = Object.keys(aclOperations).map((name) => name.toLowerCase().replaceAll('_', '-'))

export function addAclCommands(naru: Command): void {
  const acl = naru.command('acl').description('access control lists: add, list, remove, check')

  const add = withAclOptions(acl.command('add').description('allow or deny operations'))
  defineClientCommand(add, formats, () => import('../commands/acl-add.ts'), [
    'naru acl add --user alice --operation write --topic orders',
    'naru acl add --user bob --operation read --topic billing. --group billing. --prefix',
    "naru acl add --user '*' --operation all --topic payroll --deny",
  ])

  const list = withAclOptions(acl.command('list').description('list ACLs'))
  defineClientCommand(list, formats, () => import('../commands/acl-list.ts'), [
    'naru acl list',
    'naru acl list --user alice',
  ])

  const remove = withAclOptions(
    acl.command('remove').description('remove the ACLs that `list` selects'),
  )
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(remove, formats, () => import('../commands/acl-remove.ts'), [
    'naru acl remove --user alice --topic orders',
  ])

  const check = withRequestOptions(
    acl.command('check').description('show whether operations are allowed, and which rule decides'),
  )
  defineClientCommand(check, formats, () => import('../commands/acl-check.ts'), [
    'naru acl check --user alice --operation read --topic orders',
  ])
}

function withRequestOptions(command: Command): Command {
  return command
    .option('--user <name>', 'a user, a principal such as User:alice, or * for all')
    .addOption(new Option('--operation <name...>', 'the operations').choices(operations))
    .option('--topic <name...>', 'topics, or * for all')
    .option('--group <id...>', 'consumer groups, or * for all')
    .option('--transactional-id <id...>', 'transactional ids, or * for all')
    .option('--cluster', 'the cluster itself')
    .option('--host <address>', "the client's IP address")
}

function withAclOptions(command: Command): Command {
  return withRequestOptions(command)
    .option('--prefix', 'the names are prefixes')
    .option('--deny', 'ACLs that deny, which win over those that allow')
}

export function addQuotaCommands(naru: Command): void {
  const quota = naru.command('quota').description('client quotas: set, list, remove')

  const set = withEntityOptions(
    quota.command('set').description('set quotas, which apply per broker'),
  )
    .option('--produce <size>', 'bytes per second, such as 10MiB')
    .option('--fetch <size>', 'bytes per second')
    .option('--request <percent>', "share of a broker's processing time")
  defineClientCommand(set, formats, () => import('../commands/quota-set.ts'), [
    'naru quota set --user alice --produce 10MiB --fetch 20MiB',
    'naru quota set --default-user --request 25',
  ])

  const list = withEntityOptions(quota.command('list').description('list quotas'))
  defineClientCommand(list, formats, () => import('../commands/quota-list.ts'), ['naru quota list'])

  const remove = withEntityOptions(
    quota.command('remove').description('remove the quotas of a user or client id'),
  )
  defineClientCommand(remove, formats, () => import('../commands/quota-remove.ts'), [
    'naru quota remove --user alice',
  ])
}

function withEntityOptions(command: Command): Command {
  return command
    .option('--user <name>', 'a user')
    .addOption(new Option('--default-user', 'each user without a quota').conflicts('user'))
    .option('--client-id <id>', 'a client id')
    .addOption(
      new Option('--default-client-id', 'each client id without a quota').conflicts('clientId'),
    )
}
