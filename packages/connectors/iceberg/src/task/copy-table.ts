/**
 * The settings and the first schema of a copy, which has one row for each key (copy/transition.ts).
 */
import { ConnectError, type SinkRecord } from '@naru/connect-api'
import { requireBaseline } from '@naru/relational'
import { type EventOptions, eventOf, fieldsOf } from '../copy/events.ts'
import { RowShaper } from '../copy/row-shaper.ts'
import { stateProperty } from '../copy/state.ts'
import {
  columnFinder,
  fullRowOf,
  identifierIdsOf,
  planTransition,
  type Transition,
  type TransitionOptions,
} from '../copy/transition.ts'
import type { TableDefinition } from '../io/catalog.ts'
import { type IcebergConfig, tableSettings } from '../keys.ts'
import type { Properties, TableMetadata } from '../spec/metadata.ts'
import { columnsOf } from '../spec/schema.ts'
import { evolutionOptions, inferTable, Layout } from './layout.ts'
import { routerOf } from './routing.ts'
import type { WriterContext } from './table-writer.ts'

export function eventOptionsOf(
  table: string,
  config: IcebergConfig,
  identifiers: readonly string[],
): EventOptions {
  const { idColumns } = tableSettings(config, table)
  return { cdcField: config['iceberg.tables.cdc-field'], idColumns, identifiers }
}

export function transitionOptionsOf(
  name: string,
  properties: Properties,
  config: IcebergConfig,
): TransitionOptions {
  const { branch, idColumns } = tableSettings(config, name)
  return {
    ...evolutionOptions(properties, config),
    name,
    branch,
    evolves: config['iceberg.tables.evolve-schema-enabled'],
    ignoresUnknownFields: config['naru.iceberg.ignore-unknown-fields'],
    hasIdColumns: idColumns.length > 0,
  }
}

/** @throws ConnectError if a table that begins with this record would lack earlier rows. */
export function checkFirstRecord(
  name: string,
  record: SinkRecord,
  context: Pick<WriterContext, 'config' | 'checkNewCopy'>,
): Promise<void> {
  const route = routerOf(context.config)
  return requireBaseline(context, record, ({ value }) => route(value.value).includes(name))
}

/**
 * Returns undefined for a record that has neither a row nor its schema. The table starts with the
 * record's version, or a task with a later one could not tell which columns have changed since.
 *
 * @throws DataError if the record would not fit even that table.
 */
export async function defineCopy(
  name: string,
  record: SinkRecord,
  { config, partitionCount }: Pick<WriterContext, 'config' | 'partitionCount'>,
): Promise<TableDefinition | undefined> {
  const event = eventOf(record, eventOptionsOf(name, config, []))
  if (typeof event === 'string') return undefined
  if (fieldsOf(event.row) === undefined) {
    if (event.op !== 'truncate' || (await partitionCount(event.topic)) === 1) return undefined
    // Without a table, the truncation cannot be recorded. Other partitions could then still deliver
    // the truncated rows, which would stay.
    throw new ConnectError(`The table ${name} cannot be created from a schemaless truncation`, {
      hint: 'Create the table, or use a converter with schemas.',
    })
  }
  const inferred = inferTable(fullRowOf(event), tableSettings(config, name).partitionBy, config)
  const options = transitionOptionsOf(name, inferred.properties, config)
  const key = event.keyNames.map(columnFinder(inferred.schema, options))
  // Only key columns stay required: the source may later drop the others, or allow nulls in them.
  const fields = inferred.schema.fields.map((field) =>
    key.includes(field) ? field : { ...field, required: false },
  )
  const schema = { ...inferred.schema, fields, 'identifier-field-ids': identifierIdsOf(key) }
  const metadata = emptyTable({ ...inferred, schema })
  const { state } = planTransition(metadata, event, options) as Transition
  const properties = {
    ...inferred.properties,
    [stateProperty(options.branch)]: JSON.stringify(state),
  }
  const definition = { ...inferred, schema, properties }
  new RowShaper(new Layout(definition, config), state).shape(event, { bytes: 0 })
  return definition
}

function emptyTable({ schema, spec, properties }: TableDefinition): TableMetadata {
  return {
    'format-version': 2,
    'table-uuid': '',
    location: '',
    'last-sequence-number': 0,
    'last-updated-ms': 0,
    'last-column-id': columnsOf(schema).length,
    'current-schema-id': schema['schema-id'],
    schemas: [schema],
    'default-spec-id': spec['spec-id'],
    'partition-specs': [spec],
    properties,
    snapshots: [],
    refs: {},
  }
}
