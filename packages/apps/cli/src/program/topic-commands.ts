import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { defineClientCommand } from './command-views.ts'
import { integer, keyValue } from './options.ts'
import { addSetReplicas } from './scaling-commands.ts'

export function addTopicCommands(topic: Command): void {
  const create = () => import('../commands/topic-create.ts')
  const createCommand = topic
    .command('create <name>')
    .description('create a topic')
    .option(
      '-p, --partitions <n>',
      "number of partitions (default: the cluster's)",
      integer('--partitions', 1),
    )
    .option(
      '-r, --replicas <n>',
      "replication factor (default: the cluster's)",
      integer('--replicas', 1, 32_767),
    )
    .option('-c, --config <key=value>', 'topic config; may be repeated', keyValue('--config'))
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(createCommand, formats, create, [
    'naru topic create orders -p 3',
    'naru topic create logs -c retention.ms=1d --dry-run',
  ])

  const list = () => import('../commands/topic-list.ts')
  const listCommand = topic
    .command('list')
    .description('list topics')
    .option('--internal', 'include internal topics')
  defineClientCommand(listCommand, formats, list, [
    'naru topic list',
    'naru topic list --format name',
  ])

  const describe = () => import('../commands/topic-describe.ts')
  const describeCommand = topic
    .command('describe <name>')
    .description('show the partitions and non-default configs of a topic')
  defineClientCommand(describeCommand, formats, describe, [
    'naru topic describe orders',
    'naru topic describe orders --format json',
  ])
  addTopicChanges(topic)
}

function addTopicChanges(topic: Command): void {
  const set = () => import('../commands/topic-set.ts')
  const setCommand = topic
    .command('set <name> <settings...>')
    .description('alter topic configs: key=value sets, key= resets to the default')
    .option('--dry-run', 'validate and print the changes without applying them')
  defineClientCommand(setCommand, formats, set, [
    'naru topic set orders retention.ms=1h',
    'naru topic set orders retention.ms= --dry-run',
  ]).action(async (name, settings: string[], options) => {
    const parse = keyValue('naru topic set')
    const configs = settings.reduce((previous, text) => parse(text, previous), {})
    await (await set()).run(name, configs, options)
  })

  addSetReplicas(topic)

  const remove = () => import('../commands/topic-delete.ts')
  const deleteCommand = topic
    .command('delete <name>')
    .description('delete a topic and its records')
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(deleteCommand, formats, remove, [
    'naru topic delete orders --dry-run',
    'naru topic delete orders --yes',
  ])
}
