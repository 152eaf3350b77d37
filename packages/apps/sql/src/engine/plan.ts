import type { Schema, SchemaRegistryClient } from '@naru/serdes'
import type { Command, Properties } from '../catalog/catalog.ts'
import type { Source } from '../catalog/source.ts'
import type { FunctionRegistry } from '../functions/definition.ts'

export interface TopicInfo {
  readonly id?: string
  readonly partitions: number
  readonly replicas: number
}

/** What planning may look at. It only reads. */
export interface Environment {
  readonly functions: FunctionRegistry
  /** The server's defaults and the request's overrides. They are stored with a persistent query. */
  readonly properties: Properties
  readonly registry?: SchemaRegistryClient | undefined
  /** Wall-clock time in epoch milliseconds. */
  now(): number
  /** Undefined if the topic does not exist. */
  describeTopic(name: string): Promise<TopicInfo | undefined>
  /** Whether a topic exists and is not empty. */
  hasRecords?(topic: string): Promise<boolean>
  /** Whether records of a topic have been deleted other than by compaction. */
  hasDeletedRecords?(topic: string): Promise<boolean>
  /** Whether a sample shows that the keys of a topic were not partitioned by murmur2. */
  hasMisplacedKeys?(topic: string): Promise<boolean>
  /** Whether the configs of a topic show Naru's brokers, on which no retention time is set. */
  hasBuiltInRetention?(topic: string): Promise<boolean>
  /**
   * The event time of the oldest row in a sample of a source, if its age is more than `minAgeMs`.
   * @param since The record timestamp at which the sample starts. Default: the topic's start.
   */
  findOldRow?(source: Source, minAgeMs: number, since?: number): Promise<number | undefined>
}

export interface NewTopic {
  readonly name: string
  readonly partitions: number
  /** The replication factor. Undefined selects the broker's default. */
  readonly replicas: number | undefined
  readonly configs: Readonly<Record<string, string>>
}

export interface NewSchema {
  readonly subject: string
  readonly schema: Schema
}

/** How a new query takes the offsets of its predecessor. */
export interface Handover {
  readonly queryId: string
  /**
   * - `copy`: the predecessor keeps running.
   * - `fence`: it is paused, and the rows in its state are not taken over.
   * - `drain`: it first writes all rows that it has read, so that the handover is exact.
   * - `check`: it cannot run on this server, so it must have written them already.
   */
  readonly mode: 'copy' | 'fence' | 'drain' | 'check'
  /** The predecessor's repartition topics that need no drain, since tables are read again. */
  readonly tableRepartitions?: readonly string[] | undefined
}

/** Where a new query starts in `topics`: at a time in epoch milliseconds, or where another is. */
export type QueryStart = { readonly topics: readonly string[] } & (
  | { readonly timestamp: number }
  | Handover
)

/** The effects of a statement. Create the topic and schemas, apply the command, then delete. */
export interface StatementPlan {
  /** The message for the user, such as `Stream created`. */
  readonly message: string
  /** Risks of a statement that is valid. */
  readonly warnings?: readonly string[]
  /** Undefined if `IF EXISTS` or `IF NOT EXISTS` leaves nothing to do. */
  readonly command: Command | undefined
  /** The id of the query that the command creates or changes. */
  readonly queryId?: string | undefined
  /** Undefined leaves the start of a new query to `auto.offset.reset`. */
  readonly start?: QueryStart | undefined
  /** The ids of the queries whose columns the command widens. */
  readonly widenedQueries?: readonly string[]
  readonly createTopic?: NewTopic | undefined
  readonly createDeadLetterTopic?: NewTopic | undefined
  readonly registerSchemas?: readonly NewSchema[]
  readonly deleteTopic?: string | undefined
  readonly deleteSubjects?: readonly string[]
  /** The topics that the user must be allowed to read and to write. */
  readonly reads?: readonly string[]
  readonly writes?: readonly string[]
}
