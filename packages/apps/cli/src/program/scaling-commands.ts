/** The commands that move replicas, which share their options. */

import { formats, usageError } from '@naru/cli-kit'
import { parseSize } from '@naru/model'
import { type Command, Option } from 'commander'
import { type CommandLoader, defineClientCommand } from './command-views.ts'
import { integer } from './options.ts'

export function addRebalance(cluster: Command): void {
  const command = cluster
    .command('rebalance')
    .description('spread replicas, leaders and bytes evenly over the brokers and racks')
  defineScalingCommand(command, () => import('../commands/cluster-rebalance.ts'), [
    'naru cluster rebalance --dry-run',
    'naru cluster rebalance --throttle 50MiB --yes',
    'naru cluster rebalance --cancel',
  ])
}

export function addDrain(broker: Command): void {
  const cancel = new Option('--cancel', 'uncordon the directory, and cancel the unfinished moves')
  const command = broker
    .command('drain')
    .description("cordon a log directory, and move its replicas to the broker's other ones")
    .argument('<id>', 'broker id', integer('id', 0))
    .argument('<directory>', "an entry of the broker's log.dirs")
    .option('--throttle <size>', 'bytes per second to copy, such as 50MiB, or none', throttle)
    .addOption(cancel.conflicts('throttle'))
  defineClientCommand(command, formats, () => import('../commands/broker-drain.ts'), [
    'naru broker drain 1 /disks/b --throttle 50MiB',
    'naru broker drain 1 /disks/b --cancel',
  ])
}

export function addDecommission(broker: Command): void {
  const drainOnly = new Option('--drain-only', 'return once the brokers can be stopped')
  const command = broker
    .command('decommission')
    .description('drain brokers, hand over their votes, and unregister them once they stop')
    .argument('<ids...>', 'broker ids', (text, ids: number[] = []) => [
      ...ids,
      integer('id', 0)(text),
    ])
    .addOption(drainOnly.conflicts(['cancel', 'wait']))
  defineScalingCommand(command, () => import('../commands/broker-decommission.ts'), [
    'naru broker decommission 4 5 --dry-run',
    'naru broker decommission 4 --throttle 50MiB --yes',
  ])
}

export function addSetReplicas(topic: Command): void {
  const command = topic
    .command('set-replicas')
    .description('change the replication factor of a topic')
    .argument('<name>', 'topic name')
    .argument('<replicas>', 'replication factor', integer('replicas', 1, 32_767))
  defineScalingCommand(command, () => import('../commands/topic-set-replicas.ts'), [
    'naru topic set-replicas orders 3 --dry-run',
    'naru topic set-replicas orders 3 --throttle 50MiB --yes',
  ])
}

function defineScalingCommand(
  command: Command,
  load: CommandLoader,
  examples: readonly string[],
): void {
  const cancel = new Option('--cancel', 'return unfinished moves to their original replicas')
  command
    .option(
      '--throttle <size>',
      'bytes per second that each broker copies, such as 50MiB, or none',
      throttle,
    )
    .option('--no-wait', 'return once the moves have started')
    .addOption(cancel.conflicts(['throttle', 'wait']))
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the plan without applying it')
  defineClientCommand(command, formats, load, examples)
}

function throttle(text: string): number {
  if (text === 'none') return Number.POSITIVE_INFINITY
  const bytes = /^\d+$/.test(text) ? Number(text) : (parseSize(text) ?? 0)
  if (bytes >= 1 && Number.isSafeInteger(bytes)) return bytes
  throw usageError(`--throttle must be a size such as 50MiB, or none, got "${text}"`)
}
