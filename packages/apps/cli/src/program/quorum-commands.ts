import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { defineClientCommand, defineCommand } from './command-views.ts'
import { brokerIds, collect, endpoint, integer } from './options.ts'

export function addQuorumCommands(naru: Command): void {
  const quorum = naru
    .command('quorum')
    .description('the metadata quorum: status, add, remove, transfer, recover, rejoin')
  const status = () => import('../commands/quorum-status.ts')
  const statusCommand = quorum
    .command('status')
    .description('show the leader, voters, observers and their replication lag')
  defineClientCommand(statusCommand, formats, status, [
    'naru quorum status',
    'naru quorum status --format json',
  ])

  const add = () => import('../commands/quorum-add.ts')
  const addCommand = quorum
    .command('add')
    .description('promote an observer to voter')
    .argument('<id>', 'node id', integer('id', 0))
    .option('--directory-id <id>', 'metadata directory id (default: as reported by the observer)')
    .option(
      '--endpoint <name://host:port>',
      'controller endpoint, required by Apache Kafka; may be repeated',
      endpoint('--endpoint'),
    )
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(addCommand, formats, add, [
    'naru quorum add 4',
    'naru quorum add 4 --dry-run',
  ])

  const remove = () => import('../commands/quorum-remove.ts')
  const removeCommand = quorum
    .command('remove')
    .description('remove a voter from the quorum')
    .argument('<id>', 'node id', integer('id', 0))
    .option('--directory-id <id>', 'metadata directory id (default: from the voter set)')
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(removeCommand, formats, remove, [
    'naru quorum remove 4 --dry-run',
    'naru quorum remove 4 --yes',
  ])

  const transfer = () => import('../commands/quorum-transfer.ts')
  const transferCommand = quorum
    .command('transfer')
    .description('transfer quorum leadership to another voter')
    .argument('<id>', 'node id', integer('id', 0))
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(transferCommand, formats, transfer, [
    'naru quorum transfer 2 --dry-run',
    'naru quorum transfer 2 --yes',
  ])
  addOfflineCommands(quorum)
}

/** These run on the directories of a stopped broker, and take its config as `naru start` does. */
function addOfflineCommands(quorum: Command): void {
  const offlineCommand = (name: string, description: string) =>
    quorum
      .command(name)
      .description(description)
      .option('-c, --config <file>', 'config file of the stopped broker')
      .option('--set <key=value>', 'config override; may be repeated', collect, [])
      .option('-y, --yes', 'skip the confirmation prompt')
      .option('--dry-run', 'print the changes without applying them')

  const recover = () => import('../commands/quorum-recover.ts')
  const recoverCommand = offlineCommand(
    'recover',
    'after the loss of a majority, make a stopped broker the only voter; may lose data',
  ).option(
    '--intact <ids>',
    'other voters whose disks have survived; partitions that need them wait for them',
    brokerIds('--intact'),
  )
  defineCommand(recoverCommand, formats, recover, [
    'naru quorum recover -c server.properties --dry-run',
    'naru quorum recover -c server.properties',
  ])

  const rejoin = () => import('../commands/quorum-rejoin.ts')
  const rejoinCommand = offlineCommand(
    'rejoin',
    'let a stopped broker join a quorum that was recovered without it; keeps its partitions',
  )
  defineCommand(rejoinCommand, formats, rejoin, ['naru quorum rejoin -c server.properties'])
}
