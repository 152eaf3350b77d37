import type { ClientQuota } from '@naru/client'
import { clientQuotaKeys } from '@naru/model'
import { entriesOf, unlisted } from '../state.ts'
import { type Change, type Planning, transition } from './change.ts'

export function planQuotas({ declared, observed, prune }: Planning): Change[] {
  const pruned = prune ? unlisted(declared.quotas, observed.quotas) : []
  return [...entriesOf(declared.quotas), ...pruned].flatMap(([key, { entity }]): Change[] => {
    const [before, after] = [observed, declared].map(({ quotas }) => quotas?.get(key)?.values)
    const names = clientQuotaKeys.filter((name) => before?.[name] !== after?.[name])
    if (names.length === 0) return []
    const changes = Object.fromEntries(names.map((name) => [name, after?.[name] ?? null]))
    return [
      {
        action: after === undefined ? 'delete' : before === undefined ? 'create' : 'update',
        kind: 'quota',
        name: quotaName(entity),
        path: ['quotas', key],
        details: names.map((name) => transition(name, before?.[name], after?.[name])),
        request: { type: 'alterQuotas', entity, changes },
      },
    ]
  })
}

export function quotaName({ user, clientId }: ClientQuota['entity']): string {
  return Object.entries({ user, clientId })
    .flatMap(([type, name]) => (name === undefined ? [] : `${type}=${name ?? '<default>'}`))
    .join(',')
}
