/** Reads the resources that the registry and Connect hold. */
import { mapConcurrently } from '@naru/async'
import { createRedactor, hidden } from '@naru/connect/secrets'
import { type SchemaRegistryClient, SchemaRegistryError } from '@naru/serdes'
import { contextOf } from '@naru/serdes/internal'
import { liveVersions } from '../../schemas/archive.ts'
import { redactForExport } from '../file/export-file.ts'
import { referenceTo, type Secrets, secretNamesIn } from '../file/secrets.ts'
import { findRegistrations, targetOf } from '../plan/registrations.ts'
import type { Configs, Connector, ConnectorState, Subject } from '../state.ts'
import { concurrency, type Session } from './session.ts'

const hasStatus = (error: unknown, ...statuses: number[]) =>
  error instanceof SchemaRegistryError && statuses.includes(error.status ?? 0)

/** Reads the declared subjects with their contexts and references, or with `readsAll` all. */
export async function readRegistry(
  registry: SchemaRegistryClient,
  declared: ReadonlyMap<string, Subject>,
  readsAll: boolean,
) {
  const subjects = new Map<string, Subject>()
  const lastVersions = new Map<string, number>()
  // Unlike the other requests, this one fails if the URL is not that of a registry.
  const listed = await registry.listSubjects()
  const relatedTo = ([name, { versions }]: [string, Subject]) => [
    ...versions.flatMap(({ references }) => references.map((each) => targetOf(each, name))),
    ...(contextOf(name) === undefined ? [] : [`:${contextOf(name)}:`, ':.__GLOBAL:']),
  ]
  let pending = [
    ...(readsAll ? listed : []),
    ...declared.keys(),
    ...[...declared].flatMap(relatedTo),
  ]
  while (pending.length > 0) {
    const entries = await mapConcurrently(new Set(pending), concurrency, async (name) => {
      const subject = await readSubject(registry, name)
      if (declared.get(name)?.versions.length)
        lastVersions.set(name, await lastVersion(registry, name))
      return [name, subject] as [string, Subject]
    })
    for (const [name, subject] of entries) subjects.set(name, subject)
    pending = entries.flatMap(relatedTo).filter((name) => !subjects.has(name))
  }
  const found = await findRegistrations(declared, {
    subjects,
    lastVersions,
    // An invalid schema (422) counts as unregistered. The planner then explains what is wrong.
    lookup: (subject, schema) =>
      registry.lookup(subject, schema).then(
        (entry) => (entry.subject === subject ? entry.version : undefined),
        (error) => (hasStatus(error, 404, 422) ? undefined : Promise.reject(error)),
      ),
  })
  const { registrations, problems } = found
  return {
    registry: (await registry.getConfig()) ?? {},
    schemas: subjects,
    registrations,
    problems,
  }
}

async function readSubject(registry: SchemaRegistryClient, name: string): Promise<Subject> {
  const config = (await registry.getConfig(name)) ?? {}
  // A context (`:.NAME:`) has no versions, and for an alias the registry would list those of its
  // target.
  const hasVersions = !config.alias && !/^:\.[^:]*:$/.test(name)
  const versions = []
  for (const version of hasVersions ? await liveVersions(registry, name) : []) {
    const entry = await registry.getVersion(name, version).catch((error) => {
      if (!hasStatus(error, 404)) throw error
    })
    // If the subject does not exist, the list may be that of its namesake in another context.
    if (entry === undefined) continue
    const { schemaType, schema, references = [], metadata, ruleSet } = entry
    versions.push({ version, schemaType, schema, references, metadata, ruleSet })
  }
  return { config, versions }
}

async function lastVersion(registry: SchemaRegistryClient, name: string): Promise<number> {
  try {
    const version = (await registry.listVersions(name, { deleted: true })).at(-1) ?? 0
    return (await registry.getVersion(name, version, { deleted: true })).version
  } catch (error) {
    if (!hasStatus(error, 404)) throw error
    return 0
  }
}

export interface ConnectorStatus {
  readonly connector: { readonly state: string }
}

export function stateOf({ connector: { state } }: ConnectorStatus): ConnectorState {
  return state === 'PAUSED' ? 'paused' : state === 'STOPPED' ? 'stopped' : 'running'
}

export async function readConnectors(session: Session): Promise<Map<string, Connector>> {
  type Listing = Record<string, { info: { config: Configs }; status: ConnectorStatus }>
  const path = '/connectors?expand=info&expand=status'
  const listing = await session.callWorker<Listing>('list connectors', { path })
  const entries = Object.entries(listing).map(([name, { info, status }]) => {
    const { name: _, ...config } = info.config
    return [name, { config, state: stateOf(status) }] as const
  })
  return new Map(entries)
}

/** Removes the secrets of a config from a message of the worker, which may not know them all. */
export function redactorOf(config: Configs, secrets: Secrets): (text: string) => string {
  const names = Object.values(config).flatMap(secretNamesIn)
  const values = names.map((name) => secrets.reveal(referenceTo(name)))
  // The worker splits a list, and may quote one entry.
  const provided = values.flatMap((value) => [value, ...value.split(',')])
  return createRedactor(config, secrets.revealAll(config), {}, provided)
}

interface ConfigInfos {
  readonly configs: readonly {
    readonly value: { name: string; value: string | null; errors: readonly string[] } | null
  }[]
  readonly warnings?: readonly { readonly message: string }[]
  readonly changed_keys?: readonly string[]
}

/** The keys that are set from a secret, but whose value neither the worker nor an export hides. */
export function exposedKeys(config: Configs, secrets: Secrets, infos: ConfigInfos): string[] {
  const shown = new Map(infos.configs.map(({ value }) => [value?.name, value?.value]))
  return Object.entries(config).flatMap(([key, text]) => {
    if (secretNamesIn(text).length === 0) return []
    // A validation does not list the keys of transforms and predicates.
    const value = shown.get(key) ?? (/^(transforms|predicates)\./.test(key) && secrets.reveal(text))
    return value && !redactForExport(key, value).includes(hidden) ? [key] : []
  })
}

/** Has the worker validate a config, and compare it with the stored one. */
export async function validateConnector(
  session: Session,
  name: string,
  config: Configs,
): Promise<ConfigInfos> {
  const plugin = encodeURIComponent(config['connector.class'] as string)
  return session.callWorker<ConfigInfos>(`validate connector ${name}`, {
    method: 'PUT',
    path: `/connector-plugins/${plugin}/config/validate?compare=true`,
    body: { ...config, name },
  })
}
