/** Alters the quotas of one entity (KIP-546). */
import {
  type ClientQuota,
  clientQuotaKeys,
  isError,
  kafkaErrors,
  type QuotaEntity,
  quotaEntityKey,
  type Result,
} from '@naru/model'
import { parseQuotaEntity, quotaComponents } from '@naru/protocol'
import { rejectCommand } from '../commands/command-definition.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'
import type { RecordOf } from '../records/records.ts'

const maxEntities = 100_000
const maxNameLength = 1_024

interface QuotaChange {
  readonly key: string
  readonly value: number
  readonly remove: boolean
}

interface AlterQuotaRequest extends Pick<RecordOf<'clientQuota'>, 'entity'> {
  readonly ops: readonly QuotaChange[]
  readonly validateOnly: boolean
}

export function quotaRecord({ entity, values }: ClientQuota): RecordOf<'clientQuota'> {
  return {
    type: 'clientQuota',
    entity: quotaComponents(entity),
    values: Object.entries(values).map(([key, value]) => ({ key, value })),
  }
}

export function decideAlterClientQuota(
  image: MetadataImage,
  { ops, validateOnly, ...request }: AlterQuotaRequest,
): Decision<Result<object>> {
  const entity = parseQuotaEntity(request.entity)
  if (isError(entity)) return rejectCommand(entity)
  const problem = validateEntity(entity) ?? validateChanges(ops)
  if (problem !== undefined) return rejectCommand(kafkaErrors.INVALID_REQUEST.withMessage(problem))
  const current = image.clientQuotas.get(quotaEntityKey(entity))
  if (current === undefined && image.clientQuotas.size >= maxEntities) {
    const message = `At most ${maxEntities} entities may have quotas`
    return rejectCommand(kafkaErrors.POLICY_VIOLATION.withMessage(message))
  }
  const values = new Map(Object.entries(current?.values ?? {}))
  for (const { key, value, remove } of ops) {
    if (remove) values.delete(key)
    else values.set(key, value)
  }
  const record = quotaRecord({ entity, values: Object.fromEntries(values) })
  return { records: validateOnly ? [] : [record], response: {} }
}

function validateEntity(entity: QuotaEntity): string | undefined {
  const names = Object.values(entity)
  if (names.length === 0) return 'Quota entity must have a user or a client id'
  const invalid = names.find((name) => name === '' || name?.length > maxNameLength)
  if (invalid === undefined) return undefined
  return `Quota entity name must have 1 to ${maxNameLength} characters, got ${invalid.length}`
}

function validateChanges(changes: readonly QuotaChange[]): string | undefined {
  const seen = new Set<string>()
  for (const { key, value, remove } of changes) {
    if (seen.has(key)) return `Duplicate quota key ${key}`
    seen.add(key)
    if (!clientQuotaKeys.some((known) => known === key)) {
      return `Quota key must be one of ${clientQuotaKeys.join(', ')}, got ${key}`
    }
    const problem = remove ? undefined : validateValue(key, value)
    if (problem !== undefined) return problem
  }
  return undefined
}

function validateValue(key: string, value: number): string | undefined {
  if (!(value > 0 && Number.isFinite(value))) return `${key} must be > 0, got ${value}`
  const isValid = key === 'request_percentage' || Number.isInteger(value)
  return isValid ? undefined : `${key} must be an integer, got ${value}`
}
