import { formats } from '@naru/cli-kit'
import type { Command } from 'commander'
import { defineCommand } from './command-views.ts'

export function addReference(naru: Command): void {
  const errors = () => import('../commands/errors.ts')
  const lookUp = naru
    .command('errors [code]')
    .description('explain an error code, or list all codes')
  defineCommand(lookUp, formats, errors, ['naru errors NARU-NET-004', 'naru errors 3'])

  const versions = () => import('../commands/version.ts')
  const command = naru
    .command('version')
    .description('print the Naru and Node versions and the platform')
  defineCommand(command, formats, versions, ['naru version', 'naru version --format json'])
}
