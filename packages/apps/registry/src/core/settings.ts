/** Configs and modes. A subject inherits whatever it does not set. */
import { errors } from './errors.ts'
import type { Change, Config, Decision, Mode, Scope } from './model.ts'
import { visible } from './queries.ts'
import type { RegistryState } from './state.ts'

export function effectiveConfig({ configs, options }: RegistryState, scope: Scope) {
  return { compatibilityLevel: options.defaultLevel, ...configs.get(null), ...configs.get(scope) }
}

export function effectiveMode({ modes }: RegistryState, scope: Scope): Mode {
  const global = modes.get(null) ?? 'READWRITE'
  return global === 'READONLY_OVERRIDE' ? global : (modes.get(scope) ?? global)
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

export function updateConfig(state: RegistryState, subject: Scope, update: Config): Change[] {
  checkWritable(state, subject)
  if (subject !== null && !state.configs.has(subject)) checkCapacity(state)
  return [{ type: 'CONFIG', subject, value: { ...state.configs.get(subject), ...update } }]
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
  if (startsImport && !force && visible(state.versions(subject)).length > 0) {
    throw errors.notPermitted(`${nameOf(subject)} has schemas, so IMPORT mode requires force=true`)
  }
  if (subject !== null && !state.modes.has(subject)) checkCapacity(state)
  return { changes: [{ type: 'MODE', subject, value: mode }], result: { mode } }
}

/** With `recursive`, deleting the global mode also deletes the mode of every subject. */
export function deleteMode(
  { modes }: RegistryState,
  scope: Scope,
  { recursive }: { readonly recursive?: boolean },
): Decision<{ mode: Mode }> {
  if (scope !== null && !modes.has(scope)) throw errors.subjectNotFound(scope)
  const scopes = scope === null && recursive ? [...modes.keys()] : [scope]
  return {
    changes: scopes.map((subject) => ({ type: 'MODE', subject, value: null })),
    result: { mode: modes.get(scope) ?? 'READWRITE' },
  }
}

function nameOf(scope: Scope): string {
  return scope === null ? 'The registry' : `Subject ${scope}`
}
