/** Configs and modes. A subject inherits from its context, and that from the global context. */
import { encloses, enclosingScopes, isContext } from './contexts.ts'
import { errors } from './errors.ts'
import type { Change, Config, Decision, Mode, Scope } from './model.ts'
import { visible } from './queries.ts'
import type { RegistryState } from './state.ts'

/** A null removes a setting. */
export type ConfigUpdate = { readonly [name in keyof Config]?: Config[name] | null }

export function effectiveConfig(
  { configs, options }: RegistryState,
  scope: Scope,
): Config & Required<Pick<Config, 'compatibilityLevel'>> {
  const layers = enclosingScopes(scope).map((layer) => configs.get(layer))
  const { alias } = configs.get(scope) ?? {}
  return Object.assign({ compatibilityLevel: options.defaultLevel }, ...layers, { alias })
}

export function effectiveMode({ modes }: RegistryState, scope: Scope): Mode {
  const layers = enclosingScopes(scope).flatMap((layer) => modes.get(layer) ?? [])
  // In the default context, the override stops the writes of all contexts.
  if ([modes.get(null), ...layers].includes('READONLY_OVERRIDE')) return 'READONLY_OVERRIDE'
  return layers.at(-1) ?? 'READWRITE'
}

export function checkWritable(state: RegistryState, scope: Scope): void {
  if (effectiveMode(state, scope).startsWith('READONLY')) {
    throw errors.notPermitted(`${nameOf(scope)} is in read-only mode`)
  }
}

export function checkCapacity({ bytes, options: { maxBytes } }: RegistryState): void {
  if (bytes < maxBytes) return
  throw errors.notPermitted(
    `The registry is full: delete schemas permanently, or raise max.store.bytes above ${bytes}`,
  )
}

export function updateConfig(state: RegistryState, subject: Scope, update: ConfigUpdate): Change[] {
  checkWritable(state, subject)
  // A referenced subject must not become an alias. See `rejectAliases` in references.ts.
  if (
    update.alias &&
    state.versionsIn(subject).some((entry) => state.referrers(entry).length > 0)
  ) {
    throw errors.referenceExists(`${nameOf(subject)} is referenced, so it cannot be an alias`)
  }
  const current = state.configs.get(subject)
  const grows = Object.values(update).some((value) => value && typeof value === 'object')
  if (subject !== null && (current === undefined || grows)) checkCapacity(state)
  const settings = Object.entries({ ...current, ...update }).filter(([, value]) => value !== null)
  return [{ type: 'CONFIG', subject, value: Object.fromEntries(settings) }]
}

export function deleteConfig(state: RegistryState, subject: Scope): Decision<Config> {
  if (subject !== null && !state.configs.has(subject)) throw errors.subjectNotFound(subject)
  checkWritable(state, subject)
  return {
    changes: [{ type: 'CONFIG', subject, value: null }],
    result: effectiveConfig(state, subject),
  }
}

export function updateMode(
  state: RegistryState,
  subject: Scope,
  { mode, force }: { readonly mode: Mode; readonly force?: boolean | undefined },
): Decision<{ mode: Mode }> {
  const startsImport = mode === 'IMPORT' && effectiveMode(state, subject) !== 'IMPORT'
  if (startsImport && !force && visible(state.versionsIn(subject)).length > 0) {
    throw errors.notPermitted(`${nameOf(subject)} has schemas, so IMPORT mode requires force=true`)
  }
  if (subject !== null && !state.modes.has(subject)) checkCapacity(state)
  return { changes: [{ type: 'MODE', subject, value: mode }], result: { mode } }
}

/** With `recursive`, deleting the mode of a context also deletes those of its subjects. */
export function deleteMode(
  { modes }: RegistryState,
  scope: Scope,
  { recursive }: { readonly recursive?: boolean },
): Decision<{ mode: Mode }> {
  if (scope !== null && !isContext(scope) && !modes.has(scope)) throw errors.subjectNotFound(scope)
  const scopes = recursive ? [...modes.keys()].filter((other) => encloses(scope, other)) : [scope]
  return {
    changes: scopes.map((subject) => ({ type: 'MODE', subject, value: null })),
    result: { mode: modes.get(scope) ?? 'READWRITE' },
  }
}

function nameOf(scope: Scope): string {
  if (scope === null) return 'The registry'
  return `${isContext(scope) ? 'Context' : 'Subject'} ${scope}`
}
