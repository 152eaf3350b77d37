/** The options that the demos share. */

import type { View } from '@naru/cli-kit'
import { Command, formatOption, jsonOption, listLast, Option } from '@naru/cli-kit/program'

export const demoFormats = ['table', 'json', 'tsv'] as const

/** A demo that can also run against an existing cluster. */
export function demoCommand<Row>(name: string, view: View<Row>) {
  return listLast(
    new Command(name)
      .addOption(formatOption(view, demoFormats))
      .addOption(jsonOption())
      .option('-b, --bootstrap <address>', 'a running `naru dev` (default: 3 temporary brokers)')
      .option('--compose', 'use the containers of docker-compose.yml (at localhost:9092)'),
  )
}

export function secureOption() {
  return new Option('--secure', 'give the temporary brokers TLS, SASL and ACLs')
}
