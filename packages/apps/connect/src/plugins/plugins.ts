import { existsSync } from 'node:fs'
import { glob, readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import {
  ConnectError,
  type PredicatePlugin,
  type RawConfig,
  type SinkConnector,
  type SourceConnector,
  type TransformPlugin,
} from '@naru/connect-api'
import { ConfigError, nearestName } from '@naru/model'
import { importOptional, missingDependencies } from '@naru/platform/optional-packages'
import { predicates, transformations } from '../transforms/index.ts'
import { type CatalogEntry, catalog } from './catalog.ts'
import { checkedConverter, checkedTransform } from './contracts.ts'
import { converters, type WorkerConverter } from './converters.ts'
import { hasName, javaPluginHint } from './lookup.ts'

export type Connector = SourceConnector | SinkConnector

export interface Plugin extends CatalogEntry {
  /** Undefined for a built-in connector, which has the version of the worker. */
  readonly version?: string | undefined
  /** Undefined for a connector that is always installed. */
  isInstalled?(): boolean
  load(): Promise<Connector>
}

/** A transform, predicate or converter. A built-in one has no version of its own. */
type Versioned<T> = T & { readonly version?: string | undefined }

interface PluginLists {
  readonly connectors: readonly Plugin[]
  readonly transformations: readonly Versioned<TransformPlugin>[]
  readonly predicates: readonly Versioned<PredicatePlugin>[]
  readonly converters: readonly Versioned<WorkerConverter>[]
}

/** The connectors, transforms, predicates and converters that a worker can run. */
export class Plugins implements PluginLists {
  readonly connectors: PluginLists['connectors']
  readonly transformations: PluginLists['transformations']
  readonly predicates: PluginLists['predicates']
  readonly converters: PluginLists['converters']

  /** The plugins of `packages` take precedence over the built-in ones. */
  constructor(packages: readonly Partial<PluginLists>[]) {
    this.connectors = packages.flatMap((each) => each.connectors ?? [])
    this.transformations = [
      ...packages.flatMap((each) => each.transformations ?? []).map(checkedTransform),
      ...transformations,
    ]
    this.predicates = [...packages.flatMap((each) => each.predicates ?? []), ...predicates]
    this.converters = [
      ...packages.flatMap((each) => each.converters ?? []).map(checkedConverter),
      ...converters,
    ]
  }

  /** Imports the packages in `plugin.path`. They take precedence over the catalog. */
  static async discover(pluginPath: readonly string[]): Promise<Plugins> {
    const thirdParty = await Promise.all(pluginPath.map(packagesIn))
    const connectors = catalog.map((entry) => ({
      ...entry,
      isInstalled: () =>
        locate(entry.package) !== undefined &&
        missingDependencies(entry.package, import.meta.url).length === 0,
      load: () => loadBuiltIn(entry),
    }))
    return new Plugins([...thirdParty.flat(), { connectors }])
  }

  /** @throws ConnectError if the class is unknown, or its package is not installed. */
  async load(className: string, config: RawConfig = {}): Promise<Connector> {
    const candidates = this.connectors.filter((plugin) => hasName(plugin, className))
    const plugin = candidates.find(({ matches }) => matches?.(config) ?? true) ?? candidates[0]
    if (plugin !== undefined) return plugin.load()
    const names = this.connectors.map(({ name }) => name)
    const nearest = nearestName(className, names)
    throw new ConnectError(`Unknown connector class ${className}`, {
      hint: nearest
        ? `Did you mean ${nearest}?`
        : `${javaPluginHint}. Available connectors: ${names.join(', ')}`,
    })
  }
}

/** The URL of a built-in package, or undefined if it is not installed. */
function locate(packageName: string): string | undefined {
  // A release compiles the connectors that need no driver into @naru/cli, beside this package.
  const compiledIn = new URL(`../../../${basename(packageName)}/src/index.js`, import.meta.url)
  if (existsSync(compiledIn)) return compiledIn.href
  try {
    return import.meta.resolve(packageName)
  } catch {
    return undefined
  }
}

async function loadBuiltIn({ name, package: packageName }: CatalogEntry): Promise<Connector> {
  const { connectors } = await importOptional(
    { name: packageName, importer: import.meta.url },
    () => import(locate(packageName) ?? packageName),
    (remedy) =>
      new ConnectError(`Connector ${name} is not installed`, {
        hint: `${remedy}\nDo so on every worker, and restart it`,
      }),
  )
  return (connectors as Connector[]).find((connector) => connector.name === name) as Connector
}

/** Considers only packages that depend on the API, so `directory` may be a `node_modules`. */
async function packagesIn(directory: string): Promise<PluginLists[]> {
  const plugins: PluginLists[] = []
  try {
    const patterns = ['package.json', '*/package.json', '@*/*/package.json']
    for await (const file of glob(patterns, { cwd: directory })) {
      plugins.push(...(await pluginsOf(resolve(directory, file))))
    }
    if (plugins.length === 0) throw new Error('it has no plugin package')
    return plugins
  } catch (error) {
    throw new ConfigError('NARU-CFG-003', {
      message: `Cannot load plugins from ${directory}: ${(error as Error).message}`,
      where: 'plugin.path',
      hint: 'A plugin package depends on @naru/connect-api and exports `connectors`, `transforms`, `predicates` or `converters`',
    })
  }
}

async function pluginsOf(manifestPath: string): Promise<PluginLists[]> {
  const manifest = JSON.parse(await readFile(manifestPath, 'utf8'))
  if (!('@naru/connect-api' in { ...manifest.dependencies, ...manifest.peerDependencies }))
    return []
  // Within a package, its own name resolves through `exports`.
  const specifier =
    manifest.exports === undefined ? join(dirname(manifestPath), '/') : manifest.name
  const entryPoint = createRequire(manifestPath).resolve(specifier)
  const exported = await import(pathToFileURL(entryPoint).href)
  const { name: packageName, version } = manifest
  const listOf = <T extends { name: string }>(kind: string): Versioned<T>[] => {
    const list = exported[kind] ?? []
    if (Array.isArray(list) && list.every((each) => typeof each?.name === 'string' && each.keys)) {
      return list.map((each) => ({ ...each, version }))
    }
    throw new Error(`${kind} of ${packageName} must be an array of plugins with a name and keys`)
  }
  const lists: PluginLists = {
    connectors: listOf<Connector>('connectors').map((connector) => ({
      name: connector.name,
      type: connector.type,
      aliases: connector.aliases ?? [],
      package: packageName,
      version,
      load: async () => connector,
    })),
    transformations: listOf('transforms'),
    predicates: listOf('predicates'),
    converters: listOf('converters'),
  }
  return Object.values(lists).some((list) => list.length > 0) ? [lists] : []
}
