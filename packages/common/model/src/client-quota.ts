/** Client quotas and the entities that they apply to (KIP-546). */

export const clientQuotaKeys = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
] as const

export type ClientQuotaKey = (typeof clientQuotaKeys)[number]

/** At least one field is present. Null is the default, which applies to each name separately. */
export interface QuotaEntity {
  /** The name of a principal, without `User:`. */
  readonly user?: string | null | undefined
  readonly clientId?: string | null | undefined
}

/** The quotas of one user, client id or pair of both. Byte rates are per second and broker. */
export interface ClientQuota {
  readonly entity: QuotaEntity
  readonly values: Readonly<Partial<Record<ClientQuotaKey, number>>>
}

/** A key that is equal for equal entities. */
export function quotaEntityKey({ user, clientId }: QuotaEntity): string {
  return JSON.stringify({ user, clientId })
}
