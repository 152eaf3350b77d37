/** Separate from `registry-connection.ts`, so that declaring a command does not load the serdes. */

import type { View } from '@naru/cli-kit'
import type { ClientConfigOptions } from '@naru/cli-kit/client'
import {
  commandConfigOption,
  Option,
  type OptionsOf,
  profileOption,
  resultCommand,
  timeoutOption,
} from '@naru/cli-kit/program'
import { describeUrl, endpoints } from '../services/endpoints.ts'

export function registryOption() {
  const description = describeUrl('comma-separated schema registry URLs', endpoints.registry)
  return new Option('--registry <url>', description)
}

export type RegistryOptions = ClientConfigOptions &
  OptionsOf<typeof registryOption> &
  OptionsOf<typeof timeoutOption> & { readonly skipRules?: boolean | undefined }

/** A `resultCommand` with the options that `withRegistry` needs. */
export function schemaCommand<Row>(name: string, view: View<Row>) {
  return resultCommand(name, view)
    .addOption(commandConfigOption())
    .addOption(profileOption())
    .addOption(registryOption())
    .addOption(timeoutOption())
}
