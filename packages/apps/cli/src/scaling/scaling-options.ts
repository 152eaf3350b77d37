import { usageError } from '@naru/cli-kit'
import { planView } from '@naru/cli-kit/plan-view'
import {
  clientCommand,
  dryRunOption,
  listLast,
  Option,
  type OptionsOf,
  yesOption,
} from '@naru/cli-kit/program'
import { parseSize } from '@naru/model'

/** A command that moves replicas. */
export function reassignmentCommand(name: string) {
  return listLast(
    clientCommand(name, planView)
      .option(
        '--throttle <size>',
        'bytes per second that each broker copies, such as 50MiB, or none',
        parseThrottle,
      )
      .option('--no-wait', 'return once the moves have started')
      .addOption(
        new Option('--cancel', 'return unfinished moves to their original replicas').conflicts([
          'throttle',
          'wait',
        ]),
      )
      .addOption(yesOption())
      .addOption(dryRunOption('print the plan without applying it')),
  )
}

export type ScalingOptions = OptionsOf<typeof reassignmentCommand>

/** Parses a rate in bytes per second. `none` is Infinity. */
export function parseThrottle(text: string): number {
  if (text === 'none') return Number.POSITIVE_INFINITY
  const bytes = /^\d+$/.test(text) ? Number(text) : (parseSize(text) ?? 0)
  if (bytes >= 1 && Number.isSafeInteger(bytes)) return bytes
  throw usageError(`--throttle must be a size such as 50MiB, or none, got "${text}"`)
}
