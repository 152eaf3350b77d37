/** The settings that `--config` and `--set` give to a broker or a service. */

import { readFileSync, statSync } from 'node:fs'
import { ConfigError, parseProperties, type Setting } from '@naru/model'
import type { PropertiesFile } from '@naru/platform/config-providers'
import { exitCodes } from './exit-codes.ts'
import { configFailure, Failure } from './failure.ts'
import type { configOption, OptionsOf, setOption } from './program/options.ts'
import { resolveUserPath } from './working-directory.ts'

export type StartOptions = OptionsOf<typeof configOption> & OptionsOf<typeof setOption>

/** Reads the file of `--config`, if there is one. */
export function readConfigFile({ config }: StartOptions): PropertiesFile | undefined {
  if (config === undefined) return undefined
  return { path: resolveUserPath(config), settings: readProperties(config) }
}

export function readProperties(name: string): Setting[] {
  const path = resolveUserPath(name)
  try {
    return parseProperties(readText(path), path)
  } catch (error) {
    if (error instanceof ConfigError) throw configFailure(error)
    const { code } = error as NodeJS.ErrnoException
    const message = `Cannot read the configuration ${path}: ${code}`
    const options = { exitCode: exitCodes.usage, cause: error }
    throw new Failure('UNREADABLE_CONFIGURATION', message, options)
  }
}

/** A pipe, such as /dev/stdin, would be empty at the second read, and so disable TLS and SASL. */
const pipeContents = new Map<string, string>()

function readText(path: string): string {
  const text = pipeContents.get(path) ?? readFileSync(path, 'utf8')
  if (!statSync(path).isFile()) pipeContents.set(path, text)
  return text
}

export function flagSetting(text: string, index: number): Setting {
  const separator = text.indexOf('=')
  const where = `--set option ${index + 1}`
  if (separator > 0)
    return { name: text.slice(0, separator), value: text.slice(separator + 1), where }
  throw new ConfigError('NARU-CFG-003', {
    message: `Invalid setting "${text}": expected key=value`,
    where,
  })
}
