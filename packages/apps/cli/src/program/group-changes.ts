import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { collectTopicSelections } from '../cluster/partition-name.ts'
import { defineClientCommand } from './command-views.ts'
import { position } from './options.ts'

/** Commands that change the offsets or the members of a group. */
export function addGroupChanges(group: Command): void {
  addSeek(group)
  addRemovals(group)
}

const positions = `
Positions:
  earliest, latest   the log start offset; the end of the log
  100, -10           offset 100; 10 records before the end
  -1h, -1d12h        the first record since then
  2026-01-31, 2026-01-31T12:00:00Z
                     the first record at or after that time (UTC, or with an offset)
  The position is clamped to the offset range of each partition.`

function addSeek(group: Command): void {
  const seek = () => import('../commands/group-seek.ts')
  const seekCommand = group
    .command('seek <group>')
    .description('reset the committed offsets of an empty group')
    .requiredOption('--to <position>', 'target position (see below)', position('--to'))
    .option(
      '--topic <topic[:partition]>',
      'topic or partition to reset; may be repeated (default: all with committed offsets)',
      collectTopicSelections,
    )
    .option('--dry-run', 'print the changes without applying them')
    .addHelpText('after', positions)
  defineClientCommand(seekCommand, formats, seek, [
    'naru group seek billing --to -1h --dry-run',
    'naru group seek billing --to earliest --topic orders:0',
    'naru group seek billing --to 2026-01-31T12:00:00Z',
  ])
}

function addRemovals(group: Command): void {
  const remove = () => import('../commands/group-delete.ts')
  const deleteCommand = group
    .command('delete <group>')
    .description('delete an empty group and its offsets')
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(deleteCommand, formats, remove, [
    'naru group delete billing --dry-run',
    'naru group delete billing --yes',
  ])

  const deleteOffsets = () => import('../commands/group-delete-offsets.ts')
  const deleteOffsetsCommand = group
    .command('delete-offsets')
    .description('delete committed offsets for topics that the group no longer subscribes to')
    .argument('<group>')
    .argument('<topic[:partition]...>', 'such as orders, or orders:0', collectTopicSelections)
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(deleteOffsetsCommand, formats, deleteOffsets, [
    'naru group delete-offsets billing orders --dry-run',
    'naru group delete-offsets billing orders:0 orders:1 --yes',
  ])

  const kick = () => import('../commands/group-kick.ts')
  const kickCommand = group
    .command('kick <group> [member...]')
    .description('remove members from a group; running consumers will rejoin')
    .option('--all', 'remove all members')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(kickCommand, formats, kick, [
    'naru group kick billing worker-3',
    'naru group kick billing --all --dry-run',
  ])
}
