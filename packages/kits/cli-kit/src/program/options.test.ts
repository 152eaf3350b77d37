// These assertions are checked by `tsc`.
import { Command } from '@commander-js/extra-typings'
import { expectTypeOf, it } from 'vitest'
import { dryRunOption, type OptionsOf, type timeoutOption } from './options.ts'
import { integer } from './parsers.ts'

it('infers exactly the declared options, with the types of their parsers', () => {
  const command = new Command('create')
    .argument('<name>')
    .option('-p, --partitions <n>', '', integer('--partitions', 1))
    .addOption(dryRunOption())
  expectTypeOf<OptionsOf<typeof command>>().toEqualTypeOf<{
    readonly partitions?: number
    readonly dryRun?: true
  }>()
  expectTypeOf<OptionsOf<typeof timeoutOption>>().toEqualTypeOf<{ readonly timeout: number }>()
})
