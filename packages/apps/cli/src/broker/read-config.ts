/** Loads the broker configuration. Precedence: flags, then environment, then file. */
import { dirname, resolve } from 'node:path'
import {
  type BrokerConfig,
  environmentSettings,
  planShards,
  rejectUnusedVolumes,
  resolveHostConfig,
} from '@naru/broker/shards'
import {
  configFailure,
  flagSetting,
  readConfigFile,
  resolveUserPath,
  type StartOptions,
} from '@naru/cli-kit'
import { ConfigError, type Setting } from '@naru/model'
import type { PropertiesFile } from '@naru/platform/config-providers'

/** Environment variables used only by client commands. */
const clientVariables: readonly string[] = [
  'NARU_BOOTSTRAP',
  'KAFKA_BOOTSTRAP_SERVERS',
  'NARU_COMMAND_CONFIG',
  'NARU_PROFILE',
]

/** Settings whose placeholders are not resolved yet. */
export interface ConfigSource {
  readonly settings: readonly Setting[]
  /** The directory against which relative paths are resolved. */
  readonly baseDirectory: string
  readonly file?: PropertiesFile | undefined
}

export interface LoadedConfig {
  readonly config: BrokerConfig
  readonly source: ConfigSource
  /** The environment variables that have no effect, with the reason. */
  readonly ignoredVariables: readonly [string, string][]
}

/** `defaults` have the lowest precedence. */
export function readConfig(
  options: StartOptions & { shards?: number },
  defaults: readonly Setting[] = [],
): Promise<LoadedConfig> {
  return withFailures(async () => {
    const file = readConfigFile(options)
    const environment = environmentSettings(process.env)
    const flags = options.set.map((text, index) => flagSetting(text, index))
    if (options.shards !== undefined) {
      flags.push({ name: 'naru.shards', value: String(options.shards), where: '--shards' })
    }
    const settings = [
      ...defaults,
      ...(file ? withAbsoluteBaseDir(file) : []),
      ...environment.settings,
      ...flags,
    ]
    const ignoredVariables = Object.entries(environment.ignored).filter(
      ([variable]) => !clientVariables.includes(variable),
    )
    const loaded = await resolveSource({ settings, baseDirectory: resolveUserPath('.'), file })
    return { ...loaded, ignoredVariables }
  })
}

function withAbsoluteBaseDir({ path, settings }: PropertiesFile): Setting[] {
  const directory = dirname(path)
  return settings.map((setting) =>
    setting.name === 'naru.base.dir' && setting.value !== ''
      ? { ...setting, value: resolve(directory, setting.value) }
      : setting,
  )
}

export function resolveSource(source: ConfigSource): Promise<LoadedConfig> {
  return withFailures(async () => {
    const { settings, baseDirectory, file } = source
    const config = await resolveHostConfig(settings, baseDirectory, {
      environment: process.env,
      file,
    })
    return { config, source, ignoredVariables: [] }
  })
}

/** Derives and validates the config of every shard of a host. */
export function resolveShards({ config, source }: LoadedConfig): Promise<LoadedConfig[]> {
  const resolveShard = ({ overrides }: { overrides: readonly Setting[] }) =>
    resolveSource({ ...source, settings: [...source.settings, ...overrides] })
  return withFailures(() => Promise.all(planShards(config).map(resolveShard)))
}

/** Not part of `readConfig`, because an offline command may name any directory. */
export function checkVolumes({ config }: LoadedConfig): Promise<void> {
  return withFailures(async () => rejectUnusedVolumes(config))
}

async function withFailures<T>(load: () => Promise<T>): Promise<T> {
  try {
    return await load()
  } catch (error) {
    throw error instanceof ConfigError ? configFailure(error) : error
  }
}
