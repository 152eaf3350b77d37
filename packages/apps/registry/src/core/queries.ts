import { contextOf, defaultContext, joinSubject, resolveSubject, splitSubject } from './contexts.ts'
import { propertyOf } from './contract.ts'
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

/** A prefix selects the default context unless it names one, or all of them with `:*:`. */
export function listSubjects(
  state: RegistryState,
  query: Visibility & { readonly subjectPrefix?: string },
): string[] {
  const { subjectPrefix = '' } = query
  const isWildcard = subjectPrefix.startsWith(':*:')
  const prefix = isWildcard ? subjectPrefix.slice(3) : splitSubject(subjectPrefix).name
  return state.subjects().filter((subject) => {
    if (!isWildcard && contextOf(subject) !== contextOf(subjectPrefix)) return false
    if (!splitSubject(subject).name.startsWith(prefix)) return false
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

export function nextVersion(state: RegistryState, subject: string): number {
  return (state.versions(subject).at(-1)?.version ?? 0) + 1
}

/** The newest version whose metadata has all of the properties. */
export function requireWithProperties(
  state: RegistryState,
  subject: string,
  properties: readonly (readonly [name: string, value: string])[],
  visibility: Visibility,
): SchemaVersion {
  const entry = requireSubject(state, subject, visibility).findLast(
    (version) =>
      version.metadata && properties.every(([name, value]) => propertyOf(version, name) === value),
  )
  if (entry === undefined) throw errors.schemaNotFound()
  return entry
}

/**
 * The subjects that a client may mean. Confluent's clients omit the context of a topic's subject
 * and of references, so a name without one is tried in every context, the default first.
 */
export function* readingsOf(state: RegistryState, text: string): Generator<string> {
  const { context, name } = splitSubject(text)
  yield joinSubject(context ?? defaultContext, name)
  if (context !== undefined) return
  for (const other of state.contextsWithIds()) {
    if (state.versions(joinSubject(other, name)).length > 0) yield joinSubject(other, name)
  }
}

/** The subject that `text` is an alias of, or else `text`. Only one alias is followed. */
export function resolveAlias(state: RegistryState, text: string): string {
  const { alias } = state.configs.get(resolveSubject(text, null)) ?? {}
  return alias ? resolveSubject(alias, text) : text
}

/** The first of the subjects that `subject` may mean (`readingsOf`) that has this id. */
export function subjectWithId(
  state: RegistryState,
  id: number,
  subject: string,
): string | undefined {
  return readingsOf(state, subject).find((reading) =>
    state.versions(reading).some((entry) => entry.id === id),
  )
}

/** The schema with this id in the context of `subject`. */
export function requireId(state: RegistryState, id: number, subject: string): SchemaVersion {
  const entry = state.idsOf(subject).schemaOf(id)
  if (entry === undefined) throw errors.schemaNotFound(id)
  return entry
}

export function distinctIds(entries: readonly SchemaVersion[]): number[] {
  return [...new Set(entries.map(({ id }) => id))].sort((a, b) => a - b)
}
