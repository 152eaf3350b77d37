/** Shorthands for the built-in transforms and predicates. */
import {
  type ConfigKeys,
  type ConfigOf,
  type ConnectRecord,
  OptionError,
  type PluginDefinition,
  type Transform,
  type TransformContext,
} from '@naru/connect-api'
import type { SchemaAndValue } from '@naru/data'

export { OptionError, type Predicate, type Transform } from '@naru/connect-api'

export interface PluginContext extends TransformContext {
  /** What the earlier steps of the chain join the names of flattened fields with. */
  readonly delimiters?: readonly string[]
}

export type Plugin<T, Keys extends ConfigKeys = ConfigKeys> = PluginDefinition<
  T,
  PluginContext,
  Keys
>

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
