/**
 * The data model of `naru apply`, which makes a cluster match YAML resource files.
 *
 * The files yield a *declaration*, and reading the cluster yields an *observation*. Both have the
 * shape `State`, with one *section* for each kind of resource, and plan/plan.ts compares them. The
 * command changes only what the files *manage*, that is, the resources that they list. A config
 * that a listed resource omits is normally removed. With `--prune`, the command also deletes the
 * resources that a declared section omits. The caller is the user who runs the command, and whose
 * ACLs may hide parts of the cluster.
 */
import type { Acl, ClientQuota, UserView } from '@naru/client'
import type { RegistryConfig, Schema, SchemaType } from '@naru/serdes'

export type Configs = Readonly<Record<string, string>>
export type Mechanism = UserView['credentials'][number]['mechanism']

/** In a declared resource, an undefined field is not managed. */
export interface Topic {
  readonly partitions?: number | undefined
  readonly replicas?: number | undefined
  /** The configs that are set on the topic itself, as opposed to the brokers' defaults. */
  readonly configs: Configs
}

export interface User {
  /** A reference to a secret. A state never holds the value. */
  readonly password?: string | undefined
  readonly mechanisms?: readonly Mechanism[] | undefined
  readonly iterations?: number | undefined
}

export interface Reference {
  readonly name: string
  readonly subject: string
  /** Undefined for the subject's last version. */
  readonly version?: number | undefined
}

export interface SchemaVersion extends Pick<Schema, 'metadata' | 'ruleSet'> {
  /** In a file, this only labels the entry for references. The registry assigns its own number. */
  readonly version?: number | undefined
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly Reference[]
  readonly skipCompatibilityCheck?: boolean | undefined
}

export interface Subject {
  readonly config: RegistryConfig
  /** Oldest first, without those that are soft-deleted. */
  readonly versions: readonly SchemaVersion[]
}

export type ConnectorState = 'running' | 'paused' | 'stopped'

export interface Connector {
  /** Without `name`. A secret is a reference in a file, and hidden in a cluster. */
  readonly config: Configs
  readonly state?: ConnectorState | undefined
}

/** An absent section is not managed, or has not been read. */
export interface State {
  readonly clusterConfigs?: Configs
  readonly brokerConfigs?: ReadonlyMap<string, Configs>
  readonly topics?: ReadonlyMap<string, Topic>
  readonly groupConfigs?: ReadonlyMap<string, Configs>
  readonly users?: ReadonlyMap<string, User>
  /** By `aclKey`. */
  readonly acls?: ReadonlyMap<string, Acl>
  /** By `quotaEntityKey`. */
  readonly quotas?: ReadonlyMap<string, ClientQuota>
  readonly registry?: RegistryConfig
  readonly schemas?: ReadonlyMap<string, Subject>
  readonly connectors?: ReadonlyMap<string, Connector>
}

export interface Declaration extends State {
  /** The topics that pruning leaves alone, with their subjects. A final `*` makes a prefix. */
  readonly unmanagedTopics?: readonly string[]
  /**
   * The principals that `users` or `acls` mention. If `acls` is declared, it is taken as the
   * complete list of their ACLs, so their other ACLs are deleted even without `--prune`.
   */
  readonly principals?: ReadonlySet<string>
}

export interface Caller {
  /**
   * Undefined for a login by certificate or token, which only the broker can map to a principal.
   */
  readonly principal: string | undefined
  readonly isSuperUser: boolean
  /** `allow.everyone.if.no.acl.found`. Undefined if the caller may not know. */
  readonly isAllowedByDefault: boolean | undefined
}

/** The version that an entry of a file has in the registry, or will get. */
export interface Registration {
  readonly subject: string
  readonly index: number
  readonly version: number
  readonly isNew: boolean
  /** The entry, with the registry's numbers in its references. */
  readonly schema: Schema & Pick<SchemaVersion, 'schemaType'>
}

/** What a plan needs to know of a cluster, besides the resources that a file can declare. */
export interface Observation extends State {
  readonly caller: Caller
  /** From `super.users` and `naru.broker.principals`. Empty if the caller may not know. */
  readonly configuredPrincipals: readonly string[]
  /** By broker, the topic configs that its properties imply. Empty if the caller may not know. */
  readonly staticDefaults: ReadonlyMap<string, Configs>
  /** By topic, the values of the configs that it does not override. */
  readonly inherited: ReadonlyMap<string, Configs>
  /** The topics that the caller may not describe. */
  readonly hiddenTopics: readonly string[]
  /** The topics that brokers, services and stream processors create for themselves. */
  readonly serviceTopics: ReadonlySet<string>
  /** The declared versions, each after its predecessors and references. */
  readonly registrations: readonly Registration[]
  /** By user, whether the declared password is valid. Absent if no login could tell. */
  readonly passwordMatches: ReadonlyMap<string, boolean>
  /** By connector, the keys that differ, secrets included. Absent if the worker did not tell. */
  readonly changedKeys: ReadonlyMap<string, readonly string[]>
}

/** A section, the key of a resource in it, and the fields within that. */
export type Path = readonly (string | number)[]

export interface Problem {
  readonly path: Path
  readonly message: string
}

export function entriesOf<T>(section: ReadonlyMap<string, T> | undefined): [string, T][] {
  return [...(section ?? [])]
}

/** The observed resources that a declared section omits. */
export function unlisted<T>(
  declared: ReadonlyMap<string, unknown> | undefined,
  observed: ReadonlyMap<string, T> | undefined,
): [string, T][] {
  return declared === undefined ? [] : entriesOf(observed).filter(([name]) => !declared.has(name))
}
