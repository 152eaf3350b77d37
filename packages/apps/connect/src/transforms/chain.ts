/** Builds the transformations of a connector from its `transforms.*` and `predicates.*` keys. */
import { isAssertionFailure, type Logger, silentLogger } from '@naru/base'
import {
  type ConfigKeys,
  type ConfigOf,
  type ConfigProblem,
  ConnectError,
  type ConnectRecord,
  DataError,
  type RawConfig,
} from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { listOf, nearestName } from '@naru/model'
import { withPrefix } from '../config/connector-keys.ts'
import { javaKeysOf } from '../config/java-keys.ts'
import { checkUnused } from '../config/unused-keys.ts'
import { isInvalidData } from '../plugins/invalid-data.ts'
import { findPlugin, javaPluginHint, problemOf, simpleName } from '../plugins/lookup.ts'
import type { Plugin, PluginContext, Predicate, Transform } from './plugin.ts'
import { predicates } from './predicates.ts'
import { transformations } from './transformations.ts'

export interface TransformStep {
  readonly alias: string
  readonly className: string
  /** Returns null to drop the record. Throws `DataError` if it cannot be transformed. */
  readonly apply: Transform
  /** Set if the step masks or removes fields by their names. */
  readonly hiding?: {
    /** The names that it masks or excludes. */
    readonly fields: readonly string[]
    /** Its `naru.visible.fields`. */
    readonly visible: readonly string[]
    /** Obeys the step's predicate only if the record's original topic alone decides that. */
    readonly apply: Transform
  }
}

export interface TransformChain {
  /** Complete only if there are no problems. */
  readonly steps: readonly TransformStep[]
  readonly problems: readonly ConfigProblem[]
  readonly warnings: readonly ConfigProblem[]
}

interface Classes {
  readonly transformations: readonly Plugin<Transform>[]
  readonly predicates: readonly Plugin<Predicate>[]
}

export interface ChainOptions {
  /** The classes that a config may name. Default: the built-in ones. */
  readonly classes?: Classes
  readonly logger?: Logger
}

const maxAliases = 100
const builtIn = new Set<unknown>([...transformations, ...predicates])

const stepKeys = {
  predicate: { type: 'string', default: '', documentation: 'The alias of a predicate.' },
  negate: { type: 'boolean', default: 'false', documentation: 'Inverts the predicate.' },
} as const

/** As in Kafka, the keys of an alias that is not listed are ignored. */
export function buildTransforms(
  config: RawConfig,
  connectorType: 'source' | 'sink',
  { classes = { transformations, predicates }, logger = silentLogger }: ChainOptions = {},
): TransformChain {
  const reader = new ChainReader(config, { connectorType, logger })
  const conditions = new Map(
    reader
      .aliases('predicates')
      .map((alias) => [alias, reader.instance(`predicates.${alias}.`, classes.predicates, {})]),
  )
  let isRoutedByContent = false
  const steps = reader.aliases('transforms').flatMap((alias): TransformStep | [] => {
    const prefix = `transforms.${alias}.`
    const built = reader.instance(prefix, classes.transformations, stepKeys)
    const { predicate, negate } = reader.parse(prefix, stepKeys) ?? { predicate: '', negate: false }
    if (predicate !== '' && !conditions.has(predicate)) {
      reader.reject(`${prefix}predicate`, `must be listed in predicates, got ${predicate}`)
    }
    if (negate && predicate === '') reader.reject(`${prefix}negate`, 'requires a predicate')
    if (built === undefined) return []
    const condition = conditions.get(predicate)
    const applies: Predicate = (record) =>
      condition === undefined || checkedMatch(condition.instance(record)) !== negate
    const { name, instance, options } = built
    const step = stepOf(alias, name, instance, applies)
    isRoutedByContent ||= name.includes('.ExtractTopic$') || Boolean(options['route.by.field'])
    if (!/\.(Mask|Replace)Field\$(Key|Value)$/.test(name)) return step
    const isByTopic = condition?.name.endsWith('.TopicNameMatches') && !isRoutedByContent
    const visible = (options['naru.visible.fields'] ?? []) as readonly string[]
    const { apply } = isByTopic ? step : stepOf(alias, name, instance, () => true)
    const fields = (options['fields'] ?? options['exclude'] ?? []) as readonly string[]
    return { ...step, hiding: { fields, visible, apply } }
  })
  return { steps, problems: reader.problems, warnings: reader.warnings }
}

/** The keys of every class that a config names, with their prefixes. */
export function transformKeys(config: RawConfig, classes: Classes): ConfigKeys {
  const entries = Object.entries(config).flatMap(([key, type]) => {
    const [, prefix, kind] = /^((transforms|predicates)\..+\.)type$/.exec(key) ?? []
    if (prefix === undefined) return []
    const plugins = kind === 'transforms' ? classes.transformations : classes.predicates
    const plugin = findPlugin<Plugin<unknown>>(plugins, type.trim())
    return Object.entries(withPrefix(prefix, plugin?.keys ?? {}))
  })
  return Object.fromEntries(entries)
}

function stepOf(alias: string, className: string, transform: Transform, applies: Predicate) {
  const apply: Transform = (record) => {
    try {
      return applies(record) ? checkedRecord(alias, transform(record)) : record
    } catch (cause) {
      if (!isInvalidData(cause)) throw cause
      throw new DataError(`Transformation ${alias} failed: ${cause.message}`, { cause })
    }
  }
  return { alias, className, apply }
}

/** A built-in class depends on nothing but its record, which is thus the cause of any failure. */
function blamingRecord<R>(apply: (record: ConnectRecord) => R): (record: ConnectRecord) => R {
  return (record) => {
    try {
      return apply(record)
    } catch (cause) {
      if (cause instanceof ConnectError || isAssertionFailure(cause)) throw cause
      throw new DataError(cause instanceof Error ? cause.message : String(cause), { cause })
    }
  }
}

/** A plugin that breaks its contract does so for every record, so the task fails. */
function checkedRecord(alias: string, result: ConnectRecord | null): ConnectRecord | null {
  if (result === null) return null
  const isRecord =
    typeof result?.topic === 'string' &&
    result.key?.value !== undefined &&
    result.value?.value !== undefined
  if (isRecord) return result
  throw contractError(result, `Transformation ${alias} must return a record or null`)
}

function checkedMatch(result: unknown): boolean {
  if (typeof result === 'boolean') return result
  throw contractError(result, 'A predicate must return a boolean')
}

function contractError(result: unknown, expectation: string): ConnectError {
  if (!(result instanceof Promise)) return new ConnectError(`${expectation}, got ${typeof result}`)
  // An unhandled rejection would end the worker.
  result.catch(() => {})
  return new ConnectError(`${expectation}, got a promise`)
}

/** The delimiter of `Flatten`, or of an `ExtractNewDocumentState` that flattens. */
function delimiterOf(config: Readonly<Record<string, unknown>>): string | undefined {
  const key = config['flatten.struct'] ? 'flatten.struct.delimiter' : 'delimiter'
  return config[key] as string | undefined
}

class ChainReader {
  readonly problems: ConfigProblem[] = []
  readonly warnings: ConfigProblem[] = []
  readonly #config: RawConfig
  #context: PluginContext

  constructor(config: RawConfig, context: PluginContext) {
    this.#config = config
    this.#context = context
  }

  reject(key: string, expectation: string): undefined {
    this.problems.push({ key, message: `${key} ${expectation}` })
  }

  aliases(key: string): string[] {
    const aliases = listOf(this.#config[key] ?? '')
    if (aliases.length <= maxAliases && new Set(aliases).size === aliases.length) return aliases
    return this.reject(key, `must have at most ${maxAliases} aliases, each once`) ?? []
  }

  /** Returns undefined if a value is invalid. */
  parse<Keys extends ConfigKeys>(prefix: string, keys: Keys) {
    const { config, problems } = parseConfig(withPrefix(prefix, keys), this.#config)
    this.problems.push(...problems)
    const entries = Object.entries(config).map(([key, value]) => [key.slice(prefix.length), value])
    return problems.length > 0 ? undefined : (Object.fromEntries(entries) as ConfigOf<Keys>)
  }

  instance<R>(
    prefix: string,
    plugins: readonly Plugin<(record: ConnectRecord) => R>[],
    sharedKeys: ConfigKeys,
  ) {
    const plugin = this.#plugin(`${prefix}type`, plugins)
    if (plugin === undefined) return undefined
    const given = Object.keys(this.#config).filter(
      (key) => key.startsWith(prefix) && key !== `${prefix}type`,
    )
    const { problems, warnings } = checkUnused(this.#config, given, {
      keys: withPrefix(prefix, { ...plugin.keys, ...sharedKeys }),
      prefix,
      javaKeys: javaKeysOf(this.#config[`${prefix}type`]?.trim() ?? ''),
    })
    this.problems.push(...problems)
    this.warnings.push(...warnings)
    const config = this.parse(prefix, plugin.keys)
    try {
      if (config === undefined) return undefined
      const apply = plugin.create(config, this.#context)
      const delimiter = builtIn.has(plugin) && delimiterOf(config)
      const { delimiters = [] } = this.#context
      if (delimiter) this.#context = { ...this.#context, delimiters: [...delimiters, delimiter] }
      const instance = builtIn.has(plugin) ? blamingRecord(apply) : apply
      return { name: plugin.name, instance, options: config as Readonly<Record<string, unknown>> }
    } catch (error) {
      this.problems.push(problemOf(error, prefix, `${prefix}type`))
      return undefined
    }
  }

  #plugin<T>(key: string, plugins: readonly Plugin<T>[]): Plugin<T> | undefined {
    const type = this.#config[key]?.trim() ?? ''
    if (type === '') return this.reject(key, 'is required')
    const plugin = findPlugin(plugins, type)
    if (plugin !== undefined) return plugin
    const names = plugins.map(({ name }) => simpleName(name))
    const wanted = simpleName(type)
    const nearest = names.find((name) => name === `${wanted}$Value`) ?? nearestName(wanted, names)
    const suggestion = nearest === undefined ? '.' : `; did you mean ${nearest}?`
    return this.reject(
      key,
      `must be a built-in class or one in plugin.path, got ${type}${suggestion} ${javaPluginHint}`,
    )
  }
}
