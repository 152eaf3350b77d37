import { type DataSchema, isStruct } from '@naru/data'
import { exposure, failingClosed, hidingVariants, visibleKey } from './hiding.ts'
import { parsePath, syntaxKey } from './paths.ts'
import { OptionError } from './plugin.ts'
import {
  addField,
  editFields,
  type FieldEdit,
  nullDefaultKey,
  type Path,
  perSchema,
  type Rewrite,
  requireStruct,
  type Struct,
  withFields,
} from './structs.ts'

export const replaceField = hidingVariants(
  'ReplaceField',
  {
    exclude: {
      type: 'list',
      default: '',
      aliases: ['blacklist'],
      documentation: 'Fields to remove. Only these may be nested.',
    },
    include: {
      type: 'list',
      default: '',
      aliases: ['whitelist'],
      documentation: 'If not empty, the only fields to keep.',
    },
    renames: {
      type: 'list',
      default: '',
      format: { pattern: /^([^:,]+:[^:,]+(,|$))*$/, description: 'a list of old:new' },
      documentation: 'Fields to rename, as `old:new`.',
    },
    ...syntaxKey,
    ...nullDefaultKey,
    ...visibleKey,
  },
  (config, context) => {
    const topLevel = (key: string, text: string) => {
      const [name = '', ...rest] = parsePath(config, key, text)
      if (rest.length === 0) return name
      throw new OptionError(key, `must name only top-level fields, got ${text}`)
    }
    const visible = config['naru.visible.fields']
    const paths = config.exclude.map((text) => parsePath(config, 'exclude', text))
    const include = config.include.map((text) => topLevel('include', text))
    const renames = new Map(
      config.renames.map(
        (pair) => pair.split(':').map((text) => topLevel('renames', text)) as [string, string],
      ),
    )
    const exclude = topLevelNames(paths)
    const isKept = (name: string) =>
      !exclude.includes(name) && (include.length === 0 || include.includes(name))
    const subject = "ReplaceField's exclude"
    // `exclude` takes the names before `renames`. A new name only frees the place of an old one.
    const misnamed = [...renames].filter(
      ([from, to]) => isKept(from) && exclude.includes(to) && !visible.includes(from),
    )
    const replace = perSchema(config, (schema) => replacing(schema, paths, isKept, renames))
    const removes = include.length === 0 ? undefined : (name: string) => !isKept(name)
    const hide = failingClosed({ subject, paths, visible, removes }, context, replace)
    return (data, record) => {
      for (const [from, to] of misnamed) {
        if (
          isStruct(data.value) &&
          Object.hasOwn(data.value, from) &&
          !Object.hasOwn(data.value, to)
        )
          throw exposure(subject, [to], [from], record.topic)
      }
      return hide(data, record)
    }
  },
)

function topLevelNames(paths: readonly Path[]): string[] {
  return paths.flatMap((path) => (path.length === 1 ? path : []))
}

/** Removes the nested fields among `excluded`, and then filters and renames the top-level ones. */
function replacing(
  schema: DataSchema | null,
  excluded: readonly Path[],
  isKept: (name: string) => boolean,
  renames: ReadonlyMap<string, string> = new Map(),
): Rewrite {
  const nested = excluded.filter(([name = '', ...rest]) => rest.length > 0 && isKept(name))
  const edits = [...Map.groupBy(nested, ([name = '']) => name)].map(([name, group]): FieldEdit => {
    const paths = group.map((path) => path.slice(1))
    const names = topLevelNames(paths)
    return [[name], (field) => replacing(field, paths, (each) => !names.includes(each))]
  })
  const inner = edits.length > 0 ? editFields(schema, edits) : undefined
  return {
    schema: withFields(inner?.schema ?? schema, (fields) =>
      fields
        .filter(({ name }) => isKept(name))
        .map((field) => ({ ...field, name: renames.get(field.name) ?? field.name })),
    ),
    convert(value, record) {
      const struct: Struct = {}
      const fields = requireStruct(inner ? inner.convert(value, record) : value)
      for (const [name, item] of Object.entries(fields)) {
        if (isKept(name)) addField(struct, renames.get(name) ?? name, item)
      }
      return struct
    },
  }
}
