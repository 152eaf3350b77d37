/** Loads the broker configuration. Precedence: flags, then environment, then file. */
import { readFileSync } from 'node:fs'
import { type BrokerConfig, environmentSettings } from '@naru/broker'
import { resolveHostConfig } from '@naru/broker/node'
import { ConfigError, parseProperties, type Setting } from '@naru/model'
import { exitCodes } from '../exit-codes.ts'
import { configFailure, Failure } from '../failure.ts'
import { resolveUserPath } from '../working-directory.ts'

export interface StartOptions {
  readonly config?: string
  readonly set: readonly string[]
}

/** Environment variables used only by client commands. */
const clientVariables: readonly string[] = ['NARU_BOOTSTRAP', 'KAFKA_BOOTSTRAP_SERVERS']

/** `ignoredVariables` lists the environment variables that have no effect, with the reason. */
export async function readConfig(options: StartOptions): Promise<{
  config: BrokerConfig
  ignoredVariables: [string, string][]
}> {
  try {
    const file = options.config === undefined ? [] : readProperties(options.config)
    const environment = environmentSettings(process.env)
    const flags = options.set.map((text, index) => flagSetting(text, index))
    const config = await resolveHostConfig(
      [...file, ...environment.settings, ...flags],
      resolveUserPath('.'),
    )
    const ignoredVariables = Object.entries(environment.ignored).filter(
      ([variable]) => !clientVariables.includes(variable),
    )
    return { config, ignoredVariables }
  } catch (error) {
    throw error instanceof ConfigError ? configFailure(error) : error
  }
}

function readProperties(name: string): Setting[] {
  const path = resolveUserPath(name)
  try {
    return parseProperties(readFileSync(path, 'utf8'), path)
  } catch (error) {
    if (error instanceof ConfigError) throw error
    const { code } = error as NodeJS.ErrnoException
    const message = `Cannot read the configuration ${path}: ${code}`
    const options = { exitCode: exitCodes.usage, cause: error }
    throw new Failure('UNREADABLE_CONFIGURATION', message, options)
  }
}

function flagSetting(text: string, index: number): Setting {
  const separator = text.indexOf('=')
  const where = `--set number ${index + 1}`
  if (separator > 0)
    return { name: text.slice(0, separator), value: text.slice(separator + 1), where }
  throw new ConfigError('NARU-CFG-003', {
    message: `Invalid setting "${text}": expected key=value`,
    where,
  })
}
