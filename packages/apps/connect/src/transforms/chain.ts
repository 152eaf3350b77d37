/** Builds the transformations of a connector from its `transforms.*` and `predicates.*` keys. */
import { type Logger, silentLogger } from '@naru/base'
import {
  type ConfigKeys,
  type ConfigOf,
  type ConfigProblem,
  ConnectError,
  type ConnectRecord,
  DataError,
  type RawConfig,
} from '@naru/connect-api'
import { parseConfig, unknownKeys } from '@naru/connect-api/internal'
import { listOf, nearestName } from '@naru/model'
import { withPrefix } from '../config/connector-keys.ts'
import {
  OptionError,
  type Plugin,
  type PluginContext,
  type Predicate,
  type Transform,
} from './plugin.ts'
import { predicates } from './predicates.ts'
import { transformations } from './transformations.ts'

export interface TransformStep {
  readonly alias: string
  readonly className: string
  /** Returns null to drop the record. Throws `DataError` if it cannot be transformed. */
  apply<R extends ConnectRecord>(record: R): R | null
}

export interface TransformChain {
  /** Complete only if there are no problems. */
  readonly steps: readonly TransformStep[]
  readonly problems: readonly ConfigProblem[]
}

const maxAliases = 100

const stepKeys = {
  predicate: { type: 'string', default: '', documentation: 'The alias of a predicate.' },
  negate: { type: 'boolean', default: 'false', documentation: 'Inverts the predicate.' },
} as const

/** As in Kafka, the keys of an alias that is not listed are ignored. */
export function buildTransforms(
  config: RawConfig,
  connectorType: 'source' | 'sink',
  logger: Logger = silentLogger,
): TransformChain {
  const reader = new ChainReader(config, { connectorType, logger })
  const conditions = new Map(
    reader
      .aliases('predicates')
      .map((alias) => [alias, reader.instance(`predicates.${alias}.`, predicates, {})?.instance]),
  )
  const steps = reader.aliases('transforms').flatMap((alias) => {
    const prefix = `transforms.${alias}.`
    const built = reader.instance(prefix, transformations, stepKeys)
    const { predicate, negate } = reader.parse(prefix, stepKeys) ?? { predicate: '', negate: false }
    if (predicate !== '' && !conditions.has(predicate)) {
      reader.reject(`${prefix}predicate`, `must be listed in predicates, got ${predicate}`)
    }
    if (negate && predicate === '') reader.reject(`${prefix}negate`, 'requires a predicate')
    if (built === undefined) return []
    const condition = conditions.get(predicate)
    const applies: Predicate = (record) => condition === undefined || condition(record) !== negate
    return stepOf(alias, built.name, built.instance, applies)
  })
  return { steps, problems: reader.problems }
}

function stepOf(alias: string, className: string, transform: Transform, applies: Predicate) {
  const apply = <R extends ConnectRecord>(record: R): R | null => {
    try {
      // A transformation copies the fields that it does not know, such as a sink record's offset.
      return applies(record) ? (transform(record) as R | null) : record
    } catch (cause) {
      if (cause instanceof ConnectError && !(cause instanceof DataError)) throw cause
      throw new DataError(`Transformation ${alias} failed: ${(cause as Error).message}`, { cause })
    }
  }
  return { alias, className, apply }
}

class ChainReader {
  readonly problems: ConfigProblem[] = []
  readonly #config: RawConfig
  readonly #context: PluginContext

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

  instance<T>(prefix: string, plugins: readonly Plugin<T>[], sharedKeys: ConfigKeys) {
    const plugin = this.#plugin(`${prefix}type`, plugins)
    if (plugin === undefined) return undefined
    const given = Object.keys(this.#config).filter(
      (key) => key.startsWith(prefix) && key !== `${prefix}type`,
    )
    this.problems.push(...unknownKeys(withPrefix(prefix, { ...plugin.keys, ...sharedKeys }), given))
    const config = this.parse(prefix, plugin.keys)
    try {
      return config && { name: plugin.name, instance: plugin.create(config, this.#context) }
    } catch (error) {
      if (!(error instanceof OptionError)) throw error
      return this.reject(prefix + error.key, error.message)
    }
  }

  /** The package of a class may be omitted. */
  #plugin<T>(key: string, plugins: readonly Plugin<T>[]): Plugin<T> | undefined {
    const type = this.#config[key]?.trim() ?? ''
    if (type === '') return this.reject(key, 'is required')
    const plugin = plugins.find(({ name }) => name === type || simpleName(name) === type)
    if (plugin !== undefined) return plugin
    const names = plugins.map(({ name }) => simpleName(name))
    const wanted = simpleName(type)
    const nearest = names.find((name) => name === `${wanted}$Value`) ?? nearestName(wanted, names)
    const suggestion = nearest === undefined ? '' : `; did you mean ${nearest}?`
    return this.reject(key, `must be a built-in class, got ${type}${suggestion}`)
  }
}

const simpleName = (name: string) => name.slice(name.lastIndexOf('.') + 1)
