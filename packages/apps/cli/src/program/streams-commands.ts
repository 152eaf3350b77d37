import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { defineClientCommand } from './command-views.ts'
import { position } from './options.ts'

export function addStreamsCommands(naru: Command): void {
  const reset = naru
    .command('streams')
    .description('stream processing applications: reset')
    .command('reset <application>')
    .description('rewind the inputs of a stopped application and delete its state')
    .option('--to <position>', 'as for group seek (default: earliest)', position('--to'))
    .option('-y, --yes', 'skip the confirmation prompt')
    .option('--dry-run', 'print the changes without applying them')
  defineClientCommand(reset, formats, () => import('../commands/streams-reset.ts'), [
    'naru streams reset word-count --dry-run',
    'naru streams reset word-count --to -1h --yes',
  ])
}
