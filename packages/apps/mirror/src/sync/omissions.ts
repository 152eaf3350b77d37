/** Lists what applications have on the source, and would lack on an offset-preserving copy. */
import { formatPartition } from '@naru/client'
import type { Comparison } from '../comparison/comparison.ts'
import { known } from '../comparison/result.ts'
import { selectsTopic } from '../definition.ts'
import { omittedConfigs } from './topic-configs.ts'
import { listed, listedBySubject } from './warnings.ts'

const policy = { mode: 'preserve', isNaruTarget: true } as const

export function standbyOmissions(comparison: Comparison): string[] {
  return [topicConfigOmissions, deadLetterOmissions, repeatedJobs].flatMap((list) =>
    list(comparison),
  )
}

function topicConfigOmissions({ topics }: Comparison): string[] {
  return listedBySubject(
    topics.flatMap(({ topic, phase, source, target }) => {
      const [original, copy] = [source, target].map((side) => known(known(side)?.configs))
      if (original === undefined || (phase !== 'active' && phase !== 'new')) return []
      return omittedConfigs(original, copy ?? [], policy).map(
        (name) => [`Config ${name} is not copied for these topics`, topic] as const,
      )
    }),
  )
}

function deadLetterOmissions({ definition, source, groups }: Comparison): string[] {
  const existing = new Set(known(source.topicNames))
  const named = groups.flatMap(({ groupId, isSelected }) => {
    const configs = known(known(source.groupConfigs)?.get(groupId))
    const topic = configs?.['errors.deadletterqueue.topic.name']
    return isSelected && topic !== undefined && existing.has(topic) ? topic : []
  })
  const { copied = [], skipped = [] } = Object.groupBy(new Set(named), (topic) =>
    selectsTopic(definition, topic) ? 'copied' : 'skipped',
  )
  // The progress of a redrive refers to the id of its topic, and a copy has another id.
  const redriven = copied.filter((topic) => existing.has(`${topic}.redriven`))
  return [
    ...listed(
      'Copied queues need these dead-letter topics; add them with naru mirror add',
      skipped,
    ),
    ...listed(
      'Jobs that were redriven count as failed again in the copies of these topics',
      redriven,
    ),
  ]
}

/**
 * Only the start offset of a queue can be copied, so the jobs that are finished beyond it would run
 * again. A busy queue always has a few. This reports a start offset that has not moved since it was
 * copied, as behind a delayed job, and that of a queue whose workers have stopped.
 */
export function repeatedJobs({ topics, groups }: Comparison): string[] {
  const active = new Map(
    topics.filter(({ phase }) => phase === 'active').map((it) => [it.topic, it]),
  )
  const queues = groups.flatMap(({ groupId, isQueue, isSelected, source, target }) => {
    if (!isQueue || !isSelected) return []
    const isStopped = known(known(source)?.members)?.length === 0
    const copies = new Map(
      known(known(target)?.offsets)?.map((it) => [formatPartition(it), it.offset]),
    )
    let finished = 0
    for (const entry of known(known(source)?.offsets) ?? []) {
      const log = known(active.get(entry.topic)?.partitions[entry.partition]?.source)
      if (log !== undefined && (isStopped || copies.get(formatPartition(entry)) === entry.offset))
        finished += Math.max(0, Number(log.stableEnd - entry.offset - (entry.lag ?? 0n)))
    }
    // Rounded, because a worker logs a warning again whenever its text changes.
    return finished === 0 ? [] : `${groupId} (up to ${10 ** Math.ceil(Math.log10(finished))})`
  })
  return listed('These queues would repeat the finished jobs that follow an unfinished one', queues)
}
