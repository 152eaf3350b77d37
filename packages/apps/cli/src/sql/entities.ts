/** Presents the elements of a `/ksql` response. */

import { warn } from '@naru/cli-kit'
import { dateOf } from '@naru/platform'
import type { ResultPrinter } from './engine.ts'

interface TypeDescription {
  readonly type: string
  readonly fields?: readonly FieldDescription[] | null
  readonly memberSchema?: TypeDescription | null
  readonly parameters?: { readonly precision?: number; readonly scale?: number }
}

interface FieldDescription {
  readonly name: string
  readonly schema: TypeDescription
  /** `KEY` or `HEADER`; absent for a value column. */
  readonly type?: string
}

interface SourceDescription {
  readonly name: string
  readonly fields: readonly FieldDescription[]
  readonly extended: boolean
  readonly readQueries: readonly { readonly id: string }[]
  readonly writeQueries: readonly { readonly id: string }[]
}

/** What the server knows of a persistent query that is running. */
interface QueryProgress {
  readonly id?: string
  readonly watermark?: number | null
  readonly heldBackBy?: {
    readonly source: string
    readonly partition: number
    readonly reason: string
  } | null
  readonly lateRecords?: number
  readonly skippedRecords?: number
  readonly missingTasks?: number
  /** A hint says why the query may have no results, which is often no fault. */
  readonly notices?: readonly { readonly message: string; readonly isHint?: boolean }[]
}

interface QueryDescription extends QueryProgress {
  readonly statementText: string
  readonly state?: string | null
  readonly executionPlan: string
  readonly queryErrors?: readonly { readonly errorMessage: string }[]
}

interface Overload {
  readonly arguments: readonly { readonly type: string; readonly isVariadic: boolean }[]
  readonly returnType: string
}

export interface Entity {
  readonly '@type': string
  readonly message?: string
  readonly warnings?: readonly { readonly message: string }[]
  readonly commandSequenceNumber?: number
  readonly commandStatus?: { readonly message: string }
  readonly sourceDescription?: SourceDescription
  readonly sourceDescriptions?: readonly SourceDescription[]
  readonly queryDescription?: QueryDescription
  readonly queryDescriptions?: readonly QueryDescription[]
  readonly types?: Readonly<Record<string, TypeDescription>>
  readonly properties?: readonly object[]
  readonly topics?: readonly { readonly name: string; readonly replicaInfo: readonly number[] }[]
  readonly queries?: readonly (QueryProgress & {
    readonly queryType: string
    readonly state: string
    readonly queryString: string
    readonly error?: string
  })[]
  readonly name?: string
  readonly description?: string
  readonly functions?: readonly ({ readonly name: string } & Overload)[]
}

const envelope = new Set(['@type', 'statementText', 'warnings'])

export async function printEntity(entity: Entity, printer: ResultPrinter): Promise<void> {
  const { commandStatus, sourceDescription, sourceDescriptions, queryDescription } = entity
  for (const { message } of entity.warnings ?? []) warn(message)
  if (entity['@type'] === 'warning_entity') return warn(entity.message ?? '')
  if (commandStatus !== undefined) return printer.message(commandStatus.message)
  if (queryDescription !== undefined) {
    const error = lastError(queryDescription)
    if (error !== undefined) warnInLines(`The last failure of the query: ${error}`)
    for (const { message } of queryDescription.notices ?? []) warn(message)
    const lines = queryDescription.executionPlan.trimEnd().split('\n')
    return printer.rows({ columns: ['PLAN'], rows: [lines.map((line) => [line])] })
  }
  const sources = sourceDescription ? [sourceDescription] : sourceDescriptions
  if (sources !== undefined) {
    for (const source of sources) await printSource(source, entity, printer)
    return
  }
  const summary = summaryOf(entity)
  if (summary !== undefined) {
    await printList(summary, printer)
    for (const { id, notices = [] } of entity.queries ?? entity.queryDescriptions ?? [])
      for (const { message } of notices.filter((it) => !it.isHint)) warn(`Query ${id}: ${message}`)
    for (const { id, error } of entity.queries ?? [])
      if (error !== undefined) warnInLines(`Query ${id}: ${error}`)
    return
  }
  const members = Object.entries(entity).filter(([name]) => !envelope.has(name))
  const list = members.length === 1 ? members[0]?.[1] : undefined
  await (Array.isArray(list) ? printList(list, printer) : printMembers(members, printer))
}

/** The error of a query can end with statements, each on a line of its own. */
export function warnInLines(text: string): void {
  const [first = '', ...rest] = text.split('\n')
  warn(first, rest.length === 0 ? undefined : rest.join('\n'))
}

const lastError = ({ queryErrors }: QueryDescription) => queryErrors?.at(-1)?.errorMessage

function progressOf(query: QueryProgress) {
  const { watermark, heldBackBy: input, missingTasks } = query
  return {
    watermark: typeof watermark === 'number' ? dateOf(watermark).toJSON() : undefined,
    heldBackBy: input ? `${input.source} partition ${input.partition}: ${input.reason}` : undefined,
    late: query.lateRecords,
    skipped: query.skippedRecords,
    ...(missingTasks ? { missingTasks } : undefined),
  }
}

/** Flat rows for the entities whose members are nested or redundant. */
function summaryOf(entity: Entity): readonly object[] | undefined {
  switch (entity['@type']) {
    case 'properties':
      return entity.properties
    case 'type_list':
      return Object.entries(entity.types ?? {}).map(([name, type]) => ({
        name,
        type: formatType(type),
      }))
    case 'kafka_topics':
    case 'kafka_topics_extended':
      return entity.topics?.map(({ name, replicaInfo, ...consumerCounts }) => ({
        name,
        partitions: replicaInfo.length,
        replicas: replicaInfo[0],
        ...consumerCounts,
      }))
    case 'queries':
      return entity.queries?.map((query) => ({
        id: query.id,
        type: query.queryType,
        state: query.state,
        heldBackBy: progressOf(query).heldBackBy,
        statement: oneLine(query.queryString),
      }))
    case 'query_descriptions':
      return entity.queryDescriptions?.map((query) => ({
        id: query.id,
        state: query.state,
        ...progressOf(query),
        lastError: lastError(query),
        statement: oneLine(query.statementText),
      }))
    case 'describe_function':
      return entity.functions?.map(({ arguments: parameters, returnType }, index) => ({
        signature: `${entity.name}(${parameters.map(({ type, isVariadic }) => (isVariadic ? `${type}...` : type)).join(', ')})`,
        returns: returnType,
        description: index === 0 ? entity.description : '',
      }))
    default:
      return undefined
  }
}

const oneLine = (text: string) => text.replace(/\s*\n\s*/g, ' ')

async function printSource(
  { fields, ...details }: SourceDescription,
  entity: Entity,
  printer: ResultPrinter,
): Promise<void> {
  const rows = fields.map(({ name, schema, type = '' }) => [name, formatType(schema), type])
  if (entity.sourceDescriptions) await printer.message(details.name)
  await printer.rows({ columns: ['COLUMN', 'TYPE', 'ROLE'], rows: [rows] })
  if (!details.extended) return
  const { readQueries, writeQueries } = details
  const members = {
    ...details,
    readQueries: readQueries.map(({ id }) => id),
    writeQueries: writeQueries.map(({ id }) => id),
  }
  await printMembers(
    Object.entries(members).filter(([name, value]) => name !== 'extended' && value !== ''),
    printer,
  )
}

async function printList(items: readonly object[], printer: ResultPrinter): Promise<void> {
  if (items.length === 0) return printer.message('none found')
  const names = [...new Set(items.flatMap(Object.keys))]
  const rows = items.map((item) => names.map((name) => Reflect.get(item, name)))
  await printer.rows({ columns: names, rows: [rows] })
}

function printMembers(members: readonly [string, unknown][], printer: ResultPrinter) {
  return printer.rows({ columns: ['property', 'value'], rows: [members] })
}

function formatType({ type, fields, memberSchema, parameters }: TypeDescription): string {
  if (parameters)
    return `${type}(${parameters.precision}${type === 'DECIMAL' ? `, ${parameters.scale}` : ''})`
  if (memberSchema) return `${type}<${type === 'MAP' ? 'STRING, ' : ''}${formatType(memberSchema)}>`
  if (!fields) return type
  return `STRUCT<${fields.map(({ name, schema }) => `${name} ${formatType(schema)}`).join(', ')}>`
}
