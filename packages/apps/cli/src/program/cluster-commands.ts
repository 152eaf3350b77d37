/** `naru cluster` and `naru broker`. */

import { formats } from '@naru/cli-kit'
import { type Command, Option } from 'commander'
import { defineClientCommand } from './command-views.ts'
import { featureLevel, integer } from './options.ts'
import { addDecommission, addDrain, addRebalance } from './scaling-commands.ts'

export function addClusterCommands(naru: Command): void {
  const cluster = naru
    .command('cluster')
    .description('the cluster: info, health, id, features, upgrade, rebalance')
  const info = () => import('../commands/cluster-info.ts')
  defineClientCommand(
    cluster.command('info').description('show the cluster id, controller and brokers'),
    formats,
    info,
    ['naru cluster info', 'naru cluster info --format json'],
  )

  const health = () => import('../commands/cluster-health.ts')
  const healthCommand = cluster
    .command('health')
    .description('check the quorum, brokers and partitions; exits with 10 if unhealthy')
    .addOption(
      new Option('--until <state>', 'poll until the cluster reaches this state').choices([
        'healthy',
      ]),
    )
  defineClientCommand(healthCommand, formats, health, [
    'naru cluster health',
    'naru cluster health --until healthy --timeout 30s',
  ])

  const id = () => import('../commands/cluster-id.ts')
  defineClientCommand(cluster.command('id').description('print the cluster id'), formats, id, [
    'naru cluster id',
  ])

  const features = () => import('../commands/cluster-features.ts')
  const featuresCommand = cluster
    .command('features')
    .description('list finalized and supported feature levels')
  defineClientCommand(featuresCommand, formats, features, [
    'naru cluster features',
    'naru cluster features --format json',
  ])

  const upgrade = () => import('../commands/cluster-upgrade.ts')
  const upgradeCommand = cluster
    .command('upgrade')
    .description('raise feature levels once all brokers run the new version')
    .option(
      '--feature <name=level>',
      'repeatable (default: all, to the highest level)',
      featureLevel,
    )
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'validate and print the changes without applying them')
  defineClientCommand(upgradeCommand, formats, upgrade, [
    'naru cluster upgrade --dry-run',
    'naru cluster upgrade --feature naru.version=3 --yes',
  ])
  addRebalance(cluster)
}

export function addBrokerViews(naru: Command): void {
  const broker = naru.command('broker').description('brokers: list, describe, drain, decommission')
  const list = () => import('../commands/broker-list.ts')
  const listCommand = broker.command('list').description('list brokers, including fenced ones')
  defineClientCommand(listCommand, formats, list, [
    'naru broker list',
    'naru broker list --format wide',
  ])

  const describe = () => import('../commands/broker-describe.ts')
  const describeCommand = broker
    .command('describe')
    .description('describe a broker and its replicas')
    .argument('<id>', 'broker id', integer('id', 0))
  defineClientCommand(describeCommand, formats, describe, ['naru broker describe 1'])
  addDrain(broker)
  addDecommission(broker)
}
