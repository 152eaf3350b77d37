import { hostname } from 'node:os'
import { resolve } from 'node:path'
import type { Setting } from '@naru/model'
import { type BrokerConfig, resolveConfig } from '../config/config.ts'
import { canonicalHostname, selectLogDir } from './host-defaults.ts'

/**
 * Resolves `settings` with the defaults of this machine. Later settings take precedence, and
 * relative paths are resolved against `baseDirectory`.
 *
 * @throws ConfigError
 */
export async function resolveHostConfig(
  settings: readonly Setting[],
  baseDirectory = '.',
): Promise<BrokerConfig> {
  const absolute = (path: string) => resolve(baseDirectory, path)
  const host = hostname()
  // The first pass finds out which host defaults are needed: a DNS lookup can take seconds.
  const draft = resolveConfig(settings, host)
  const where = 'naru.log.dir.candidates'
  const candidates = draft.text('log.dirs') === '' ? draft.get(where).map(absolute) : []
  const logDirs =
    candidates.length === 0 ? [] : [{ name: 'log.dirs', value: selectLogDir(candidates), where }]
  const isAdvertised = [...draft.advertised, draft.internal?.advertised].some(
    (address) => address?.host === host,
  )
  const config = resolveConfig(
    [...settings, ...logDirs],
    isAdvertised ? await canonicalHostname(host) : host,
  )
  return {
    ...config,
    logDirs: config.logDirs.map(absolute),
    cordonedLogDirs: config.cordonedLogDirs.map(absolute),
    metadataDir: absolute(config.metadataDir),
  }
}
