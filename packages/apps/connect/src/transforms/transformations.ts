import { cast } from './cast.ts'
import { communityTransformations } from './community.ts'
import { confluentTransformations } from './confluent/transformations.ts'
import { debeziumTransformations } from './debezium/transformations.ts'
import { dropHeaders, headerFrom, insertHeader } from './headers.ts'
import { icebergTransformations } from './iceberg.ts'
import { maskField } from './mask-field.ts'
import type { Plugin, Transform } from './plugin.ts'
import { replaceField } from './replace-field.ts'
import {
  extractField,
  flatten,
  hoistField,
  insertField,
  setSchemaMetadata,
  valueToKey,
} from './reshaping.ts'
import { filter, regexRouter, timestampRouter } from './routing.ts'
import { timestampConverter } from './timestamp-converter.ts'

/** Kafka's come first, because a name without a package selects the first match. */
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
  debeziumTransformations,
  confluentTransformations,
  communityTransformations,
  icebergTransformations,
].flat()
