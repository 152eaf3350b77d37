/**
 * Merges the resource files of `naru apply` into one declaration (see ../state.ts). Remembers which
 * entry declares each resource, so that a problem can be reported with its file and line.
 */
import { extname } from 'node:path'
import type { Acl, ClientQuota } from '@naru/client'
import {
  aclKey,
  clientQuotaKeys,
  clusterResourceName,
  isInternalTopic,
  normalizeTopicName,
  parseSize,
  quotaEntityKey,
  validateTopicName,
} from '@naru/model'
import { type ConfigKind, validateConfig } from '../config-keys.ts'
import type { Section } from '../sections.ts'
import {
  type Configs,
  type Declaration,
  entriesOf,
  type Path,
  type Problem,
  type SchemaVersion,
  type Subject,
} from '../state.ts'
import { checkShape } from './check-shape.ts'
import {
  type AclEntry,
  aclResourceFields,
  type QuotaEntry,
  type ResourceFile,
  type SubjectEntry,
} from './file-schema.ts'
import { type LocatedProblem, type Location, YamlDocument } from './yaml-document.ts'

export interface SourceFile {
  readonly name: string
  readonly text: string
  /** Reads a file that this one names. Throws an error with the reason. */
  read(path: string): string
}

/** The controller's limits. ACLs have no dry run that would check them. */
const maxAclLength = 1_024
const maxAcls = 200_000
export const schemaTypes = { '.avsc': 'AVRO', '.json': 'JSON', '.proto': 'PROTOBUF' } as const

export class ResourceFiles {
  /** If there are any, the declaration is incomplete. */
  readonly problems: LocatedProblem[] = []
  readonly #sections: Record<string, unknown> = {}
  /** By section and key, the entry that declares a resource. */
  readonly #origins = new Map<string, { document: YamlDocument; path: Path }>()
  /** By normalized name. */
  readonly #topicNames = new Map<string, string>()
  #document!: YamlDocument
  /** The entries of the current file that have lost an invalid part. */
  #incomplete = new Set<string>()
  #aclCount = 0

  constructor(files: readonly SourceFile[]) {
    for (const file of files) {
      this.#document = new YamlDocument(file.name, file.text)
      this.problems.push(...this.#document.problems.slice(0, 100))
      if (this.#document.problems.length > 0) continue
      const { valid, problems } = checkShape(this.#document.value)
      this.#incomplete = new Set()
      for (const { path, message } of problems) this.#reject(path, message)
      this.#incomplete = new Set(problems.map(({ path }) => path.slice(0, 2).join('\n')))
      this.#addBrokerResources(valid)
      this.#addAccess(valid)
      this.#addServiceResources(valid, file)
    }
  }

  get declaration(): Declaration {
    const { users, acls }: Declaration = this.#sections
    const principals = new Set([
      ...entriesOf(users).map(([name]) => `User:${name}`),
      ...entriesOf(acls).map(([, { principal }]) => principal),
    ])
    return { ...this.#sections, principals }
  }

  locate({ path, message }: Problem): LocatedProblem {
    const [section, key, ...rest] = path
    const entry = this.#origins.get(`${section}\n${key}`)
    const location: Location =
      entry?.document.locate([...entry.path, ...rest]) ??
      (this.#origins.get(`${section}`)?.document ?? this.#document).locate(path)
    return { ...location, message }
  }

  #reject(path: Path, message: string): undefined {
    // `checkShape` has removed the invalid fields of an incomplete entry, and has reported them.
    // Reporting them again as missing would mislead.
    if (!this.#incomplete.has(path.join('\n')))
      this.problems.push({ ...this.#document.locate(path), message })
  }

  /** Returns false if another entry has the same key. */
  #claim(key: string, path: Path, subject: string): boolean {
    const earlier = this.#origins.get(key)
    if (earlier === undefined) {
      this.#origins.set(key, { document: this.#document, path })
      return true
    }
    const { file, line } = earlier.document.locate(earlier.path)
    this.#reject(path, `${subject} is already declared at ${file}:${line}`)
    return false
  }

  #section(section: Section): Map<string, unknown> {
    if (!this.#origins.has(section)) this.#claim(section, [section], section)
    this.#sections[section] ??= new Map()
    return this.#sections[section] as Map<string, unknown>
  }

  #addEach<Entry>(
    section: Section,
    entries: Readonly<Record<string, Entry>> | undefined,
    convert: (entry: Entry, path: Path, name: string) => unknown,
  ): void {
    if (entries === undefined) return
    const resources = this.#section(section)
    for (const [name, entry] of Object.entries(entries)) {
      const path = [section, name]
      if (name.trim() === '') this.#reject(path, 'A name must not be empty')
      else if (this.#claim(path.join('\n'), path, name))
        resources.set(name, convert(entry, path, name))
    }
  }

  #configs(kind: ConfigKind, path: Path, entries: Readonly<Record<string, unknown>> = {}): Configs {
    const canonical = Object.entries(entries).flatMap(([name, raw]) => {
      const { value, problem } = validateConfig(kind, name, String(raw))
      return problem === undefined
        ? [[name, value]]
        : (this.#reject([...path, name], problem) ?? [])
    })
    return Object.fromEntries(canonical)
  }

  #addBrokerResources(file: ResourceFile): void {
    const section = 'clusterConfigs'
    if (file[section] !== undefined && this.#claim(section, [section], section))
      this.#sections[section] = this.#configs('broker', [section], file[section])
    this.#addEach('brokerConfigs', file.brokerConfigs, (entry, path, id) => {
      if (!/^(0|[1-9]\d*)$/.test(id)) this.#reject(path, `A broker id must be a number, got ${id}`)
      return this.#configs('broker', path, entry)
    })
    this.#addEach('groupConfigs', file.groupConfigs, (entry, path) =>
      this.#configs('group', path, entry),
    )
    this.#addEach('topics', file.topics, (entry, path, name) => {
      const problem = validateTopicName(name)
      const similar = this.#topicNames.get(normalizeTopicName(name))
      if (problem !== undefined) this.#reject(path, problem)
      else if (isInternalTopic(name)) this.#reject(path, `${name} is managed by the cluster`)
      else if (similar !== undefined) this.#reject(path, `Topic ${name} collides with ${similar}`)
      this.#topicNames.set(normalizeTopicName(name), name)
      return { ...entry, configs: this.#configs('topic', [...path, 'configs'], entry.configs) }
    })
    const { unmanagedTopics = [] }: Declaration = this.#sections
    this.#sections['unmanagedTopics'] = unmanagedTopics.concat(file.unmanagedTopics ?? [])
    file.unmanagedTopics?.forEach((pattern, index) => {
      if (!/^[\w.-]*\*?$/.test(pattern))
        this.#reject(
          ['unmanagedTopics', index],
          `Expected a name or a prefix with *, got ${pattern}`,
        )
    })
  }

  #addAccess({ users, acls, quotas }: ResourceFile): void {
    this.#addEach('users', users, (entry) => ({
      ...entry,
      mechanisms: entry.mechanisms && [...new Set(entry.mechanisms.flat())].sort(),
    }))
    if (acls !== undefined) this.#section('acls')
    acls?.forEach((entry, index) => {
      this.#addAcls(entry, ['acls', index])
    })
    if (quotas !== undefined) this.#section('quotas')
    quotas?.forEach((entry, index) => {
      const quota = this.#quota(entry, ['quotas', index])
      const key = quotaEntityKey(quota.entity)
      if (key !== '{}' && this.#claim(`quotas\n${key}`, ['quotas', index], 'The quota'))
        this.#section('quotas').set(key, quota)
    })
  }

  /** Adds an ACL for each resource and operation. Several entries may declare the same ACL. */
  #addAcls(entry: AclEntry, path: Path): void {
    const { principal, host = '*', patternType = 'LITERAL', permission = 'ALLOW' } = entry
    const resources = Object.entries(aclResourceFields).flatMap(([resourceType, field]) =>
      (entry[field] ?? []).flatMap((resourceName) => ({ resourceType, resourceName })),
    )
    if (entry.cluster)
      resources.push({ resourceType: 'CLUSTER', resourceName: clusterResourceName })
    if (resources.length === 0)
      this.#reject(path, 'One of topics, groups, transactionalIds and cluster is required')
    const length = principal.length + host.length
    if (resources.some(({ resourceName }) => resourceName.length + length > maxAclLength))
      this.#reject(path, `Name, principal and host must total at most ${maxAclLength} characters`)
    const operations = new Set(entry.operations.flat())
    this.#aclCount += resources.length * operations.size
    if (this.#aclCount > maxAcls) {
      this.#reject(path, `There must be at most ${maxAcls} ACLs, got ${this.#aclCount}`)
      return
    }
    for (const resource of resources) {
      for (const operation of operations) {
        const acl = { ...resource, patternType, principal, host, operation, permission } as Acl
        this.#section('acls').set(aclKey(acl), acl)
        this.#origins.set(`acls\n${aclKey(acl)}`, { document: this.#document, path })
      }
    }
  }

  #quota(entry: QuotaEntry, path: Path): ClientQuota {
    const { user, defaultUser, clientId, defaultClientId } = entry
    if ((defaultUser && user !== undefined) || (defaultClientId && clientId !== undefined))
      this.#reject(path, 'A quota must not have both a name and its default')
    const entity = { user: defaultUser ? null : user, clientId: defaultClientId ? null : clientId }
    if (entity.user === undefined && entity.clientId === undefined)
      this.#reject(path, 'One of user, defaultUser, clientId and defaultClientId is required')
    const keys = clientQuotaKeys.filter((key) => entry[key] !== undefined)
    if (keys.length === 0) this.#reject(path, `One of ${clientQuotaKeys.join(', ')} is required`)
    const values = keys.map((key) => {
      const text = String(entry[key])
      const value = (key.endsWith('_byte_rate') ? parseSize(text) : undefined) ?? Number(text)
      if (!(value > 0 && Number.isFinite(value)))
        this.#reject([...path, key], `${key} must be a positive number, got ${text}`)
      return [key, value]
    })
    return { entity, values: Object.fromEntries(values) }
  }

  #addServiceResources({ registry, schemas, connectors }: ResourceFile, file: SourceFile): void {
    if (registry !== undefined && this.#claim('registry', ['registry'], 'registry'))
      this.#sections['registry'] = registry
    this.#addEach('schemas', schemas, (entry, path, name) => {
      if (/^(\.\.?$|:\.:)/.test(name))
        this.#reject(path, `A subject must not be . or .., or start with :.:, got ${name}`)
      return this.#subject(entry, path, file)
    })
    this.#addEach('connectors', connectors, ({ config: entries, state }, path, name) => {
      const { name: ownName = name, ...config } = Object.fromEntries(
        Object.entries(entries).map(([key, value]) => [key, String(value)]),
      )
      if (ownName !== name.trim())
        this.#reject([...path, 'config', 'name'], `name must be omitted, or be ${name.trim()}`)
      if (!config['connector.class']) this.#reject(path, 'config must have a connector.class')
      return { config, state }
    })
  }

  #subject(
    { versions: entries = [], ...config }: SubjectEntry,
    at: Path,
    from: SourceFile,
  ): Subject {
    const versions: SchemaVersion[] = []
    entries.forEach(({ file, type, references = [], ...entry }, index) => {
      const path = [...at, 'versions', index]
      if ((file === undefined) === (entry.schema === undefined))
        this.#reject(path, 'A version must have either file or schema')
      const previous = versions.at(-1)
      if (entry.version !== undefined && entry.version <= (previous?.version ?? 0))
        this.#reject([...path, 'version'], `version must be > ${previous?.version}`)
      let schema = entry.schema ?? ''
      try {
        if (file !== undefined) schema = from.read(file)
      } catch (error) {
        this.#reject([...path, 'file'], (error as Error).message)
      }
      versions.push({
        ...entry,
        schemaType: type ?? schemaTypes[extname(file ?? '') as '.avsc'] ?? 'AVRO',
        schema,
        references,
        // Omitted parts are taken from the previous entry. The registry would take them from its
        // latest version, so an older entry would no longer match the version that it once created.
        metadata: entry.metadata ?? previous?.metadata,
        ruleSet: entry.ruleSet ?? previous?.ruleSet,
      })
    })
    return { config, versions }
  }
}
