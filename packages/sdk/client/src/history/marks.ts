/**
 * The marks that a service, such as a connector, stores with its positions. A restore of the
 * cluster takes every partition back independently, and starts a new history, in which offsets are
 * reused. Comparing the marks with the logs then shows whether continuing would lose or repeat
 * records (history-guard.ts).
 */
import type { TopicPartition } from '../partition-views.ts'

/** A partition and an offset in it, without a leader epoch. */
export interface LogOffset extends TopicPartition {
  readonly offset: bigint
}

/** States that a partition had reached `offset` in a history of the cluster. */
export interface Mark extends LogOffset {
  /** The start of the topic's id. A mark says nothing about another topic of the same name. */
  readonly topicTag: string
  readonly history: number
  /**
   * - `read`: the service has consumed the records before `offset`.
   * - `written`: its last record precedes `offset`.
   * - `baseline`: it has written nothing since the partition ended at `offset`.
   */
  readonly kind: 'read' | 'written' | 'baseline'
}

const signs = { read: '<', written: '>', baseline: '=' } as const
const kinds = { '<': 'read', '>': 'written', '=': 'baseline' } as const

export function topicTagOf(topicId: string): string {
  return topicId.slice(0, 8)
}

/** Text without spaces, such as `orders:TAG:0:3<1000;totals:TAG:0:0>52,1=7`. */
export function encodeMarks(marks: Iterable<Mark>): string {
  const groups = Map.groupBy(marks, (mark) => `${mark.topic}:${mark.topicTag}:${mark.history}`)
  const entryOf = ({ partition, kind, offset }: Mark) => `${partition}${signs[kind]}${offset}`
  return [...groups].map(([head, group]) => `${head}:${group.map(entryOf).join()}`).join(';')
}

/** Ignores text of any other form: anyone who may commit for a group can write its metadata. */
export function decodeMarks(text: string): Mark[] {
  return text.split(';').flatMap((group) => {
    const [, topic = '', topicTag = '', history, entries] =
      /^([\w.-]+):([\w-]*):(\d{1,4}):(.*)$/.exec(group) ?? []
    return (entries?.split(',') ?? []).flatMap((entry) => {
      const [, partition, sign, offset] = /^(\d{1,9})([<>=])(\d{1,18})$/.exec(entry) ?? []
      if (offset === undefined) return []
      return {
        topic,
        topicTag,
        history: Number(history),
        partition: Number(partition),
        kind: kinds[sign as keyof typeof kinds],
        offset: BigInt(offset),
      }
    })
  })
}

/** A field to append to the metadata of a committed offset. */
export function marksField(marks: Iterable<Mark>): string {
  return ` marks=${encodeMarks(marks)}`
}

/** The marks in the metadata of a committed offset. A reset of the offset removes them. */
export function marksIn({ metadata }: { readonly metadata: string }): Mark[] {
  return decodeMarks(/ marks=(\S*)/.exec(metadata)?.[1] ?? '')
}
