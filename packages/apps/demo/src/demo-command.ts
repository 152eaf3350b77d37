/** The options that the demos share. */

import type { View } from '@naru/cli-kit'
import {
  Command,
  commandConfigOption,
  formatOption,
  jsonOption,
  listLast,
  Option,
  profileOption,
} from '@naru/cli-kit/program'

export const demoFormats = ['table', 'json', 'tsv'] as const

/** A demo that uses the running cluster, if there is one. */
export function demoCommand<Row>(name: string, view: View<Row>) {
  return listLast(
    new Command(name)
      .addOption(formatOption(view, demoFormats))
      .addOption(jsonOption())
      .option(
        '-b, --bootstrap <address>',
        'a local cluster (default: the running `naru dev`, else Docker Compose, else a temporary one)',
      )
      .addOption(
        new Option(
          '--temporary',
          'start 3 temporary brokers even if a cluster is running',
        ).conflicts(['bootstrap', 'commandConfig', 'profile']),
      )
      .addOption(commandConfigOption())
      .addOption(profileOption()),
  )
}
