import { errorOf, isError, kafkaErrors, type QuotaEntity, type Result } from '@naru/model'
import { defineHandler } from '@naru/network'
import {
  apis,
  parseQuotaEntity,
  quotaComponents,
  quotaMatchTypes,
  type RequestOf,
} from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

type Filter = RequestOf<typeof apis.describeClientQuotas>

export function describeClientQuotas({ metadata }: Pick<Ports, 'metadata'>) {
  return defineHandler(apis.describeClientQuotas, (request) => {
    const matches = parseFilter(request)
    if (isError(matches)) return { ...errorFields(matches), entries: null }
    const entries = [...metadata.image.clientQuotas.values()]
      .filter(({ entity }) => matches(entity))
      .map(({ entity, values }) => ({
        entity: quotaComponents(entity),
        values: Object.entries(values).map(([key, value]) => ({ key, value })),
      }))
    return { ...errorFields(undefined), entries }
  })
}

export function alterClientQuotas({ executor, metadata }: Pick<Ports, 'executor' | 'metadata'>) {
  return defineHandler(apis.alterClientQuotas, async ({ entries, validateOnly }) => ({
    entries: await executor.mutate(entries, async ({ entity, ops }) => {
      const result = await metadata.submit({ type: 'alterClientQuota', entity, ops, validateOnly })
      return { ...errorFields(errorOf(result)), entity }
    }),
  }))
}

function parseFilter({ components, strict }: Filter): Result<(entity: QuotaEntity) => boolean> {
  // Tools list the quotas of every entity type that Kafka has, and this one has none.
  if (components.length === 1 && components[0]?.entityType === 'ip') return () => false
  const types = parseQuotaEntity(
    components.map(({ entityType }) => ({ entityType, entityName: null })),
  )
  if (isError(types)) return types
  for (const { matchType, match } of components) {
    const isKnown = Object.values<number>(quotaMatchTypes).includes(matchType)
    if (isKnown && (matchType === quotaMatchTypes.exact) === (match !== null)) continue
    return kafkaErrors.INVALID_REQUEST.withMessage(
      `Match type must be 0 with a name, or 1 or 2 without one, got ${matchType} with ${match}`,
    )
  }
  return (entity) => {
    const actual = quotaComponents(entity)
    const isMatched = ({ entityType, matchType, match }: Filter['components'][number]) =>
      actual.some(
        (component) =>
          component.entityType === entityType &&
          (matchType === quotaMatchTypes.any || component.entityName === match),
      )
    return components.every(isMatched) && (!strict || actual.length === components.length)
  }
}
