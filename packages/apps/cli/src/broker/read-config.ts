/** Loads the broker configuration. Precedence: flags, then environment, then file. */
import { type BrokerConfig, environmentSettings } from '@naru/broker'
import { resolveHostConfig } from '@naru/broker/node'
import {
  configFailure,
  flagSetting,
  readProperties,
  resolveUserPath,
  type StartOptions,
} from '@naru/cli-kit'
import { ConfigError } from '@naru/model'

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
