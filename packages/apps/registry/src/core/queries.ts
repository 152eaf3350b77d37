import { errors } from './errors.ts'
import type { SchemaVersion, SubjectVersion } from './model.ts'
import type { RegistryState } from './state.ts'

export const latestVersion = -1

export interface Visibility {
  /** Include soft-deleted versions. */
  readonly deleted?: boolean
  readonly deletedOnly?: boolean
}

export function isVisible(
  entry: SchemaVersion,
  { deleted, deletedOnly }: Visibility = {},
): boolean {
  return deletedOnly ? entry.deleted : deleted === true || !entry.deleted
}

export function visible(
  entries: readonly SchemaVersion[],
  visibility?: Visibility,
): SchemaVersion[] {
  return entries.filter((entry) => isVisible(entry, visibility))
}

export function listSubjects(
  state: RegistryState,
  query: Visibility & { readonly subjectPrefix?: string },
): string[] {
  // The Java client asks for all contexts (`:*:`) by default.
  const prefix = query.subjectPrefix?.replace(/^:[.*]:/, '') ?? ''
  return state.subjects().filter((subject) => {
    if (!subject.startsWith(prefix)) return false
    const isDeleted = state.versions(subject).every(({ deleted }) => deleted)
    return query.deletedOnly ? isDeleted : query.deleted || !isDeleted
  })
}

export function requireSubject(
  state: RegistryState,
  subject: string,
  visibility?: Visibility,
): SchemaVersion[] {
  const entries = visible(state.versions(subject), visibility)
  if (entries.length === 0) throw errors.subjectNotFound(subject)
  return entries
}

/** The version may be `latestVersion`. */
export function findVersion(
  state: RegistryState,
  target: SubjectVersion,
  visibility?: Visibility,
): SchemaVersion | undefined {
  const entries =
    target.version === latestVersion ? state.versions(target.subject) : [state.version(target)]
  return entries.findLast((entry) => entry !== undefined && isVisible(entry, visibility))
}

export function requireVersion(
  state: RegistryState,
  target: SubjectVersion,
  visibility?: Visibility,
): SchemaVersion {
  const entry = findVersion(state, target, visibility)
  if (entry !== undefined) return entry
  requireSubject(state, target.subject, visibility)
  throw errors.versionNotFound(target.version)
}

export function requireId(state: RegistryState, id: number): SchemaVersion {
  const entry = state.schemaOf(id)
  if (entry === undefined) throw errors.schemaNotFound(id)
  return entry
}

export function distinctIds(entries: readonly SchemaVersion[]): number[] {
  return [...new Set(entries.map(({ id }) => id))].sort((a, b) => a - b)
}
