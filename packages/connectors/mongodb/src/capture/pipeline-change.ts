/**
 * The stream has only the later changes of a document that a changed pipeline admits. To notice
 * that, a source stores its pipeline as the offset of a separate partition.
 */
import type { SourceOffset, SourceTaskContext } from '@naru/connect-api'
import { BSON, type Document } from 'mongodb'
import { parsePipeline } from '../bson/pipeline.ts'

export interface PipelineChange {
  /** The stages that select what the old pipeline dropped. Undefined if it dropped nothing new. */
  readonly admitted: readonly Document[] | undefined
  /** To store once those documents have been copied. */
  readonly offset: SourceOffset
}

const isFilter = (stage: Document): boolean => '$match' in stage || '$redact' in stage

/** The stages up to the last one that can drop an event. */
function filtersOf(pipeline: string): Document[] {
  const stages = parsePipeline(pipeline)
  return stages.slice(0, stages.findLastIndex(isFilter) + 1)
}

const textOf = (stages: readonly Document[]): string => BSON.EJSON.stringify(stages)

/**
 * Undefined if the pipeline filters as the stored one does. Without a stored one, nothing was
 * dropped, or it is unknown what.
 */
export async function pipelineChangeOf(
  context: Pick<SourceTaskContext<unknown>, 'offset'>,
  name: string,
  pipeline: string,
): Promise<PipelineChange | undefined> {
  const partition = { pipeline: name }
  const before = filtersOf(String((await context.offset(partition))?.['stages'] ?? ''))
  if (textOf(before) === textOf(filtersOf(pipeline))) return undefined
  const offset = { partition, offset: { stages: pipeline } }
  if (before.length === 0) return { admitted: undefined, offset }
  const matches = before.map((stage) => stage['$match'])
  // What a filter drops after another stage has changed its input is unknown, so all is copied.
  const admitted = matches.includes(undefined) ? [] : [{ $match: { $nor: [{ $and: matches }] } }]
  return { admitted, offset }
}
