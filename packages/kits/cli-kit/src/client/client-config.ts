/** The client properties that `--command-config` or `--profile` selects. */

import { homedir } from 'node:os'
import { join } from 'node:path'
import { NaruError, type SecurityOptions, securityOptions } from '@naru/client'
import { isSecurityProperty } from '@naru/client/internal'
import type { Setting } from '@naru/model'
import { exitCodes } from '../exit-codes.ts'
import { Failure, usageError } from '../failure.ts'
import type { commandConfigOption, OptionsOf, profileOption } from '../program/options.ts'
import { readProperties } from '../settings.ts'
import { jaasFileSettings } from './jaas-file.ts'

type Declared = OptionsOf<typeof commandConfigOption> & OptionsOf<typeof profileOption>
export type ClientConfigOptions = { [Name in keyof Declared]: Declared[Name] | undefined }

export interface ClientConfig {
  readonly file: string | undefined
  readonly properties: Readonly<Record<string, string>>
  readonly securitySettings: readonly Setting[]
  /** Reads the keystore and truststore. */
  security(): SecurityOptions
}

/** Flags take precedence over NARU_COMMAND_CONFIG and NARU_PROFILE. */
export function clientConfig(options: ClientConfigOptions): ClientConfig {
  const { NARU_COMMAND_CONFIG: commandConfig, NARU_PROFILE: profile } = process.env
  const file = fileOf(options) ?? fileOf({ commandConfig, profile })
  const settings = file === undefined ? [] : readProperties(file)
  const properties = Object.fromEntries(settings.map(({ name, value }) => [name, value]))
  return {
    file,
    properties,
    securitySettings: settings.filter(({ name }) => isSecurityProperty(name)),
    security() {
      const login = jaasFileSettings(settings).map(({ name, value }) => [name, value])
      try {
        return securityOptions({ ...properties, ...Object.fromEntries(login) })
      } catch (cause) {
        if (!NaruError.is(cause)) throw cause
        const options = { exitCode: exitCodes.usage, where: file, cause }
        throw new Failure('INVALID_SETTING', cause.message, options)
      }
    },
  }
}

function fileOf({ commandConfig, profile }: ClientConfigOptions): string | undefined {
  if (commandConfig && profile) {
    throw usageError('--command-config and --profile are mutually exclusive', 'Use one of them')
  }
  if (!profile) return commandConfig || undefined
  const directory = process.env['XDG_CONFIG_HOME'] || join(homedir(), '.config')
  return join(directory, 'naru', `${profile}.properties`)
}
