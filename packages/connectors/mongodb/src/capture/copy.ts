/** Reads the existing documents as insert events. */
import { bsonField, parseExtendedJson, stringifyExtendedJson } from '@naru/data/internal'
import { type Document, Timestamp } from 'mongodb'
import { RawDocument } from '../bson/raw-document.ts'
import { toDriver } from '../bson/to-driver.ts'
import {
  type Capture,
  type EventBatch,
  fetchOptions,
  listCollections,
  type Namespace,
  nameOf,
} from './capture.ts'
import type { CopyPosition } from './position.ts'

export interface CopyPlan {
  /** The stages for the documents of a collection, or undefined to leave it out. */
  stagesOf(collection: Namespace): readonly Document[] | undefined
  /** The stages for the events. */
  readonly pipeline: readonly Document[]
}

/**
 * An interrupted copy resumes after its last `_id`. That works only if all aggregation stages are
 * filters, because any other could change the ids or the order of the documents.
 */
export const isResumable = (stages: readonly Document[]) =>
  stages.every((stage) => '$match' in stage)

/**
 * The copy need not be a consistent snapshot: it reflects at least every write before `time`, and
 * the change stream replays all others. The last batch is empty, and has the stream's position.
 */
export async function* copyExisting(
  capture: Capture,
  plan: CopyPlan,
  { time, copy: progress }: CopyPosition,
): AsyncGenerator<EventBatch> {
  // A majority read in this session waits until the writes before `time` are committed.
  await using session = capture.client.startSession({ causalConsistency: true })
  session.advanceOperationTime(Timestamp.fromBits(time.i - 1, time.t))
  const options = { ...fetchOptions(capture), raw: true, session, readConcern: 'majority' } as const
  for (const ns of await listCollections(capture)) {
    const namespace = nameOf(ns)
    const stages = plan.stagesOf(ns)
    if (stages === undefined || namespace < progress.namespace) continue
    const start = namespace === progress.namespace ? progress.after : undefined
    const pipeline = [
      // A plain $gt would match only the ids of the same BSON type.
      ...(start === undefined ? [] : [{ $match: { $expr: { $gt: ['$_id', literalId(start)] } } }]),
      { $sort: { _id: 1 } },
      ...stages,
      { $replaceRoot: { newRoot: insertEvent(ns) } },
      ...plan.pipeline,
    ]
    const collection = capture.client.db(ns.db).collection(ns.coll)
    await using cursor = collection.aggregate<Uint8Array>(pipeline, options)
    while (await cursor.hasNext()) {
      const documents = cursor.readBufferedDocuments(capture.maxBatchSize)
      const events = documents.map((bytes) => new RawDocument(bytes))
      const after = isResumable(stages) ? idOf(events.at(-1)) : undefined
      const canResume = after !== undefined || !isResumable(stages)
      yield { events, position: canResume ? { time, copy: { namespace, after } } : undefined }
    }
  }
  yield { events: [], position: { time } }
}

function insertEvent(ns: Namespace): Document {
  return {
    _id: { _id: '$_id', copyingData: { $literal: true } },
    operationType: 'insert',
    ns: { $literal: ns },
    documentKey: { _id: '$_id' },
    fullDocument: '$$ROOT',
  }
}

function literalId(after: string): Document {
  return { $literal: toDriver(bsonField(parseExtendedJson(after), '_id') ?? null) }
}

/** The `after` of a copy's position. Undefined for an id that a query could not name exactly. */
function idOf(event: RawDocument | undefined): string | undefined {
  try {
    const id = event?.document('_id')?.pick('_id').decode()
    if (id === undefined || id.fields.length === 0) return undefined
    const after = stringifyExtendedJson(id, 'canonical')
    literalId(after)
    return after
  } catch {
    return undefined
  }
}
