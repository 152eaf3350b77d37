import { cast } from './cast.ts'
import { eventRouter } from './debezium/event-router.ts'
import { extractNewRecordState } from './debezium/extract-new-record-state.ts'
import { dropHeaders, headerFrom, insertHeader } from './headers.ts'
import { maskField } from './mask-field.ts'
import type { Plugin, Transform } from './plugin.ts'
import {
  extractField,
  flatten,
  hoistField,
  insertField,
  replaceField,
  setSchemaMetadata,
  valueToKey,
} from './reshaping.ts'
import { filter, regexRouter, timestampRouter } from './routing.ts'
import { timestampConverter } from './timestamp-converter.ts'

export const transformations: readonly Plugin<Transform>[] = [
  cast,
  dropHeaders,
  extractField,
  filter,
  flatten,
  headerFrom,
  hoistField,
  insertField,
  insertHeader,
  maskField,
  regexRouter,
  replaceField,
  setSchemaMetadata,
  timestampConverter,
  timestampRouter,
  valueToKey,
  extractNewRecordState,
  eventRouter,
].flat()
