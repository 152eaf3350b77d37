/**
 * Tells the errors of one document from those of its index. The same types stand for both, so the
 * reason decides. A wrong guess must not discard valid records: in doubt, the index is at fault.
 */
import type { ItemResult, ServerError } from './cluster.ts'

/** Raised while a document is parsed, or while the mapping is extended for it. */
const parsingErrors: ReadonlySet<string> = new Set([
  'mapper_parsing_exception',
  'mapper_exception',
  'document_parsing_exception',
  'strict_dynamic_mapping_exception',
  'not_x_content_exception',
])

/** A full mapping or a broken template, which some versions report as a parsing error. */
const indexReasons = [
  /^Limit of (total|nested|dimension) fields /,
  /^Failed to (parse|update) mapping/i,
  /^No (type specified|handler for type|mapper found for type) /,
  /^Root mapping definition /,
  /^unknown parameter \[.*\] on mapper /,
  /^(analyzer|normalizer) \[.*\] (has not been configured|not found)/,
  /^timed out while waiting for a dynamic mapping update/,
]

/** The reasons of an `illegal_argument_exception` that depend on the document's contents. */
const documentReasons = [
  /^Document contains at least one immense term /,
  /^DocValuesField ".*" (is too large|appears more than once)/,
  /^mapper \[.*\] (cannot be changed from type|of different type)/,
  /^can't merge a non object mapping /,
  /^Limit of mapping depth /,
  /^(field name|object field|name) (cannot|starting or ending)/,
  /^startOffset must be non-negative/,
]

/** Whether the index would accept another document in place of this one. */
export function isDocumentAtFault({ status, error }: ItemResult): boolean {
  if (status !== 400 || error === undefined) return false
  const hasReason = (patterns: readonly RegExp[]) =>
    reasonsOf(error).some((reason) => patterns.some((pattern) => pattern.test(reason)))
  if (hasReason(indexReasons)) return false
  if (parsingErrors.has(error.type)) return true
  if (error.type !== 'illegal_argument_exception') return false
  // A processor of an ingest pipeline has rejected it, unless that calls a missing pipeline.
  const processors = [error.header?.processor_type ?? []].flat()
  return processors.some((type) => type !== 'pipeline') || hasReason(documentReasons)
}

/** Elasticsearch 8 starts a reason with a position, and may prefix it with `failed to parse`. */
function reasonsOf({ reason = '', caused_by }: ServerError): string[] {
  const own = reason.replace(/^(\[-?\d+:-?\d+\] )?(failed to parse: )?/, '')
  return [own, ...(caused_by ? reasonsOf(caused_by) : [])]
}
