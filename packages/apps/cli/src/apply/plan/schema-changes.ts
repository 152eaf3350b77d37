/**
 * Plans the changes of the schema registry for `naru apply`: settings, new versions and pruning.
 */
import type { RegistryConfig } from '@naru/serdes'
import { registryKeys } from '../config-keys.ts'
import { entriesOf, type Registration, type SchemaVersion, type Subject } from '../state.ts'
import { type Change, type Planning, transition } from './change.ts'
import { isPrunableTopic, topicOf } from './ownership.ts'
import { targetOf } from './registrations.ts'
import { SubjectVersions } from './subject-versions.ts'

export function planSchemas(planning: Planning) {
  const { declared, observed } = planning
  const current = observed.registry ?? {}
  const settings = [
    // The registry's global config does not show which values are defaults and which were set, so a
    // setting that the file omits keeps its value.
    ...configure(undefined, current, { ...current, ...declared.registry }),
    ...entriesOf(declared.schemas).flatMap(([subject]) =>
      configure(subject, observed.schemas?.get(subject)?.config ?? {}, configOf(subject, planning)),
    ),
  ]
  const bySubject = Map.groupBy(observed.registrations, ({ subject }) => subject)
  warnOfOmissions(bySubject, planning)
  const subjectVersions = new SubjectVersions(declared, observed)
  const registrations = observed.registrations
    .filter(({ isNew }) => isNew)
    .map((each) => register(each, bySubject.get(each.subject) ?? [], subjectVersions, planning))
  return { updates: [...settings, ...registrations], deletions: planDeletions(bySubject, planning) }
}

const registryDefaults: RegistryConfig = {
  compatibility: 'BACKWARD',
  compatibilityPolicy: 'STRICT',
  normalize: false,
  validateFields: false,
  validateNewSchemas: true,
}

/**
 * Warns of settings, metadata and rules that stay in force although the files omit them. A user who
 * has deleted their lines may expect them to be gone.
 */
function warnOfOmissions(bySubject: ReadonlyMap<string, Registration[]>, planning: Planning): void {
  const { declared, observed, warnings } = planning
  for (const key of declared.registry ? registryKeys : []) {
    const value = observed.registry?.[key] ?? registryDefaults[key]
    if (declared.registry?.[key] === undefined && value !== registryDefaults[key])
      warnings.push(`kept ${key}: ${value} of the registry; declare the value that it should have`)
  }
  for (const [subject, registrations] of bySubject) {
    const latest = observed.schemas?.get(subject)?.versions.at(-1)
    for (const part of ['metadata', 'ruleSet'] as const) {
      const isOmitted = registrations.at(-1)?.schema[part] === undefined
      if (isOmitted && Object.keys(latest?.[part] ?? {}).length > 0)
        warnings.push(`kept the ${part} of ${subject}; a version with \`${part}: {}\` removes it`)
    }
  }
}

/** The declared settings, and those that a file cannot declare. */
function configOf(subject: string, { declared, observed }: Planning): RegistryConfig {
  const others = Object.entries(observed.schemas?.get(subject)?.config ?? {}).filter(
    ([name]) => !registryKeys.some((key) => key === name),
  )
  return { ...Object.fromEntries(others), ...declared.schemas?.get(subject)?.config }
}

function configure(subject: string | undefined, before: RegistryConfig, after: RegistryConfig) {
  const keys = registryKeys.filter((key) => before[key] !== after[key])
  const replaces = keys.some((key) => after[key] === undefined)
  const config = replaces ? after : Object.fromEntries(keys.map((key) => [key, after[key]]))
  const change: Change = {
    action: 'update',
    kind: subject === undefined ? 'registry' : 'subject',
    name: subject ?? '',
    path: subject === undefined ? ['registry'] : ['schemas', subject],
    details: keys.map((key) => transition(key, before[key], after[key])),
    request: { type: 'configureRegistry', subject, config, replaces },
  }
  return keys.length === 0 ? [] : [change]
}

function register(
  registration: Registration,
  siblings: readonly Registration[],
  subjectVersions: SubjectVersions,
  planning: Planning,
): Change {
  const { subject, index, version, schema } = registration
  const path = ['schemas', subject, 'versions', index]
  const skipsCheck =
    planning.declared.schemas?.get(subject)?.versions[index]?.skipCompatibilityCheck
  const messages = subjectVersions.add(registration, { skipsCheck: skipsCheck ?? false })
  const later = siblings.find((other) => other.index > index && !other.isNew)
  if (later !== undefined) {
    messages.unshift(
      `The schema is not registered, but a later entry is, as version ${later.version}. A version cannot be changed or inserted: add it at the end`,
    )
  }
  // Version 0 marks an unresolved reference. registrations.ts has reported it already, and the
  // messages here would only be its consequences.
  if (!schema.references?.some((reference) => reference.version === 0))
    planning.problems.push(...messages.map((message) => ({ path, message })))
  const suspendedConfig = skipsCheck ? configOf(subject, planning) : undefined
  return {
    action: 'create',
    kind: 'schema',
    name: subject,
    path,
    details: [`version: ${version}${skipsCheck ? ', without a compatibility check' : ''}`],
    request: { type: 'registerSchema', registration, suspendedConfig },
  }
}

/**
 * Returns the stored versions that `--prune` deletes. Versions older than the first one that the
 * file lists are kept, so a file need not list all old versions.
 */
function surplusOf(
  name: string,
  { versions }: Subject,
  listed: readonly Registration[],
  planning: Planning,
): readonly SchemaVersion[] {
  const { declared, prune, warnings } = planning
  if (!declared.schemas?.has(name)) {
    const isPruned = prune && declared.schemas && isPrunableTopic(topicOf(name), planning)
    return isPruned ? versions : []
  }
  const numbers = listed.map(({ version }) => version)
  const first = Math.min(...numbers)
  const surplus = versions.filter(
    ({ version = 0 }) => version > first && !numbers.includes(version),
  )
  const remaining = prune ? versions.filter((entry) => !surplus.includes(entry)) : versions
  const latest = remaining.at(-1)?.version ?? 0
  const last = numbers.at(-1) ?? latest
  if (last < latest)
    warnings.push(`the latest version of ${name} is ${latest}, but the file ends with ${last}`)
  return prune ? surplus : []
}

/** A version is deleted after those that refer to it. */
function planDeletions(bySubject: ReadonlyMap<string, Registration[]>, planning: Planning) {
  const { observed, problems } = planning
  const keyOf = (subject: string, version: number | undefined) => `version ${version} of ${subject}`
  const pending = new Map<string, { subject: string; entry: SchemaVersion }>()
  for (const [subject, stored] of entriesOf(observed.schemas)) {
    for (const entry of surplusOf(subject, stored, bySubject.get(subject) ?? [], planning))
      pending.set(keyOf(subject, entry.version), { subject, entry })
  }
  const targetsOf = (subject: string, { references = [] }: Partial<SchemaVersion>) =>
    references.map((reference) => keyOf(targetOf(reference, subject), reference.version))
  const kept = [
    ...entriesOf(observed.schemas).flatMap(([subject, { versions }]) =>
      versions.map((schema) => ({ subject, version: schema.version, schema })),
    ),
    ...observed.registrations.filter(({ isNew }) => isNew),
  ].filter(({ subject, version }) => !pending.has(keyOf(subject, version)))
  for (const { subject, version, schema } of kept) {
    const target = targetsOf(subject, schema as SchemaVersion).find((key) => pending.has(key))
    if (target === undefined) continue
    const message = `Cannot prune ${target}, because ${keyOf(subject, version)} refers to it. List it too`
    problems.push({ path: ['schemas', subject], message })
  }
  const changes: Change[] = []
  function visit(key: string): void {
    const { subject, entry } = pending.get(key) ?? {}
    if (subject === undefined || entry?.version === undefined) return
    pending.delete(key)
    targetsOf(subject, entry).forEach(visit)
    changes.push({
      action: 'delete',
      kind: 'schema',
      name: subject,
      path: ['schemas', subject],
      details: [`version: ${entry.version}, which stays readable by its id`],
      request: { type: 'deleteSchema', version: entry.version },
    })
  }
  for (const key of pending.keys()) visit(key)
  return changes.reverse()
}
