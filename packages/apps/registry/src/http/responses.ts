import { contentFields, type SchemaVersion } from '../core/model.ts'
import { ReferenceResolver } from '../core/references.ts'
import type { Analyze } from '../core/schema-tasks.ts'
import type { RegistryState } from '../core/state.ts'

/** Applies the `format` parameter. */
export function formatted(
  state: RegistryState,
  analyze: Analyze,
  entry: SchemaVersion,
  { format }: { readonly format?: string },
): SchemaVersion {
  if (!format) return entry
  const source = new ReferenceResolver(state).sourceOf(entry)
  return { ...entry, schema: analyze('format', { source, format }) }
}

export function versionResponse(entry: SchemaVersion) {
  const { subject, version, id, deleted } = entry
  return { subject, version, id, ...contentFields(entry), ...(deleted && { deleted }) }
}

export function page<T>(items: readonly T[], { offset = 0, limit = -1 }): T[] {
  return items.slice(offset, limit > 0 ? offset + limit : undefined)
}
