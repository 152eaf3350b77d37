import { type DataSchema, nullData, type SchemaAndValue } from '@naru/data'
import { schemaCache, stringifyExtendedJson } from '@naru/data/internal'
import { parsePipeline } from '../bson/pipeline.ts'
import type { RawDocument } from '../bson/raw-document.ts'
import { namespaceOf } from '../capture/capture.ts'
import type { CollectionTopics, TopicNaming } from '../capture/collection-topics.ts'
import { exclusionCheck } from '../capture/pipeline-exclusions.ts'
import type { EventMapper } from '../capture/records.ts'
import { copiesExisting, parseNamespaceMap, type SourceConfig } from './config.ts'
import { jsonForms, withSchema } from './formats.ts'

export function eventMapper(config: SourceConfig, topics: CollectionTopics): EventMapper {
  const encodeKey = encoder(config['output.format.key'], config)
  const encodeValue = encoder(config['output.format.value'], config)
  const hasTombstones = config['publish.full.document.only.tombstone.on.delete']
  const checkHidden = exclusionCheck({
    hint: 'Remove that too in pipeline. For a change with a dot in its name, remove updateDescription',
    pipeline: config.pipeline,
    copyPipeline: copiesExisting(config) ? config['startup.mode.copy.existing.pipeline'] : '',
    isDocumentOnly: config['publish.full.document.only'],
  })
  return (event) => {
    checkHidden(event)
    const document = config['publish.full.document.only'] ? event.document('fullDocument') : event
    const isTombstone = hasTombstones && event.string('operationType') === 'delete'
    if (document === undefined && !isTombstone)
      return 'publish.full.document.only is set, and the event has no document'
    const documentKey = config['change.stream.document.key.as.key'] && event.document('documentKey')
    const ns = namespaceOf(event) ?? { db: config.database, coll: config.collection }
    const key = encodeKey(documentKey || event.pick('_id'))
    const value = isTombstone || document === undefined ? nullData : encodeValue(document)
    return [{ topic: topics.topicOf(ns), key, value }]
  }
}

export function topicNaming(config: SourceConfig, id: string): TopicNaming {
  const names = parseNamespaceMap(config['topic.namespace.map'])
  const join = (...parts: string[]) => parts.filter(Boolean).join(config['topic.separator'])
  const topicOf: TopicNaming['topicOf'] = ({ db: database, coll: collection }) => {
    if (database === '') throw new Error('the event has no ns, from which the topic is derived')
    const renamed = names.get(database)
    const name =
      names.get(`${database}.${collection}`) ??
      (renamed === undefined ? names.get('*') : undefined) ??
      join(renamed ?? database, collection)
    return join(config['topic.prefix'], name, config['topic.suffix'])
  }
  const isChosen: TopicNaming['isChosen'] = ({ db, coll }) =>
    [`${db}.${coll}`, db, '*'].some((name) => names.has(name))
  return { id, delimiter: config['topic.separator'], topicOf, isChosen }
}

/** Whether a topic has one collection, and the last record of a key has its document or delete. */
export function hasWholeDocuments(config: SourceConfig): boolean {
  const mode = config['change.stream.full.document']
  const isWhole = config['publish.full.document.only']
    ? config['publish.full.document.only.tombstone.on.delete'] && mode !== 'whenAvailable'
    : mode === 'updateLookup' || mode === 'required'
  return (
    isWhole &&
    config['change.stream.document.key.as.key'] &&
    parsePipeline(config.pipeline).length === 0 &&
    parseNamespaceMap(config['topic.namespace.map']).size === 0
  )
}

const stringSchema: DataSchema = { type: 'string' }
const bytesSchema: DataSchema = { type: 'bytes' }

function encoder(
  format: SourceConfig['output.format.value'],
  config: SourceConfig,
): (document: RawDocument) => SchemaAndValue {
  if (format === 'bson') {
    return ({ bytes }) => ({ schema: bytesSchema, value: bytes })
  }
  if (format === 'json') {
    const name = config['output.json.formatter'].split('.').at(-1) as keyof typeof jsonForms
    const print = (document: RawDocument) =>
      stringifyExtendedJson(document.decode(), jsonForms[name])
    return (document) => ({ schema: stringSchema, value: print(document) })
  }
  const reuse = schemaCache()
  return (document) => {
    const { schema, value } = withSchema(document.decode())
    return { schema: reuse(schema), value }
  }
}
