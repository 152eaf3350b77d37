import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { defineClientCommand } from './command-views.ts'
import { addGroupChanges } from './group-changes.ts'

export function addGroupCommands(naru: Command): void {
  const group = naru
    .command('group')
    .description(
      'consumer groups: list, describe, lag, members, seek, delete, delete-offsets, kick',
    )
  addGroupViews(group)
  addGroupChanges(group)
}

function addGroupViews(group: Command): void {
  const list = () => import('../commands/group-list.ts')
  defineClientCommand(group.command('list').description('list groups'), formats, list, [
    'naru group list',
    'naru group list --format name',
  ])

  const describe = () => import('../commands/group-describe.ts')
  const describeCommand = group
    .command('describe <group>')
    .description('show the committed offset, lag and owner of each partition')
  defineClientCommand(describeCommand, formats, describe, [
    'naru group describe billing',
    'naru group describe billing --format json',
  ])

  const lag = () => import('../commands/group-lag.ts')
  const lags = group
    .command('lag [group...]')
    .description('show consumer lag per topic (default: all groups)')
  defineClientCommand(lags, formats, lag, [
    'naru group lag',
    'naru group lag billing --format json',
  ])

  const members = () => import('../commands/group-members.ts')
  const membership = group
    .command('members <group>')
    .description('list group members and their assignments')
  defineClientCommand(membership, formats, members, [
    'naru group members billing',
    'naru group members billing --format wide',
  ])
}
