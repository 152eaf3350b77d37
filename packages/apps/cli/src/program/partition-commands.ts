import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { collectPartitions, parsePartition } from '../cluster/partition-name.ts'
import { defineClientCommand } from './command-views.ts'
import { brokerIds, integer } from './options.ts'

export function addPartitionCommands(naru: Command): void {
  const partition = naru
    .command('partition')
    .description('partitions: list, describe, why, elect, move')
  addPartitionViews(partition)
  addPartitionChanges(partition)
}

function addPartitionViews(partition: Command): void {
  const list = () => import('../commands/partition-list.ts')
  const listCommand = partition
    .command('list')
    .description('list partitions with leader, replicas and state; all filters must match')
    .option('--topic <name>', 'only partitions of this topic')
    .option('--leader <id>', 'only partitions led by this broker', integer('--leader', 0))
    .option('--offline', 'only partitions without a leader')
    .option('--under-min-isr', 'only partitions whose ISR is below min.insync.replicas')
    .option('--under-replicated', 'only partitions with an out-of-sync replica')
    .option('--moving', 'only partitions being reassigned')
  defineClientCommand(listCommand, formats, list, [
    'naru partition list --topic orders',
    'naru partition list --under-replicated',
  ])

  const describe = () => import('../commands/partition-describe.ts')
  const describeCommand = partition
    .command('describe')
    .description('show the replicas and reassignment progress of a partition')
    .argument('<topic:partition>', 'such as orders:0', parsePartition)
  defineClientCommand(describeCommand, formats, describe, [
    'naru partition describe orders:0',
    'naru partition describe orders:0 --format json',
  ])

  const why = () => import('../commands/partition-why.ts')
  const whyCommand = partition
    .command('why')
    .description('explain the current leader and ISR of a partition')
    .argument('<topic:partition>', 'such as orders:0', parsePartition)
  defineClientCommand(whyCommand, formats, why, [
    'naru partition why orders:0',
    'naru partition why orders:0 --format json',
  ])
}

function addPartitionChanges(partition: Command): void {
  const elect = () => import('../commands/partition-elect.ts')
  const electCommand = partition
    .command('elect')
    .description('run a preferred or unclean leader election')
    .argument('[topic:partition...]', 'such as orders:0', collectPartitions)
    .option('--all', 'all partitions that need an election')
    .option(
      '--unclean',
      'elect an out-of-sync replica for leaderless partitions; may lose acknowledged records',
    )
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(electCommand, formats, elect, [
    'naru partition elect --all',
    'naru partition elect orders:0 orders:1',
    'naru partition elect orders:0 --unclean --dry-run',
  ]).action(async (partitions, options) => (await elect()).run(partitions ?? [], options))

  const move = () => import('../commands/partition-move.ts')
  const moveCommand = partition
    .command('move')
    .description('reassign a partition, or cancel its reassignment')
    .argument('<topic:partition>', 'such as orders:0', parsePartition)
    .option('--to <ids>', 'comma-separated broker ids, preferred leader first', brokerIds('--to'))
    .option('--cancel', 'cancel the reassignment in progress')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(moveCommand, formats, move, [
    'naru partition move orders:0 --to 2,3,4 --dry-run',
    'naru partition move orders:0 --to 2,3,4',
    'naru partition move orders:0 --cancel',
  ])
}
