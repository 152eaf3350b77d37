/** The configuration of a broker. Flags win over the environment, and that wins over the file. */
import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { type BrokerConfig, environmentSettings, resolveConfig } from '@naru/broker'
import { ConfigError, listOf, parseProperties, type Setting } from '@naru/model'
import { exitCodes } from '../exit-codes.ts'
import { configFailure, Failure } from '../failure.ts'
import { fromHere } from '../working-directory.ts'
import { canonicalHostname, selectLogDir } from './host-defaults.ts'

export interface StartOptions {
  readonly config?: string
  readonly set: readonly string[]
}

/** Variables for the commands that ask a cluster. */
const ofClients: readonly string[] = ['NARU_BOOTSTRAP', 'KAFKA_BOOTSTRAP_SERVERS']

/** `idleVariables`: variables of the environment that set nothing, each with the reason. */
export async function readConfig(options: StartOptions): Promise<{
  config: BrokerConfig
  idleVariables: [string, string][]
}> {
  try {
    const file = options.config === undefined ? [] : readProperties(options.config)
    const environment = environmentSettings(process.env)
    const flags = options.set.map((text, index) => flagSetting(text, index))
    const config = absolute(await resolveOnHost([...file, ...environment.settings, ...flags]))
    const idleVariables = Object.entries(environment.withoutEffect).filter(
      ([variable]) => !ofClients.includes(variable),
    )
    return { config, idleVariables }
  } catch (error) {
    throw error instanceof ConfigError ? configFailure(error) : error
  }
}

/** The first pass finds out which host defaults are needed: a DNS lookup can take seconds. */
async function resolveOnHost(settings: readonly Setting[]): Promise<BrokerConfig> {
  const host = hostname()
  const config = resolveConfig(settings, host)
  const where = 'naru.log.dir.candidates'
  const candidates = config.text('log.dirs') === '' ? listOf(config.text(where)).map(fromHere) : []
  const logDirs =
    candidates.length === 0 ? [] : [{ name: 'log.dirs', value: selectLogDir(candidates), where }]
  const isAdvertised = [...config.advertised, config.internal?.advertised].some(
    (address) => address?.host === host,
  )
  return resolveConfig(
    [...settings, ...logDirs],
    isAdvertised ? await canonicalHostname(host) : host,
  )
}

function readProperties(name: string): Setting[] {
  const path = fromHere(name)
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
  const at = text.indexOf('=')
  const where = `--set number ${index + 1}`
  if (at > 0) return { name: text.slice(0, at), value: text.slice(at + 1), where }
  throw new ConfigError('NARU-CFG-003', { message: `Cannot read "${text}"`, where })
}

/** The disk port takes absolute paths; a person may write relative ones. */
function absolute(config: BrokerConfig): BrokerConfig {
  const { logDirs, metadataDir } = config
  return { ...config, logDirs: logDirs.map(fromHere), metadataDir: fromHere(metadataDir) }
}
