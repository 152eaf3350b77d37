import type { ConfigKeys } from '@naru/connect-api'
import { kafkaPackage, type Plugin, type Predicate } from './plugin.ts'
import { compileRegex } from './regex.ts'

function predicate<const Keys extends ConfigKeys>(
  name: string,
  keys: Keys,
  create: Plugin<Predicate, Keys>['create'],
): Plugin<Predicate> {
  return { name: `${kafkaPackage}.predicates.${name}`, keys, create } as Plugin<Predicate>
}

export const predicates: readonly Plugin<Predicate>[] = [
  predicate(
    'HasHeaderKey',
    { name: { type: 'string', documentation: 'The name of the header.' } },
    ({ name }) =>
      ({ headers = [] }) =>
        headers.some(({ key }) => key === name),
  ),
  predicate('RecordIsTombstone', {}, () => (record) => record.value.value === null),
  predicate(
    'TopicNameMatches',
    {
      pattern: { type: 'string', documentation: 'A regular expression for the whole topic name.' },
    },
    ({ pattern }) => {
      const regex = compileRegex('pattern', pattern)
      return ({ topic }) => regex.matches(topic)
    },
  ),
]
