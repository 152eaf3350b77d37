/**
 * What the connectors `MongoSource` and `MongoCdcSource` have in common: both can copy the existing
 * documents, and then follow the change stream.
 */
import { ConnectError } from '@naru/connect-api'
import {
  type ChangeStream,
  type ChangeStreamOptions,
  type Document,
  type MongoClient,
  Timestamp,
} from 'mongodb'
import type { RawDocument } from '../bson/raw-document.ts'
import type { Position } from './position.ts'

export interface Namespace {
  readonly db: string
  readonly coll: string
}

/** What a source reads. */
export interface Capture {
  readonly client: MongoClient
  /** The database and the collection that are watched. An empty name stands for all. */
  readonly scope: Namespace
  /** Narrows the scope, before the collections of a database are listed. */
  includesDatabase?(name: string): boolean
  /** The stages for the events of the change stream. */
  readonly pipeline: readonly Document[]
  readonly streamOptions: ChangeStreamOptions
  /** The documents per response, or 0 to let the server decide. */
  readonly fetchSize: number
  readonly maxBatchSize: number
}

/** Change events, and the position after them. */
export interface EventBatch {
  readonly events: readonly RawDocument[]
  /** Undefined if the source cannot resume here. */
  readonly position: Position | undefined
}

/** The captured collections that exist at a task's start. None if the user may not list them. */
export interface Listing {
  readonly collections: readonly Namespace[]
}

export const fetchOptions = ({ fetchSize }: Capture) =>
  fetchSize === 0 ? {} : { batchSize: fetchSize }

export function openStream(
  { client, scope }: Capture,
  pipeline: Document[],
  options: ChangeStreamOptions,
): ChangeStream {
  if (scope.db === '') return client.watch(pipeline, options)
  const database = client.db(scope.db)
  if (scope.coll === '') return database.watch(pipeline, options)
  return database.collection(scope.coll).watch(pipeline, options)
}

/** The cluster time of the next write. */
export async function nextClusterTime(client: MongoClient): Promise<Timestamp> {
  const { operationTime } = await client.db('admin').command({ ping: 1 })
  if (!(operationTime instanceof Timestamp)) {
    throw new ConnectError('MongoDB runs as a standalone server, which has no change streams', {
      hint: 'Convert it to a replica set; one member is enough',
    })
  }
  return new Timestamp({ t: operationTime.t, i: operationTime.i + 1 })
}

export const nameOf = ({ db, coll }: Namespace) => `${db}.${coll}`

/** The namespace of an event. A name that the event lacks is empty. */
export function namespaceOf(event: RawDocument, field = 'ns'): Namespace | undefined {
  const ns = event.document(field)
  return ns && { db: ns.string('db') ?? '', coll: ns.string('coll') ?? '' }
}

const internalDatabases = ['admin', 'config', 'local']

/**
 * The collections in the scope, sorted by name. Change streams cover neither views nor time series,
 * so those are left out.
 */
export async function listCollections(capture: Capture): Promise<Namespace[]> {
  const { client, scope } = capture
  const all = async () => {
    const { databases } = await client.db().admin().listDatabases({ nameOnly: true })
    return databases.map(({ name }) => name).filter((name) => !internalDatabases.includes(name))
  }
  const options = {
    nameOnly: true,
    authorizedCollections: true,
    readPreference: 'primary',
  } as const
  const collections: Namespace[] = []
  for (const db of scope.db === '' ? await all() : [scope.db]) {
    if (capture.includesDatabase?.(db) === false) continue
    for await (const { name } of client.db(db).listCollections({ type: 'collection' }, options)) {
      if (scope.coll === '' ? !name.startsWith('system.') : name === scope.coll)
        collections.push({ db, coll: name })
    }
  }
  return collections.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
}

/** Like `listCollections`, but undefined for a user who may only follow the change stream. */
export function tryListCollections(capture: Capture): Promise<Namespace[] | undefined> {
  const unauthorized = 13
  return listCollections(capture).catch((error) => {
    if (error?.code === unauthorized) return undefined
    throw error
  })
}
