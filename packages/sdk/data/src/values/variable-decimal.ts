/** Debezium's type for a `numeric` without a scale: a struct of a scale and unscaled bytes. */
import type { Value } from '@naru/serdes'
import { decimalFromBytes } from '@naru/serdes/internal'
import type { DataSchema } from '../schema.ts'
import { formatDecimal } from './numbers.ts'

/** PostgreSQL's limit, which also bounds the padding. */
const maxScale = 16_383

export function isVariableDecimal(schema: DataSchema | null | undefined): boolean {
  return schema?.type === 'struct' && schema.name === 'io.debezium.data.VariableScaleDecimal'
}

/**
 * Formats the number in plain notation, with its trailing zeros.
 * @throws TypeError if the struct is malformed.
 */
export function formatVariableDecimal(struct: Value): string {
  const { scale, value } = struct as { scale: number; value: Buffer }
  return formatDecimal(decimalFromBytes(value, scale), Math.min(scale, maxScale))
}
