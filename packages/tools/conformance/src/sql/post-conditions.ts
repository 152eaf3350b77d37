import { isDeepStrictEqual } from 'node:util'
import * as sql from '@naru/sql'
import type { CaseEngine } from './case-engine.ts'
import type { Json, Numeral } from './cases.ts'

interface ExpectedSource {
  readonly name: string
  readonly type: string
  readonly schema?: string
  readonly valueFormat?: string
  readonly keyFormat?: {
    readonly format?: string
    readonly windowType?: string
    readonly windowSize?: Numeral
  }
  readonly keyFeatures?: readonly string[]
  readonly valueFeatures?: readonly string[]
  readonly isSource?: boolean
}

interface ExpectedFormat {
  readonly format: string
  readonly properties?: Readonly<Record<string, string>>
  readonly features?: readonly string[]
  readonly windowInfo?: { readonly type: string; readonly size?: Numeral | null }
}

type ExpectedTopic = { readonly name: string; readonly partitions?: Numeral } & Record<
  'keyFormat' | 'valueFormat',
  ExpectedFormat
> &
  Partial<Record<'keySchema' | 'valueSchema', Json>>

export interface PostConditions {
  readonly sources?: readonly ExpectedSource[]
  readonly topics?: { readonly blacklist?: string; readonly topics?: readonly ExpectedTopic[] }
}

/** An aspect, what is expected of it if anything, and what it is. */
type Comparison = readonly [aspect: string, expected: unknown, actual: unknown]

/** Describes the first condition that does not hold. */
export async function violatedCondition(
  post: PostConditions,
  engine: CaseEngine,
): Promise<string | undefined> {
  const { blacklist, topics = [] } = post.topics ?? {}
  const forbidden = blacklist
    ? [...engine.topics.keys()].filter((name) => new RegExp(blacklist).test(name))
    : []
  const comparisons: Comparison[] = [
    ['blacklisted topics', [], forbidden],
    ...(post.sources ?? []).flatMap((source) => compareSource(source, engine.catalog)),
    ...(await Promise.all(topics.map((topic) => compareTopic(topic, engine)))).flat(),
  ]
  const violated = comparisons.find(
    ([, expected, actual]) => expected !== undefined && !isDeepStrictEqual(expected, actual),
  )
  return (
    violated &&
    `${violated[0]} should be ${JSON.stringify(violated[1])}, is ${JSON.stringify(violated[2])}`
  )
}

/** ksqlDB's names for how a single column is serialized, where the format allows both ways. */
function featuresOf({ format, columns, isKey }: sql.Payload): string[] {
  if (!isKey)
    return format.wrapsSingles === undefined
      ? []
      : [format.wrapsSingles ? 'WRAP_SINGLES' : 'UNWRAP_SINGLES']
  return columns.length === 1 && ['JSON', 'JSON_SR', 'AVRO'].includes(format.name)
    ? ['UNWRAP_SINGLES']
    : []
}

function parseColumns(list: string, catalog: sql.Catalog): string {
  const [statement] = sql.parseScript(`CREATE STREAM S (${list})`)
  const definitions =
    statement?.kind === 'createSource' ? statement.columns.filter((it) => 'type' in it) : []
  return sql.formatColumns(
    definitions.map(({ name, type: syntax, constraint }) => {
      const type = sql.resolveType(syntax, catalog.types)
      if (typeof constraint === 'object') return { ...constraint, name, type, role: 'header' }
      return {
        name,
        type,
        role: constraint === undefined ? 'value' : constraint === 'HEADERS' ? 'header' : 'key',
      }
    }),
  )
}

function compareSource(expected: ExpectedSource, catalog: sql.Catalog): Comparison[] {
  const { name, keyFormat } = expected
  const source = catalog.sources.get(name)
  if (source === undefined) return [[`the existence of ${name}`, true, false]]
  const [key, value] = sql.payloadsOf(source)
  const { window } = source
  return [
    [`the type of ${name}`, expected.type.toUpperCase(), source.kind],
    [
      `the schema of ${name}`,
      expected.schema && parseColumns(expected.schema, catalog),
      sql.formatColumns(source.columns),
    ],
    [`the value format of ${name}`, expected.valueFormat, source.valueFormat.name],
    [`the key format of ${name}`, keyFormat?.format, source.keyFormat.name],
    [
      `the window of ${name}`,
      keyFormat && [keyFormat.windowType ?? null, Number(keyFormat.windowSize ?? 0)],
      [window?.type ?? null, window?.sizeMs ?? 0],
    ],
    [`the key features of ${name}`, expected.keyFeatures, featuresOf(key)],
    [`the value features of ${name}`, expected.valueFeatures, featuresOf(value)],
    [`whether ${name} is a source`, expected.isSource, source.isReadOnly],
  ]
}

async function compareTopic(expected: ExpectedTopic, engine: CaseEngine): Promise<Comparison[]> {
  const { name, partitions } = expected
  const topic = engine.topics.get(name)
  if (topic === undefined) return [[`the existence of ${name}`, true, false]]
  const { source } = engine.formatOf(name)
  const { windowInfo } = expected.keyFormat
  const comparisons: Comparison[] = [
    [`the partitions of ${name}`, partitions && Number(partitions), topic.partitions],
    [
      `the window of ${name}`,
      [windowInfo?.type, Number(windowInfo?.size ?? 0) * 1000],
      [source.window?.type, source.window?.sizeMs ?? 0],
    ],
  ]
  for (const payload of sql.payloadsOf(source)) {
    const side = payload.isKey ? 'key' : 'value'
    const { format, features = [], properties = {} } = expected[`${side}Format`]
    const { delimiter, schemaId, schemaName, nullable } = payload.format
    const actual = {
      delimiter,
      schemaId: schemaId?.toString(),
      fullSchemaName: schemaName,
      nullableRepresentation: nullable?.toLowerCase(),
    }
    // ksqlDB sets this for every Protobuf format, and Naru has no other behavior.
    const { unwrapPrimitives: _, ...wanted } = properties
    comparisons.push(
      [
        `the ${side} format of ${name}`,
        [format, features],
        [payload.format.name, featuresOf(payload)],
      ],
      [`the ${side} properties of ${name}`, wanted, JSON.parse(JSON.stringify(actual))],
    )
    const schema = expected[`${side}Schema`]
    if (schema === undefined) continue
    const latest = await engine.registry.getVersion(`${name}-${side}`)
    const canonical = (text: string) =>
      latest.schemaType === 'PROTOBUF' ? text.replace(/\s+/g, ' ').trim() : JSON.parse(text)
    const text = latest.schemaType === 'PROTOBUF' ? String(schema) : JSON.stringify(schema)
    comparisons.push([`the ${side} schema of ${name}`, canonical(text), canonical(latest.schema)])
  }
  return comparisons
}
