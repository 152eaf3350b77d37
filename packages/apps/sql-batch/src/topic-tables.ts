import { mkdtempDisposable } from 'node:fs/promises'
import { join } from 'node:path'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Client } from '@naru/client'
import { nearestName } from '@naru/model'
import type { SchemaRegistryClient } from '@naru/serdes'
import { type Catalog, type CatalogEntry, entryStager } from './catalog.ts'
import { quoteName } from './column-types.ts'
import { BatchError, missingTable, toBatchError } from './errors.ts'
import { RecordDecoder } from './record-decoder.ts'
import { StagingFiles } from './staging-files.ts'
import {
  type LoadListener,
  stageSnapshot,
  type TopicSnapshot,
  takeSnapshot,
  topicStager,
} from './topic-snapshot.ts'

export interface TopicSource extends LoadListener {
  readonly client: Client
  /** Decodes records in Confluent's wire format. */
  readonly registry?: SchemaRegistryClient | undefined
  /** The streams and tables, which hide the topics of the same name. */
  readonly catalog?: Catalog | undefined
}

type Relation = CatalogEntry | Pick<CatalogEntry, 'name' | 'topic'>

const isEntry = (relation: Relation): relation is CatalogEntry => 'open' in relation

/** Copies topics into a database as statements refer to them. */
export class TopicTables {
  readonly #connection: DuckDBConnection
  readonly #directory: string
  readonly #source: TopicSource
  readonly #decoder: RecordDecoder

  constructor(connection: DuckDBConnection, directory: string, source: TopicSource) {
    this.#connection = connection
    this.#directory = directory
    this.#source = source
    this.#decoder = new RecordDecoder(source.registry)
  }

  /**
   * Loads the topics that a statement reads. Only DuckDB knows which names are tables, so this
   * prepares the statement, loads the table that the error reports as missing, and repeats.
   */
  async loadFor(sql: string, signal: AbortSignal): Promise<void> {
    const { client, catalog } = this.#source
    let missing = await this.#bind(sql)
    if (missing === undefined) return
    const topics = (await client.admin.listTopics()).map(({ name }) => ({ name, topic: name }))
    const relations: readonly Relation[] = [...((await catalog?.(signal)) ?? []), ...topics]
    const text = sql.toLowerCase()
    const mentioned = new Set(relations.filter(({ name }) => text.includes(name.toLowerCase())))
    // Fixes all end offsets first, so that the topics of a join are read as of the same moment.
    const snapshots = new Map<string, Promise<TopicSnapshot>>()
    for (const { topic } of mentioned)
      if (!snapshots.has(topic)) snapshots.set(topic, takeSnapshot(client, topic))
    await Promise.allSettled(snapshots.values())
    for (; missing !== undefined; missing = await this.#bind(sql)) {
      const { name, error } = missing
      const relation = resolve(name, [...mentioned])
      if (relation === undefined) throw unknownName(name, relations, toBatchError(error, { sql }))
      mentioned.delete(relation)
      const snapshot = await (snapshots.get(relation.topic) as Promise<TopicSnapshot>)
      await this.#createTable(relation, snapshot, signal)
    }
  }

  async #bind(sql: string): Promise<{ name: string; error: unknown } | undefined> {
    try {
      const statement = await this.#connection.prepare(sql)
      statement.destroySync()
      return undefined
    } catch (error) {
      const name = missingTable(error)
      if (name === undefined) throw error
      return { name, error }
    }
  }

  async #createTable(relation: Relation, snapshot: TopicSnapshot, signal: AbortSignal) {
    await using directory = await mkdtempDisposable(join(this.#directory, 'staging-'))
    const files = new StagingFiles(directory.path)
    const stager = isEntry(relation)
      ? entryStager(relation, await relation.open(signal), files)
      : topicStager(relation.topic, this.#decoder, files)
    await stageSnapshot(snapshot, files, { ...this.#source, stager, signal })
    try {
      await this.#connection.run(`CREATE TABLE ${quoteName(relation.name)} AS ${stager.query()}`)
    } catch (error) {
      throw toBatchError(error, { context: `Cannot load topic ${snapshot.topic}: ` })
    }
  }
}

/** DuckDB ignores case. A stream or table goes before a topic, and then the exact spelling. */
function resolve(name: string, relations: readonly Relation[]): Relation | undefined {
  const matches = relations.filter((each) => each.name.toLowerCase() === name.toLowerCase())
  const candidates = matches.some(isEntry) ? matches.filter(isEntry) : matches
  return candidates.find((each) => each.name === name) ?? candidates[0]
}

function unknownName(name: string, relations: readonly Relation[], cause: unknown): BatchError {
  const nearest = nearestName(
    name,
    relations.map((each) => each.name),
  )
  const hint = nearest
    ? `Did you mean ${quoteName(nearest)}?`
    : 'A name with a dot or a hyphen needs double quotes.'
  const subject = relations.some(isEntry) ? 'Stream, table or topic' : 'Topic'
  const { position } = cause as BatchError
  return new BatchError(`${subject} ${name} does not exist\n${hint}`, { position })
}
