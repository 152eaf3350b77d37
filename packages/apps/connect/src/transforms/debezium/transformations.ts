import { eventRouter } from './event-router.ts'
import { extractNewDocumentState } from './extract-new-document-state.ts'
import { extractNewRecordState, unwrapFromEnvelope } from './extract-new-record-state.ts'
import { logicalTableRouter } from './logical-table-router.ts'
import { mongoEventRouter } from './mongo-event-router.ts'
import { readToInsertEvent } from './read-to-insert-event.ts'
import { timezoneConverter } from './timezone-converter.ts'

export const debeziumTransformations = [
  eventRouter,
  extractNewDocumentState,
  extractNewRecordState,
  logicalTableRouter,
  mongoEventRouter,
  readToInsertEvent,
  timezoneConverter,
  unwrapFromEnvelope,
]
