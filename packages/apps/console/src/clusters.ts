/** The clusters of one console: that of the top-level keys, and those of `clusters.NAME.KEY`. */
import { ConfigError } from '@naru/model'
import { isRenewableSecret } from '@naru/platform/config-providers'
import { clusterSecurity, commonKeys, resolveConfig, type ServiceKeys } from '@naru/service-kit'
import type { Site } from './api-types.ts'
import { type ConsoleConfig, clusterKeys, clusterNamePattern, consoleKeys } from './config.ts'

const connectionKey = /^(bootstrap|security|sasl|ssl|authentication)\./
const keys: ServiceKeys = {
  ...Object.fromEntries(Object.entries(commonKeys).filter(([name]) => connectionKey.test(name))),
  ...clusterKeys,
}

/** The definition of a key of the form `clusters.NAME.KEY`. */
export function keyOfCluster(name: string): ServiceKeys[string] | undefined {
  const { key = '' } = parseName(name)
  return Object.hasOwn(keys, key) ? keys[key] : undefined
}

/**
 * The configs of the further clusters, sorted by name. A key of a cluster is never inherited from
 * the top level, which would send one cluster's credentials to another. Secrets follow `config`.
 */
export function otherClusters(config: ConsoleConfig): Map<string, ConsoleConfig> {
  const settings = new Map<string, Record<string, unknown>>()
  for (const [name, value] of Object.entries(config)) {
    const { cluster, key = '' } = parseName(name)
    if (cluster !== undefined) settings.set(cluster, { ...settings.get(cluster), [key]: value })
  }
  const defaults = Object.entries(resolveConfig({ environmentPrefix: '', keys }, []))
  const base = { ...config, ...Object.fromEntries(defaults.filter(([name]) => name in keys)) }
  return new Map(
    [...settings.keys()].sort().map((name) => {
      const own = { 'bootstrap.servers': '', ...settings.get(name), 'cluster.name': name }
      const cluster = { ...base, ...own }
      for (const key of Object.keys(own).filter(isRenewableSecret)) {
        const get = () => config[`clusters.${name}.${key}` as keyof ConsoleConfig]
        Object.defineProperty(cluster, key, { get })
      }
      const message = problemOf(cluster, config['cluster.name'])
      if (message !== undefined) throw invalidSetting(name, message)
      return [name, cluster]
    }),
  )
}

/** The prefix of the pages and the API of a further cluster. */
export function prefixOf(name: string): string {
  return `/clusters/${name}`
}

/** Links are relative to the page of the cluster `current`, so that a proxy may add a prefix. */
export function siteOf(
  current: string | undefined,
  first: string,
  others: string[],
): Pick<Site, 'cluster' | 'clusters'> {
  const root = current === undefined ? '.' : '../..'
  const clusters = [
    { name: first, href: `${root}/` },
    ...others.map((name) => ({ name, href: `${root}${prefixOf(name)}/` })),
  ]
  const isUnnamed = others.length === 0 && first === consoleKeys['cluster.name'].default
  return { cluster: isUnnamed ? undefined : (current ?? first), clusters }
}

export function invalidSetting(cluster: string, message: string): ConfigError {
  const hint = 'docs/reference/services/console.md describes the settings of the console'
  return new ConfigError('NARU-CFG-003', { message, where: `cluster ${cluster}`, hint })
}

function parseName(name: string): { cluster?: string; key?: string } {
  return /^clusters\.(?<cluster>[^.]+)\.(?<key>.+)$/.exec(name)?.groups ?? {}
}

function problemOf(config: ConsoleConfig, firstName: string): string | undefined {
  const name = config['cluster.name']
  if (!clusterNamePattern.test(name))
    return `The name of a cluster must be lowercase letters, digits and hyphens, got ${name}`
  if (name === firstName) return `The name of a cluster must differ from cluster.name, got ${name}`
  if (config['bootstrap.servers'] === '') return `clusters.${name}.bootstrap.servers is required`
  try {
    clusterSecurity(config)
    return undefined
  } catch (error) {
    if (error instanceof ConfigError) return error.message
    throw error
  }
}
