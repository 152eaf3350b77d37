import type { ConfigKeys, ConfigOf, ConnectRecord, Logger } from '@naru/connect-api'
import type { SchemaAndValue } from '@naru/data'

/** Returns null to drop the record. Never modifies its input. */
export type Transform = (record: ConnectRecord) => ConnectRecord | null
export type Predicate = (record: ConnectRecord) => boolean

export interface PluginContext {
  readonly connectorType: 'source' | 'sink'
  readonly logger: Logger
}

export interface Plugin<T, Keys extends ConfigKeys = ConfigKeys> {
  /** The Java class. */
  readonly name: string
  readonly keys: Keys
  /** @throws OptionError for a value that `keys` cannot rule out. */
  create(config: ConfigOf<Keys>, context: PluginContext): T
}

export class OptionError extends Error {
  override readonly name = 'OptionError'
  readonly key: string

  /** `expectation` follows the name of the key, as in `must not be empty`. */
  constructor(key: string, expectation: string) {
    super(expectation)
    this.key = key
  }
}

/** Blames an option for the failure of `parse`. */
export function parseOption<T>(key: string, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw new OptionError(key, `is invalid: ${(error as Error).message}`)
  }
}

export const kafkaPackage = 'org.apache.kafka.connect.transforms'

export function transformation<const Keys extends ConfigKeys>(
  name: string,
  keys: Keys,
  create: Plugin<Transform, Keys>['create'],
): Plugin<Transform> {
  return {
    name: name.includes('.') ? name : `${kafkaPackage}.${name}`,
    keys,
    create,
  } as Plugin<Transform>
}

export type Part = 'key' | 'value'
export type DataTransform = (data: SchemaAndValue, record: ConnectRecord) => SchemaAndValue

/** Defines the `$Key` and `$Value` variants of a transformation. */
export function variants<const Keys extends ConfigKeys>(
  name: string,
  keys: Keys,
  create: (config: ConfigOf<Keys>, context: PluginContext, part: Part) => Transform,
): Plugin<Transform>[] {
  return [
    transformation(`${name}$Key`, keys, (config, context) => create(config, context, 'key')),
    transformation(`${name}$Value`, keys, (config, context) => create(config, context, 'value')),
  ]
}

/** Like `variants`, for a transformation that changes only the key or value. */
export function dataVariants<const Keys extends ConfigKeys>(
  name: string,
  keys: Keys,
  create: Plugin<DataTransform, Keys>['create'],
): Plugin<Transform>[] {
  return variants(name, keys, (config, context, part) => {
    const transform = create(config, context)
    return (record) => ({ ...record, [part]: transform(record[part], record) })
  })
}
