/**
 * Refuses a new query whose result would be wrong from its start, because a table has lost rows or
 * its sink already has some. ksqlDB starts such a query, and so does its semantics here.
 */
import type { Client } from '@naru/client'
import type { Catalog, PersistentQuery, Properties } from '../catalog/catalog.ts'
import { writersOf } from '../catalog/lineage.ts'
import type { Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { isQuoted, Text, tokenize } from '../parser/tokens.ts'
import { semanticsOf } from '../semantics.ts'
import { startChecksKey, startPositionOf } from '../start-position.ts'
import { formatName } from '../types/sql-type.ts'
import type { Environment, QueryStart } from './plan.ts'

const isChecked = (properties: Properties) =>
  semanticsOf(properties) === 'standard' && properties[startChecksKey] !== false

const acceptance = `first run SET '${startChecksKey}' = 'false'.`

/** The start of a topic that is only compacted can advance without the loss of a key. */
export async function hasDeletedRecords(client: Client, topic: string): Promise<boolean> {
  const starts = await client.offsets(topic, 'earliest')
  if (starts.values().every((start) => start === 0n)) return false
  const configs = await client.admin.describeTopicConfigs(topic)
  return configs.find(({ name }) => name === 'cleanup.policy')?.value !== 'compact'
}

/** @param sources Those that the query reads from their beginning, if they are tables. */
export async function checkWholeTables(
  sources: readonly Source[],
  environment: Pick<Environment, 'properties' | 'hasDeletedRecords'>,
  howToAccept = acceptance,
): Promise<void> {
  if (!isChecked(environment.properties)) return
  for (const { kind, name, topic, window } of sources) {
    // Windows expire by design.
    if (kind !== 'TABLE' || window !== undefined) continue
    if (!(await environment.hasDeletedRecords?.(topic))) continue
    const message = `Table ${formatName(name)} may lack rows, because the oldest records of topic ${topic} have been deleted`
    const hint = `Set cleanup.policy=compact on the topic, and have its producer send all rows again. To query only the remaining rows, ${howToAccept}`
    throw new SqlError('INCOMPLETE_TABLE', message, { hint })
  }
}

/**
 * Checks the topic that a new query writes. If the user has accepted its rows, or has chosen the
 * query's start, the problem is returned as a warning.
 */
export async function checkEmptySink(
  query: Pick<PersistentQuery, 'sources' | 'isDefining'> & { readonly sink: Source },
  start: QueryStart | undefined,
  catalog: Catalog,
  { properties, hasRecords }: Environment,
): Promise<string[]> {
  const { kind, name, topic } = query.sink
  const isReplay = start === undefined && startPositionOf('persistent', properties) === 'earliest'
  const mayConflict = kind === 'TABLE' || (isReplay && mayRepeatRows(query, catalog))
  if (!mayConflict || !(await hasRecords?.(topic))) return []
  const effect =
    kind === 'TABLE'
      ? `which stay in ${formatName(name)} until the query writes the same keys`
      : 'which the query may repeat, because it starts at the earliest record'
  const message = `Topic ${topic} already has rows, ${effect}`
  if (start !== undefined || !isChecked(properties)) return [`${message}.`]
  const remedies = [
    catalog.sources.has(name)
      ? `To start empty, run DROP ${kind} ${formatName(name)} DELETE TOPIC, and create it again.`
      : `Choose another KAFKA_TOPIC or, if nothing needs the rows, run \`naru topic delete ${topic}\`.`,
    ...(kind === 'STREAM' ? ['To add only later rows, set START_FROM.'] : []),
    `To keep the rows, ${acceptance}`,
  ]
  throw new SqlError('TOPIC_NOT_EMPTY', message, { hint: remedies.join(' ') })
}

const wordsOf = (statement: string) =>
  tokenize(statement)
    .map((token) =>
      token.tokenType === Text || isQuoted(token) ? token.image : token.image.toUpperCase(),
    )
    .join(' ')

/** The query of an earlier run of the same `INSERT INTO`. A second would write each row again. */
export function findTwin(
  statement: string,
  sink: Source,
  catalog: Catalog,
  { properties }: Environment,
): PersistentQuery | undefined {
  if (!isChecked(properties)) return undefined
  const words = wordsOf(statement)
  return writersOf(catalog, sink.topic).find((writer) => wordsOf(writer.statement) === words)
}

/**
 * A stream can have the rows of other writers and of producers. But if a query defines it, and no
 * other query writes it, its rows can only be those of a predecessor.
 */
function mayRepeatRows(
  { sink, sources, isDefining }: Parameters<typeof checkEmptySink>[0],
  catalog: Catalog,
): boolean {
  const { formerInputs = [] } = catalog.sources.get(sink.name) ?? {}
  if (sources.some(({ topic }) => formerInputs.includes(topic))) return true
  return isDefining && writersOf(catalog, sink.topic).length === 0
}
