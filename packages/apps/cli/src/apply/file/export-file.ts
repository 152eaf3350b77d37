/**
 * Writes the resources of a cluster as a resource file, for `naru export`. Secrets become
 * `${secret:NAME}` references, and what a file cannot express is omitted with a warning.
 */
import type { Acl, ClientQuota } from '@naru/client'
import { hidden, redactConfig } from '@naru/connect/secrets'
import { clientQuotaKeys } from '@naru/model'
import { Document, visit } from 'yaml'
import {
  type ConfigKind,
  isOperational,
  managedKeys,
  registryKeys,
  validateConfig,
} from '../config-keys.ts'
import { isPresumedServiceTopic, isServiceSubject } from '../plan/ownership.ts'
import { quotaName } from '../plan/quota-changes.ts'
import { SubjectVersions } from '../plan/subject-versions.ts'
import type { Section } from '../sections.ts'
import {
  type Configs,
  type Connector,
  entriesOf,
  type Observation,
  type Subject,
} from '../state.ts'
import { aclResourceFields } from './file-schema.ts'
import { referenceTo } from './secrets.ts'

export interface Export {
  readonly text: string
  /** By the name of each secret that the file needs, what it stands for. */
  readonly secrets: ReadonlyMap<string, string>
  /** What the file cannot express. */
  readonly warnings: readonly string[]
}

/** The path or query of an HTTP URL, as of a webhook, or a token in place of a user. */
const possibleSecret = /https?:\/\/[^/?#\s]*(\/[^\s,]|[?#])|:\/\/[^/:@\s]*@|\$\{secret\b/i

/** Hides the possible secrets in a value that a worker shows. Kafka's own worker hides nothing. */
export function redactForExport(key: string, shown: string): string {
  const text = redactConfig({ [key]: shown }, {})[key] as string
  return possibleSecret.test(text) || (key.endsWith('.parameters') && text !== '') ? hidden : text
}

export function exportFile(observed: Observation, selected: readonly Section[]): Export {
  const writer = new Writer(observed)
  const data = selected.map((section) => [section, observed[section] && writer[section]()])
  const document = new Document(
    { apiVersion: 'naru/v1', ...Object.fromEntries(data) },
    // Helm reads YAML 1.1, in which an unquoted `no` is a boolean.
    { aliasDuplicateObjects: false, compat: 'yaml-1.1' },
  )
  visit(document, {
    Scalar(_, node) {
      // An unquoted `<<` is YAML's key for merging maps.
      if (node.value === '<<') node.type = 'QUOTE_SINGLE'
    },
    Seq(_, node) {
      node.flow = node.items.length <= 4 && !node.items.some((item) => 'items' in Object(item))
    },
  })
  const { secrets, warnings } = writer
  if (secrets.size > 0) {
    const names = [...secrets.keys()].map((name) => `   ${name}`)
    document.commentBefore = [' Applying this file needs these secrets:', ...names].join('\n')
  }
  const text = document.toString({ lineWidth: 0, flowCollectionPadding: false, singleQuote: true })
  return { text, secrets, warnings }
}

const sorted = <T>(entries: Iterable<[string, T]>) =>
  [...entries].sort(([a], [b]) => (a < b ? -1 : 1))

/** A map without the entries for which `convert` returns undefined. */
function mapOf<T>(
  section: Iterable<[string, T]> | undefined,
  convert: (value: T, name: string) => unknown,
) {
  const entries = sorted(section ?? []).map(
    ([name, value]) => [name, convert(value, name)] as const,
  )
  return new Map(entries.filter(([, value]) => value !== undefined))
}

const nonEmpty = (map: Map<string, unknown>) => (map.size > 0 ? map : undefined)

/** A number or a boolean, if that has the same spelling. */
function scalarOf(text: string): string | number | boolean {
  if (text === 'true' || text === 'false') return text === 'true'
  return /^-?\d/.test(text) && String(Number(text)) === text ? Number(text) : text
}

class Writer {
  readonly secrets = new Map<string, string>()
  readonly warnings: string[] = []
  readonly #observed: Observation

  constructor(observed: Observation) {
    this.#observed = observed
  }

  clusterConfigs() {
    return this.#configs('broker', 'the cluster', this.#observed.clusterConfigs ?? {})
  }

  brokerConfigs() {
    return mapOf(this.#observed.brokerConfigs, (configs, id) =>
      nonEmpty(this.#configs('broker', `broker ${id}`, configs)),
    )
  }

  groupConfigs() {
    return mapOf(this.#observed.groupConfigs, (configs, id) =>
      nonEmpty(this.#configs('group', `group ${id}`, configs)),
    )
  }

  topics() {
    const { topics, serviceTopics, hiddenTopics } = this.#observed
    if (hiddenTopics.length > 0)
      this.warnings.push(
        `omitted the topics whose configs you may not read: ${hiddenTopics.length}`,
      )
    const presumed = [...serviceTopics].filter(isPresumedServiceTopic).sort()
    if (presumed.length > 0)
      this.warnings.push(`omitted these topics, whose names start with _: ${presumed.join(', ')}`)
    return mapOf(topics, ({ partitions, replicas, configs }, name) => {
      if (serviceTopics.has(name)) return undefined
      const overrides = nonEmpty(this.#configs('topic', `topic ${name}`, configs))
      return { partitions, replicas, configs: overrides }
    })
  }

  users() {
    return mapOf(this.#observed.users, ({ mechanisms, iterations }, name) => ({
      password: this.#secret(`user ${name} password`),
      mechanisms,
      iterations,
    }))
  }

  /** One entry for the resources on which a principal has the same operations. */
  acls() {
    const acls = sorted(entriesOf(this.#observed.acls)).map(([, acl]) => acl)
    const ruleOf = ({ principal, permission, host, patternType }: Acl) =>
      JSON.stringify([principal, permission, host, patternType])
    const byResource = Map.groupBy(acls, (it) => ruleOf(it) + it.resourceType + it.resourceName)
    const byRule = Map.groupBy(
      byResource.values(),
      (group) => ruleOf(group[0] as Acl) + group.map(({ operation }) => operation).sort(),
    )
    return sorted(byRule).map(([, groups]) => {
      const resources = groups.map(([acl]) => acl as Acl)
      const { principal, permission, host, patternType } = resources[0] as Acl
      const byType = Object.groupBy(resources, ({ resourceType }) => resourceType)
      const names = Object.entries(aclResourceFields).map(([type, field]) => [
        field,
        byType[type as Acl['resourceType']]?.map(({ resourceName }) => resourceName),
      ])
      return {
        principal,
        permission: permission === 'ALLOW' ? undefined : permission,
        operations: groups[0]?.map(({ operation }) => operation).sort(),
        ...Object.fromEntries(names),
        cluster: byType.CLUSTER && true,
        patternType: patternType === 'LITERAL' ? undefined : patternType,
        host: host === '*' ? undefined : host,
      }
    })
  }

  quotas() {
    const entryOf = ({ entity, values }: ClientQuota) => {
      const { user, clientId } = entity
      // Apache Kafka also has `controller_mutation_rate`.
      const { managed, others = [] } = Object.groupBy(Object.entries(values), ([name]) =>
        clientQuotaKeys.some((key) => key === name) ? 'managed' : 'others',
      )
      for (const [name] of others) this.warnings.push(`omitted ${name} of ${quotaName(entity)}`)
      if (managed === undefined) return undefined
      return {
        ...(user === null ? { defaultUser: true } : { user }),
        ...(clientId === null ? { defaultClientId: true } : { clientId }),
        ...Object.fromEntries(managed),
      }
    }
    return [...mapOf(this.#observed.quotas, entryOf).values()]
  }

  registry() {
    return this.#settings('the registry', this.#observed.registry ?? {})
  }

  schemas() {
    const subjectVersions = new SubjectVersions({}, this.#observed)
    return mapOf(this.#observed.schemas, ({ config, versions }: Subject, subject) => {
      if (isServiceSubject(subject, this.#observed)) return undefined
      const settings = this.#settings(`subject ${subject}`, config)
      if (versions.length === 0) return Object.keys(settings).length > 0 ? settings : undefined
      const entries = versions.map(
        ({ version, schemaType, schema, references, ...rest }, index) => ({
          version,
          type: schemaType,
          schema,
          references: references.length > 0 ? references : undefined,
          // A version in a file inherits the metadata and rules that it omits from the previous
          // version, so their removal must be written as `{}`.
          metadata: rest.metadata ?? (versions[index - 1]?.metadata && {}),
          ruleSet: rest.ruleSet ?? (versions[index - 1]?.ruleSet && {}),
          skipCompatibilityCheck: subjectVersions.isCompatible(subject, index) ? undefined : true,
        }),
      )
      return { ...settings, versions: entries }
    })
  }

  connectors() {
    return mapOf(this.#observed.connectors, ({ config, state }: Connector, name) => ({
      state,
      config: mapOf(Object.entries(config), (text, key) => {
        const reference = () => this.#secret(`connector ${name} ${key}`)
        return scalarOf(redactForExport(key, text).replaceAll(hidden, reference))
      }),
    }))
  }

  #configs(kind: ConfigKind, owner: string, configs: Configs) {
    return mapOf(Object.entries(configs), (value, name) => {
      if (!managedKeys[kind].has(name)) {
        if (!isOperational(name)) this.warnings.push(`omitted ${name} of ${owner}`)
        return undefined
      }
      // Older Kafka versions allow values, such as tiny segments, that a file cannot have.
      const { problem } = validateConfig(kind, name, value)
      if (problem === undefined) return scalarOf(value)
      this.warnings.push(`omitted ${name} of ${owner}: ${problem}`)
      return undefined
    })
  }

  #settings(owner: string, config: object) {
    const entries = Object.entries(config).filter(([, value]) => value !== undefined)
    const isManaged = ([name]: [string, unknown]) => registryKeys.some((key) => key === name)
    for (const [name] of entries.filter((entry) => !isManaged(entry)))
      this.warnings.push(`omitted ${name} of ${owner}, which \`naru schema export\` copies`)
    return Object.fromEntries(entries.filter(isManaged))
  }

  #secret(purpose: string): string {
    const base = purpose.toUpperCase().replace(/[^A-Z\d]+/g, '_')
    let name = base
    for (let count = 2; this.secrets.has(name); count++) name = `${base}_${count}`
    this.secrets.set(name, purpose)
    return referenceTo(name)
  }
}
