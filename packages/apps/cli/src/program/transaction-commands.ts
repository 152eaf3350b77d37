import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { parsePartition } from '../cluster/partition-name.ts'
import { defineClientCommand } from './command-views.ts'

export function addTransactionCommands(naru: Command): void {
  const txn = naru.command('txn').description('transactions: list, describe, abort')

  const list = txn
    .command('list')
    .description('list transactional ids')
    .option('--state <name...>', 'only ids in these states, such as Ongoing')
  defineClientCommand(list, formats, () => import('../commands/txn-list.ts'), [
    'naru txn list',
    'naru txn list --state Ongoing',
  ])

  const describe = txn
    .command('describe <id>')
    .description('show the state and the partitions of a transaction')
  defineClientCommand(describe, formats, () => import('../commands/txn-describe.ts'), [
    'naru txn describe billing-1',
  ])

  const abort = txn
    .command('abort [id]')
    .description('abort an open transaction and fence its producer')
    .option(
      '--partition <topic:partition>',
      'instead of an id: the oldest open transaction there, even a hanging one',
      parsePartition,
    )
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(abort, formats, () => import('../commands/txn-abort.ts'), [
    'naru txn abort billing-1',
    'naru txn abort --partition orders:0 --dry-run',
  ])
}
