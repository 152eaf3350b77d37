/**
 * Checks the fields that `$unset` and `$project` stages remove. A change event has a document's
 * field in up to three places, and the server removes only the one that a stage names.
 */
import { type Bson, bsonField, foldName, isBson, parseExtendedJson } from '@naru/data/internal'
import type { RawDocument } from '../bson/raw-document.ts'
import { namespaceOf } from './capture.ts'
import { ExposureError, pathOfChange } from './exposure.ts'

type Path = readonly string[]

const images = ['fullDocument', 'fullDocumentBeforeChange']

/** From "Change Events" in MongoDB's manual. */
const eventFields = new Set([
  ...images,
  ...['_id', 'operationType', 'ns', 'nsType', 'to', 'documentKey', 'updateDescription'],
  ...['clusterTime', 'wallTime', 'commitTimestamp', 'lsid', 'txnNumber', 'splitEvent'],
  ...['collectionUUID', 'operationDescription', 'stateBeforeChange'],
])

/** The paths that a pipeline removes before any stage gives its input another shape. */
function excludedBy(pipeline: string): Path[] {
  const excluded: Path[] = []
  for (const stage of parseExtendedJson(pipeline || '[]') as Bson[]) {
    if (bsonField(stage, '$match') !== undefined) continue
    const unset = bsonField(stage, '$unset')
    const names = unset === undefined ? zerosIn(bsonField(stage, '$project')) : [unset].flat()
    if (names === undefined) break
    excluded.push(...names.map((name) => String(name).split('.')))
  }
  return excluded
}

/** Undefined unless a projection only excludes. */
function zerosIn(projection: Bson | undefined): string[] | undefined {
  if (!isBson('document', projection)) return undefined
  const names = projection.fields.flatMap(([name, value]) => {
    const isZero =
      value === false || (value instanceof Object && 'value' in value && `${value.value}` === '0')
    return isZero ? name : (zerosIn(value)?.map((nested) => `${name}.${nested}`) ?? [undefined])
  })
  return names.every((name) => name !== undefined) ? names : undefined
}

/** Throws if a stage for change events removes a field that none has. */
export function checkExclusions(pipeline: string): void {
  const path = excludedBy(pipeline).find(([first = '']) => !eventFields.has(first))
  if (path === undefined) return
  const name = path.join('.')
  throw new Error(`it removes ${name}, which no change event has; write fullDocument.${name}`)
}

export interface Exclusions {
  /** How to hide the field in this source. */
  readonly hint: string
  /** The stages for change events. */
  readonly pipeline: string
  /** The stages for copied documents. */
  readonly copyPipeline?: string
  /** Whether only `fullDocument` is published. */
  readonly isDocumentOnly?: boolean
}

/** Returns a function that throws if an event still has a field that a pipeline removes. */
export function exclusionCheck(exclusions: Exclusions): (event: RawDocument) => void {
  const { hint, pipeline, copyPipeline = '', isDocumentOnly } = exclusions
  const paths = [
    ...excludedBy(pipeline).flatMap(([first, ...rest]) =>
      first === 'fullDocument' && rest.length > 0 ? [rest] : [],
    ),
    ...excludedBy(copyPipeline),
  ].filter(([first]) => first !== '_id')
  if (paths.length === 0) return () => {}
  return (event) => {
    const changes = isDocumentOnly ? undefined : event.document('updateDescription')
    const places = {
      fullDocument: event.get('fullDocument'),
      fullDocumentBeforeChange: isDocumentOnly ? undefined : event.get('fullDocumentBeforeChange'),
      'updateDescription.updatedFields': changes?.get('updatedFields'),
    }
    for (const [place, document] of Object.entries(places)) {
      for (const path of paths) {
        const found = findIn(document, path)
        if (found === undefined) continue
        const rule = `A pipeline removes ${path.join('.')}`
        throw new ExposureError(rule, `${place}.${found}`, namespaceOf(event), hint)
      }
    }
  }
}

/** The name of a value at `path` in any case. A name in `updatedFields` is itself a path. */
function findIn(value: Bson | undefined, path: Path): string | undefined {
  if (Array.isArray(value)) return value.map((item) => findIn(item, path)).find(Boolean)
  if (!isBson('document', value)) return undefined
  for (const [name, item] of value.fields) {
    const steps = pathOfChange(name).slice(0, path.length)
    if (item === null || steps.some((step, at) => foldName(step) !== foldName(path[at] ?? '')))
      continue
    if (steps.length === path.length) return name
    const nested = findIn(item, path.slice(steps.length))
    if (nested !== undefined) return `${name}.${nested}`
  }
  return undefined
}
