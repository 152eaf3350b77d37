/** Lists what applications have on the source, and would lack on an offset-preserving copy. */
import type { Comparison } from '../comparison/comparison.ts'
import { known } from '../comparison/result.ts'
import { selectsTopic } from '../definition.ts'
import { omittedConfigs } from './topic-configs.ts'
import { listed, listedBySubject } from './warnings.ts'

const policy = { mode: 'preserve', isNaruTarget: true } as const

export function topicConfigOmissions({ topics }: Comparison): string[] {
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

export function deadLetterOmissions({ definition, source, groups }: Comparison): string[] {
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
