import { existsSync } from 'node:fs'
import { glob, readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import {
  ConnectError,
  type RawConfig,
  type SinkConnector,
  type SourceConnector,
} from '@naru/connect-api'
import { ConfigError, nearestName } from '@naru/model'
import { type CatalogEntry, catalog } from './catalog.ts'

export type Connector = SourceConnector | SinkConnector

export interface Plugin extends CatalogEntry {
  /** Undefined for a built-in connector, which has the version of the worker. */
  readonly version?: string | undefined
  load(): Promise<Connector>
}

/** Whether `className` names a plugin, in any of the forms that Kafka Connect accepts. */
export function hasName(
  plugin: Pick<CatalogEntry, 'name' | 'aliases'>,
  className: string,
): boolean {
  return [plugin.name, ...plugin.aliases].some((name) => {
    const simpleName = name.slice(name.lastIndexOf('.') + 1)
    return [name, simpleName, simpleName.replace(/Connector$/, '')].includes(className)
  })
}

/** The connectors that a worker can run. */
export class Plugins {
  readonly all: readonly Plugin[]

  constructor(plugins: readonly Plugin[]) {
    this.all = plugins
  }

  /** Imports the packages in `plugin.path`. They take precedence over the catalog. */
  static async discover(pluginPath: readonly string[]): Promise<Plugins> {
    const thirdParty = await Promise.all(pluginPath.map(pluginsIn))
    const builtIn = catalog.map((entry) => ({ ...entry, load: () => loadBuiltIn(entry) }))
    return new Plugins([...thirdParty.flat(), ...builtIn])
  }

  /** @throws ConnectError if the class is unknown, or its package is not installed. */
  async load(className: string, config: RawConfig = {}): Promise<Connector> {
    const candidates = this.all.filter((plugin) => hasName(plugin, className))
    const plugin = candidates.find(({ matches }) => matches?.(config) ?? true) ?? candidates[0]
    if (plugin !== undefined) return plugin.load()
    const names = this.all.map(({ name }) => name)
    const nearest = nearestName(className, names)
    throw new ConnectError(`Unknown connector class ${className}`, {
      hint: nearest ? `Did you mean ${nearest}?` : `Available connectors: ${names.join(', ')}`,
    })
  }
}

async function loadBuiltIn({ name, package: packageName }: CatalogEntry): Promise<Connector> {
  // A release compiles the connectors that need no driver into @naru/cli, beside this package.
  const compiledIn = new URL(`../../../${basename(packageName)}/src/index.js`, import.meta.url)
  const specifier = existsSync(compiledIn) ? compiledIn.href : packageName
  const { connectors } = await import(specifier).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code !== 'ERR_MODULE_NOT_FOUND') throw cause
    throw new ConnectError(`Connector ${name} is not installed`, {
      // Not `npm install NAME`: a package of that name in the registry is not ours.
      hint: `Install the tarball of ${packageName} on every worker (docs/guides/INSTALL.md), then restart it`,
    })
  })
  return (connectors as Connector[]).find((connector) => connector.name === name) as Connector
}

/** Considers only packages that depend on the API, so `directory` may be a `node_modules`. */
async function pluginsIn(directory: string): Promise<Plugin[]> {
  const plugins: Plugin[] = []
  try {
    const patterns = ['package.json', '*/package.json', '@*/*/package.json']
    for await (const file of glob(patterns, { cwd: directory })) {
      plugins.push(...(await pluginsOf(resolve(directory, file))))
    }
    if (plugins.length === 0) throw new Error('it has no connector package')
    return plugins
  } catch (error) {
    throw new ConfigError('NARU-CFG-003', {
      message: `Cannot load plugins from ${directory}: ${(error as Error).message}`,
      where: 'plugin.path',
      hint: 'A connector package depends on @naru/connect-api and exports `connectors`',
    })
  }
}

async function pluginsOf(manifestPath: string): Promise<Plugin[]> {
  const manifest = JSON.parse(await readFile(manifestPath, 'utf8'))
  if (!('@naru/connect-api' in { ...manifest.dependencies, ...manifest.peerDependencies }))
    return []
  // Within a package, its own name resolves through `exports`.
  const specifier =
    manifest.exports === undefined ? join(dirname(manifestPath), '/') : manifest.name
  const entryPoint = createRequire(manifestPath).resolve(specifier)
  const { connectors = [] } = await import(pathToFileURL(entryPoint).href)
  return (connectors as Connector[]).map((connector) => ({
    name: connector.name,
    type: connector.type,
    aliases: connector.aliases ?? [],
    package: manifest.name,
    version: manifest.version,
    load: async () => connector,
  }))
}
