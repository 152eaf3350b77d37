/** Presents the elements of a `/ksql` response. */
import { warn } from '../output/style.ts'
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
}

export interface Entity {
  readonly '@type': string
  readonly message?: string
  readonly warnings?: readonly { readonly message: string }[]
  readonly commandSequenceNumber?: number
  readonly commandStatus?: { readonly message: string }
  readonly sourceDescription?: SourceDescription
  readonly sourceDescriptions?: readonly SourceDescription[]
  readonly queryDescription?: { readonly executionPlan: string }
  readonly functions?: readonly { readonly name: string }[]
}

const envelope = new Set(['@type', 'statementText', 'warnings'])

export async function printEntity(entity: Entity, printer: ResultPrinter): Promise<void> {
  const { commandStatus, sourceDescription, sourceDescriptions, queryDescription } = entity
  for (const { message } of entity.warnings ?? []) warn(message)
  if (entity['@type'] === 'warning_entity') return warn(entity.message ?? '')
  if (commandStatus !== undefined) return printer.message(commandStatus.message)
  if (queryDescription !== undefined) {
    const lines = queryDescription.executionPlan.trimEnd().split('\n')
    return printer.rows({ columns: ['PLAN'], rows: [lines.map((line) => [line])] })
  }
  const sources = sourceDescription ? [sourceDescription] : sourceDescriptions
  if (sources !== undefined) {
    for (const source of sources) await printSource(source, entity, printer)
    return
  }
  const members = Object.entries(entity).filter(([name]) => !envelope.has(name))
  const list = members.length === 1 ? members[0]?.[1] : undefined
  await (Array.isArray(list) ? printList(list, printer) : printMembers(members, printer))
}

async function printSource(
  { fields, ...details }: SourceDescription,
  entity: Entity,
  printer: ResultPrinter,
): Promise<void> {
  const rows = fields.map(({ name, schema, type = '' }) => [name, formatType(schema), type])
  await printer.rows({ columns: ['COLUMN', 'TYPE', 'ROLE'], rows: [rows] })
  const isExtended = entity.sourceDescriptions || ('extended' in details && details.extended)
  if (isExtended) await printMembers(Object.entries(details), printer)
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
  if (type === 'DECIMAL' && parameters)
    return `DECIMAL(${parameters.precision}, ${parameters.scale})`
  if (memberSchema) return `${type}<${type === 'MAP' ? 'STRING, ' : ''}${formatType(memberSchema)}>`
  if (!fields) return type
  return `STRUCT<${fields.map(({ name, schema }) => `${name} ${formatType(schema)}`).join(', ')}>`
}
