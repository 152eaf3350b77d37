/** Config providers (KIP-297): placeholders that only a worker resolves. */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { type ConfigProblem, ConnectError, type RawConfig } from '@naru/connect-api'
import { parseProperties } from '@naru/model'
import { confine } from './allowed-paths.ts'
import { fullMatch, type WorkerConfig } from './worker-keys.ts'

export const placeholderPattern = /\$\{(file|dir|env):(?:([^}:]*):)?([^}]*)\}/g

const maxSecretBytes = 1 << 20

export interface ResolvedConfig {
  readonly config: RawConfig
  /** The values that the providers returned. */
  readonly secrets: readonly string[]
  readonly problems: readonly ConfigProblem[]
}

export type Environment = Readonly<Record<string, string | undefined>>

export async function resolvePlaceholders(
  raw: RawConfig,
  worker: WorkerConfig,
  environment: Environment,
): Promise<ResolvedConfig> {
  const values = new Map<string, string>()
  const problems: ConfigProblem[] = []
  for (const [key, text] of Object.entries(raw)) {
    for (const [placeholder, provider = '', path = '', name = ''] of text.matchAll(
      placeholderPattern,
    )) {
      try {
        if (values.has(placeholder)) continue
        values.set(placeholder, await lookUp({ provider, path, name }, worker, environment))
      } catch (error) {
        const { message, hint } = error as ConnectError
        const reason = hint === undefined ? message : `${message}. ${hint}`
        problems.push({ key, message: `Cannot resolve ${placeholder} in ${key}: ${reason}` })
      }
    }
  }
  const substitute = (text: string) =>
    text.replace(placeholderPattern, (placeholder) => values.get(placeholder) ?? placeholder)
  // The name appears in offsets, groups and statuses, so it must not be a secret.
  const entries = Object.entries(raw).map(([key, text]) => [
    key,
    key === 'name' ? text : substitute(text),
  ])
  return { config: Object.fromEntries(entries), secrets: [...values.values()], problems }
}

async function lookUp(
  { provider, path, name }: { provider: string; path: string; name: string },
  worker: WorkerConfig,
  environment: Environment,
): Promise<string> {
  if (!worker['config.providers'].includes(provider)) {
    throw new ConnectError(`${provider} is not in the worker's config.providers`)
  }
  if (provider === 'dir') {
    const key = 'config.providers.dir.param.allowed.paths'
    return readSecret(await confine(join(path, name), worker[key], key))
  }
  if (provider === 'file') {
    const key = 'config.providers.file.param.allowed.paths'
    const text = await readSecret(await confine(path, worker[key], key))
    return required(propertyOf(text, path, name), `${path} has no property ${name}`)
  }
  const key = 'config.providers.env.param.allowlist.pattern'
  if (!fullMatch(worker[key]).test(name)) {
    throw new ConnectError(`${name} does not match the worker's ${key}`)
  }
  const value = Object.hasOwn(environment, name) ? environment[name] : undefined
  return required(value, `the worker has no environment variable ${name}`)
}

async function readSecret(path: string): Promise<string> {
  const stats = await stat(path)
  if (stats.isFile() && stats.size <= maxSecretBytes) return readFile(path, 'utf8')
  throw new ConnectError(`${path} is not a regular file of at most ${maxSecretBytes} bytes`)
}

function propertyOf(text: string, path: string, name: string): string | undefined {
  try {
    return parseProperties(text, path).findLast((setting) => setting.name === name)?.value
  } catch {
    // The parser's message would quote the line.
    throw new ConnectError(`${path} is not a valid properties file`)
  }
}

function required(value: string | undefined, problem: string): string {
  if (value === undefined) throw new ConnectError(problem)
  return value
}
