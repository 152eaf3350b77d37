/**
 * Makes the transformations that hide fields fail closed. Their errors are no `DataError`, because
 * `errors.tolerance=all` would copy the original record to the dead-letter topic, or skip every
 * record. They name fields, and never quote values.
 */
import { type ConfigKeys, ConnectError, type ConnectHeader } from '@naru/connect-api'
import { type DataSchema, isStruct, type Value } from '@naru/data'
import { getOwn, HiddenFields, memoize } from '@naru/data/internal'
import {
  type DataTransform,
  type Plugin,
  type PluginContext,
  type Transform,
  variants,
} from './plugin.ts'
import { renameCheck } from './renamed-fields.ts'
import { fieldsAt, type Path } from './structs.ts'

export const visibleKey = {
  'naru.visible.fields': {
    type: 'list',
    default: '',
    documentation:
      'Fields that [resemble a hidden one](#hiding-fields) but may stay visible, such as `address.name`.',
  },
} as const

export interface HidingRule {
  /** The class and its key, for messages. */
  readonly subject: string
  readonly paths: readonly Path[]
  readonly visible: readonly string[]
  /** Whether the transformation removes a top-level field for another reason. */
  readonly removes?: ((name: string) => boolean) | undefined
}

const nameOf = (path: Path): string => path.join('.')

export function exposure(subject: string, path: Path, field: Path, topic: string): ConnectError {
  const [wanted, found] = [nameOf(path), nameOf(field).slice(0, 200)]
  return new ConnectError(
    `${subject} has ${wanted}, which would leave the field ${found} of topic ${topic} visible`,
    {
      hint: `Name the field exactly. A nested one needs field.syntax.version=V2 where the class has it, or an earlier Flatten, ExtractNewRecordState or ExtractNewDocumentState. If it may stay visible, add ${found} to naru.visible.fields`,
    },
  )
}

/** Links the two events of a change of the key. */
const isKeyCopy = ({ key, value }: ConnectHeader): boolean =>
  (key === '__debezium.oldkey' || key === '__debezium.newkey') && isStruct(value)

/** Like `dataVariants`, but `$Key` also changes the copies of keys in a change event's headers. */
export function hidingVariants<const Keys extends ConfigKeys>(
  name: string,
  keys: Keys,
  create: Plugin<DataTransform, Keys>['create'],
): Plugin<Transform>[] {
  return variants(name, keys, (config, context, part) => {
    const hide = create(config, context)
    if (part === 'value') return (record) => ({ ...record, value: hide(record.value, record) })
    return (record) => {
      const key = hide(record.key, record)
      if (!record.headers?.some(isKeyCopy)) return { ...record, key }
      const headers = record.headers.map((header) => {
        if (!isKeyCopy(header)) return header
        // A sink's header converter may infer a map.
        const schema = header.schema?.type === 'struct' ? header.schema : null
        return { key: header.key, ...hide({ schema, value: header.value }, record) }
      })
      return { ...record, key, headers }
    }
  })
}

/** Runs `hide` only on data in which it misses none of the rule's fields. */
export function failingClosed(
  { subject, paths, visible, removes }: HidingRule,
  { delimiters }: PluginContext,
  hide: DataTransform,
): DataTransform {
  if (paths.length === 0) return hide
  const hidden = new HiddenFields(paths, { visible, delimiters })
  const twins = paths.flatMap((path) => {
    const twin = twinOf(path)
    const isOpen = twin && !hidden.accountsFor(twin) && !removes?.(twin[0] as string)
    return isOpen ? { path, twin } : []
  })
  const isKnown = (column: Path) =>
    hidden.accountsFor(column) || removes?.(column[0] as string) === true
  const checkRenames = renameCheck(subject, paths, isKnown)
  const missedBy = (path: Path, value: Value) =>
    hidden.exposedBy(path, removes ? withoutFields(value, removes) : value)
  // Most records need no search: their schema has the path, or no name that resembles it.
  const checksOf = memoize((schema: DataSchema) => {
    checkRenames(schema)
    const declares = (path: Path) => fieldsAt(schema, path.slice(0, -1)).includes(path.at(-1) ?? '')
    const absent = paths.filter((path) => !declares(path))
    const doubtful = absent.filter((path) => missedBy(path, sampleOf(schema)) !== undefined)
    return (value: Value) =>
      absent.length > doubtful.length && hasUndeclaredNames(schema, value) ? absent : doubtful
  })
  return (data, record) => {
    const { schema, value } = data
    if (value === null) return data
    for (const path of schema === null ? paths : checksOf(schema)(value)) {
      const field = missedBy(path, value)
      if (field !== undefined) throw exposure(subject, path, field, record.topic)
    }
    for (const { path, twin } of twins) {
      if (has(value, twin) && has(value, ['op'])) throw exposure(subject, path, twin, record.topic)
    }
    try {
      return hide(data, record)
    } catch (error) {
      const path = paths.find((each) => has(value, each))
      if (path === undefined) throw error
      const reason = (error as Error).message
      throw new ConnectError(`${subject} cannot hide ${nameOf(path)} in ${record.topic}: ${reason}`)
    }
  }
}

/** A value with every field that the schema's structs declare. */
function sampleOf(schema: DataSchema): Value {
  if (schema.type !== 'struct') return true
  return Object.fromEntries(schema.fields.map((field) => [field.name, sampleOf(field.schema)]))
}

/** Whether a value may have names that `sampleOf` lacks: in a map, an array or JSON text. */
function hasUndeclaredNames(schema: DataSchema, value: unknown): boolean {
  if (typeof value === 'string') return value.includes('{')
  if (typeof value !== 'object' || value === null) return false
  if (schema.type !== 'struct') return schema.type === 'map' || schema.type === 'array'
  const struct = value as Record<string, unknown>
  return schema.fields.some((field) => hasUndeclaredNames(field.schema, struct[field.name]))
}

function withoutFields(value: Value, removes: (name: string) => boolean): Value {
  if (!isStruct(value)) return value
  const fields = Object.entries(value).map(([name, item]) => [name, removes(name) ? null : item])
  return Object.fromEntries(fields)
}

/** A change event has each column twice. Returns the other one, also of a flattened event. */
function twinOf([first = '', ...rest]: Path): Path | undefined {
  const image = rest.length > 0 ? /^(before|after)$/ : /^(before|after)(?=[._])/
  const twin = first.replace(image, (name) => (name === 'after' ? 'before' : 'after'))
  return twin === first ? undefined : [twin, ...rest]
}

function has(value: unknown, path: Path): boolean {
  const childOf = (parent: unknown, name: string) =>
    isStruct(parent) ? getOwn(parent, name) : null
  return (path.reduce(childOf, value) ?? null) !== null
}
