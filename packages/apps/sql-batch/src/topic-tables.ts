import { mkdtempDisposable } from 'node:fs/promises'
import { join } from 'node:path'
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Client } from '@naru/client'
import { nearestName } from '@naru/model'
import type { SchemaRegistryClient } from '@naru/serdes'
import { quoteName } from './column-types.ts'
import { BatchError, missingTable, toBatchError } from './errors.ts'
import { RecordDecoder } from './record-decoder.ts'
import { StagingFiles } from './staging-files.ts'
import {
  type LoadListener,
  stageSnapshot,
  type TopicSnapshot,
  takeSnapshot,
} from './topic-snapshot.ts'

export interface TopicSource extends LoadListener {
  readonly client: Client
  /** Decodes records in Confluent's wire format. */
  readonly registry?: SchemaRegistryClient | undefined
}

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

  /** Only DuckDB's binder knows which names are tables, so each failure reveals one topic. */
  async loadFor(sql: string, signal: AbortSignal): Promise<void> {
    const { client } = this.#source
    let missing = await this.#bind(sql)
    if (missing === undefined) return
    const topics = (await client.admin.listTopics()).map(({ name }) => name)
    // All at once, so that the topics of a join are read as of the same moment.
    const mentioned = topics.filter((topic) => sql.toLowerCase().includes(topic.toLowerCase()))
    const snapshots = new Map(mentioned.map((topic) => [topic, takeSnapshot(client, topic)]))
    await Promise.allSettled(snapshots.values())
    for (; missing !== undefined; missing = await this.#bind(sql)) {
      const { name, error } = missing
      const topic = [name, ...mentioned].find(
        (candidate) => snapshots.has(candidate) && candidate.toLowerCase() === name.toLowerCase(),
      )
      if (topic === undefined) throw unknownTopic(name, topics, toBatchError(error, { sql }))
      const snapshot = await (snapshots.get(topic) as Promise<TopicSnapshot>)
      snapshots.delete(topic)
      await this.#createTable(snapshot, signal)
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

  async #createTable(snapshot: TopicSnapshot, signal: AbortSignal): Promise<void> {
    await using directory = await mkdtempDisposable(join(this.#directory, 'staging-'))
    const files = new StagingFiles(directory.path)
    await stageSnapshot(snapshot, files, { ...this.#source, decoder: this.#decoder, signal })
    try {
      await this.#connection.run(`CREATE TABLE ${quoteName(snapshot.topic)} AS ${files.query}`)
    } catch (error) {
      throw toBatchError(error, { context: `Cannot load topic ${snapshot.topic}: ` })
    }
  }
}

function unknownTopic(name: string, topics: readonly string[], cause: unknown): BatchError {
  const nearest = nearestName(name, topics)
  const hint = nearest
    ? `Did you mean ${quoteName(nearest)}?`
    : 'A name with a dot or a hyphen needs double quotes.'
  const { position } = cause as BatchError
  return new BatchError(`Topic ${name} does not exist\n${hint}`, { position })
}
