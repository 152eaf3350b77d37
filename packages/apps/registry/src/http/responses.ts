import { formatSchema } from '@naru/schemas'
import { contentFields, type SchemaVersion } from '../core/model.ts'
import { rejectingInvalid, SchemaParser } from '../core/schema-parser.ts'
import type { RegistryState } from '../core/state.ts'

/** Applies the `format` parameter. */
export function formatted(
  state: RegistryState,
  entry: SchemaVersion,
  { format }: { readonly format?: string },
): SchemaVersion {
  if (!format) return entry
  const parsed = new SchemaParser(state).parse(entry)
  return { ...entry, schema: rejectingInvalid(() => formatSchema(parsed, format)) }
}

export function versionResponse(entry: SchemaVersion) {
  const { subject, version, id, deleted } = entry
  return { subject, version, id, ...contentFields(entry), ...(deleted && { deleted }) }
}

export function page<T>(items: readonly T[], { offset = 0, limit = -1 }): T[] {
  return items.slice(offset, limit > 0 ? offset + limit : undefined)
}
