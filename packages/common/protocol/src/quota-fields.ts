/** The wire form of quota entities, which DescribeClientQuotas and AlterClientQuotas share. */
import { kafkaErrors, type QuotaEntity, type Result } from '@naru/model'

export interface QuotaComponent {
  entityType: string
  /** Null for the default entity. */
  entityName: string | null
}

/** How a component of a DescribeClientQuotas filter matches. */
export const quotaMatchTypes = { exact: 0, default: 1, any: 2 } as const

/** Entity types and their fields in a `QuotaEntity`. */
export const quotaEntityTypes: ReadonlyMap<string, keyof QuotaEntity> = new Map([
  ['user', 'user'],
  ['client-id', 'clientId'],
])

export function quotaComponents(entity: QuotaEntity): QuotaComponent[] {
  return [...quotaEntityTypes].flatMap(([entityType, field]) => {
    const entityName = entity[field]
    return entityName === undefined ? [] : [{ entityType, entityName }]
  })
}

export function parseQuotaEntity(components: readonly QuotaComponent[]): Result<QuotaEntity> {
  const invalid = (message: string) => kafkaErrors.INVALID_REQUEST.withMessage(message)
  const entity: { -readonly [F in keyof QuotaEntity]: QuotaEntity[F] } = {}
  for (const { entityType, entityName } of components) {
    const field = quotaEntityTypes.get(entityType)
    if (field === undefined) {
      return invalid(`Quota entity type must be user or client-id, got ${entityType}`)
    }
    if (field in entity) return invalid(`Duplicate quota entity type ${entityType}`)
    entity[field] = entityName
  }
  return entity
}
